//! The cluster version: checks it for a client, and raises it for an operator.
//!
//! Commands need no check here. The replica refuses those that the cluster version does not allow.

use std::sync::Arc;

use api::calls::Reply;
use api::wire::{Code, Hello, Problem, Upgrade, Upgraded, Welcome};
use lease::{CLUSTER_VERSION_KNOWN, Change, CredentialId, DEADLINE_DEFAULT, Table};
use replica::{MemberChange, MemberChangeError, Read, Unavailable};

use super::settings::SettingsUpdate;
use crate::identity::Caller;
use crate::service::replies::refusals::{token_revoked, version_too_low};
use crate::service::{CallResult, Responder, Service, parse};

impl Service {
    /// The cluster version in the local state. The cluster's actual version may be higher, but is
    /// never lower.
    pub(crate) fn cluster_version(&self) -> u32 {
        let mut version = 0;
        self.backend.peek(&mut |table, _| version = table.settings().cluster_version);
        version
    }

    /// Responds to `hello`, and checks `needs`. This member may lag behind an upgrade, so it refuses
    /// only after a read barrier.
    pub(in crate::service) fn hello_with_needs(
        &self,
        caller: &Caller,
        hello: &Hello,
        responder: impl Responder,
    ) {
        let needs = hello.needs.unwrap_or_default();
        let welcome = match self.hello(caller, hello) {
            Reply::Welcome(welcome) if welcome.cluster_version < Some(needs) => welcome,
            reply => return responder.respond(CallResult::Reply(reply)),
        };
        let reply = Box::new(move |read: Result<(&Table, _), _>| {
            responder.respond(match read.map(|(table, _)| table.settings().cluster_version) {
                Ok(current) if current < needs => CallResult::refused(version_too_low(needs, current)),
                Ok(current) => {
                    CallResult::Reply(Reply::Welcome(Welcome { cluster_version: Some(current), ..welcome }))
                }
                Err(why) => CallResult::Unavailable(why),
            });
        });
        self.backend.read(Read { stale: false, deadline: DEADLINE_DEFAULT, reply });
    }

    /// Raises the cluster version, once every member has confirmed that it supports the new one.
    pub(in crate::service) fn upgrade(
        &self,
        credential: Option<CredentialId>,
        upgrade: &Upgrade,
        responder: impl Responder,
    ) {
        let deadline = match parse::deadline(upgrade.deadline_ms) {
            Ok(deadline) => deadline,
            Err(problem) => return responder.reject(problem),
        };
        let to = upgrade.to.unwrap_or(CLUSTER_VERSION_KNOWN);
        let update = SettingsUpdate {
            backend: Arc::clone(&self.backend),
            changes: Box::new(move |settings| {
                Ok((settings.cluster_version < to).then(|| vec![Change::ClusterVersion(to)]))
            }),
            credential,
            view: |settings| {
                CallResult::Reply(Reply::Upgraded(Upgraded { cluster_version: settings.cluster_version }))
            },
            deadline,
        };
        if self.cluster_version() >= to {
            return update.begin(responder);
        }
        let reply = Box::new(move |checked| match checked {
            Ok(_) => update.begin(responder),
            Err(error) => responder.respond(unsupported(error)),
        });
        self.backend.change_members(None, MemberChange::Knows(to), deadline, reply);
    }
}

/// The result if the members' support for a version is not confirmed.
fn unsupported(error: MemberChangeError) -> CallResult {
    CallResult::refused(match error {
        MemberChangeError::Refused(why) => Problem::new(Code::Members, why),
        MemberChangeError::Unauthenticated => token_revoked(),
        MemberChangeError::NoLeader => return CallResult::Unavailable(Unavailable::NoLeader),
        MemberChangeError::Unknown => {
            let message = "the leader did not confirm that all members support this version. Nothing was \
                 changed; check that all members run this member's version, then retry";
            Problem::new(Code::Members, message)
        }
    })
}
