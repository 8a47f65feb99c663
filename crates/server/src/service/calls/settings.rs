//! Changes the replicated settings (tokens and namespaces) by compare-and-set.
//!
//! ```text
//! read ─▶ do all members support it? ─▶ set if the version is unchanged ─▶ read again, respond
//!   ▲     (only if the change needs a        │ version conflict
//!   │      newer cluster version)            │
//!   └────────────────────────────────────────┘
//! ```

use std::sync::Arc;

use api::wire::{Code, Problem};
use lease::{Change, Command, CredentialId, Outcome, Refusal, Settings, Ttl};
use replica::{Answer, MemberChange, MemberChangeError, Proposal, Read};

use crate::service::replies::refusals::token_revoked;
use crate::service::replies::unavailable;
use crate::service::{Backend, CallResult, Responder};

/// Maximum attempts when concurrent changes conflict.
const TRIES: u32 = 8;

/// Computes the changes from the current settings; `None` if nothing would change.
type ChangesFn = Box<dyn Fn(&Settings) -> Result<Option<Vec<Change>>, Problem> + Send>;
/// Selects the part of the settings to return.
type ViewFn = fn(&Settings) -> CallResult;

/// A settings change in progress.
pub(in crate::service) struct SettingsUpdate<R> {
    pub(in crate::service) backend: Arc<dyn Backend>,
    pub(in crate::service) changes: ChangesFn,
    /// The token that authorized the change.
    pub(in crate::service) credential: Option<CredentialId>,
    /// The cluster version that the change requires.
    pub(in crate::service) since: u32,
    pub(in crate::service) view: ViewFn,
    pub(in crate::service) deadline: Ttl,
    pub(in crate::service) responder: R,
}

impl<R: Responder> SettingsUpdate<R> {
    /// Applies the change and responds with the new settings.
    pub(in crate::service) fn begin(self) {
        self.read(TRIES);
    }

    fn read(self, tries: u32) {
        let (backend, deadline) = (Arc::clone(&self.backend), self.deadline);
        let reply = Box::new(move |table: Result<(&lease::Table, _), _>| match table {
            Ok((table, _)) => {
                let settings = table.settings();
                let (version, known) = (settings.version, settings.cluster_version >= self.since);
                match (self.changes)(settings) {
                    Ok(Some(changes)) if known => self.set(version, changes, tries),
                    Ok(Some(changes)) => self.require_version(version, changes, tries),
                    // The read was linearizable, so these settings are current.
                    Ok(None) => self.responder.respond((self.view)(settings)),
                    Err(problem) => self.responder.reject(problem),
                }
            }
            Err(why) => self.responder.respond(CallResult::Unavailable(why)),
        });
        backend.read(Read { stale: false, deadline, reply });
    }

    fn require_version(self, version: u64, mut changes: Vec<Change>, tries: u32) {
        let (backend, deadline, since) = (Arc::clone(&self.backend), self.deadline, self.since);
        let reply = Box::new(move |all: Result<_, MemberChangeError>| match all {
            Ok(_) => {
                changes.insert(0, Change::ClusterVersion(since));
                self.set(version, changes, tries);
            }
            Err(MemberChangeError::Refused(why)) => self.responder.reject(Problem::new(Code::Members, why)),
            Err(MemberChangeError::Unauthenticated) => self.responder.reject(token_revoked()),
            Err(MemberChangeError::NoLeader) => {
                self.responder.respond(CallResult::Unavailable(replica::Unavailable::NoLeader))
            }
            Err(MemberChangeError::Unknown) => {
                let message = "the leader did not confirm that all members support this change. Nothing was \
                     changed; check that all members run this member's version, then retry";
                self.responder.reject(Problem::new(Code::Members, message));
            }
        });
        backend.change_members(None, MemberChange::Knows(since), deadline, reply);
    }

    fn set(self, version: u64, changes: Vec<Change>, tries: u32) {
        let (backend, credential, deadline) = (Arc::clone(&self.backend), self.credential, self.deadline);
        let reply = Box::new(move |answer| match answer {
            Answer::Decided { outcome: Outcome::Set { .. }, .. } => {
                let (view, responder) = (self.view, self.responder);
                // The change is already applied. If this read fails, report `unknown`, because any
                // other error would tell the client that nothing was done.
                let reply = Box::new(move |table: Result<(&lease::Table, _), _>| match table {
                    Ok((table, _)) => responder.respond(view(table.settings())),
                    Err(_) => responder.reject(unavailable::unknown()),
                });
                self.backend.read(Read { stale: false, deadline: self.deadline, reply });
            }
            Answer::Decided { outcome: Outcome::Refused(Refusal::Version { .. }), .. } if tries > 1 => {
                self.read(tries - 1);
            }
            Answer::Decided { outcome: Outcome::Refused(Refusal::Settings(why)), .. } => {
                self.responder.reject(Problem::new(Code::BadRequest, why));
            }
            Answer::Decided { outcome: Outcome::Refused(Refusal::Full { limit, .. }), .. } => {
                let message =
                    format!("the limit of {limit} namespaces is reached: reset the settings of some");
                self.responder.reject(Problem::new(Code::Full, message));
            }
            Answer::Unavailable(why) | Answer::NotBegun(why) => {
                self.responder.respond(CallResult::Unavailable(why))
            }
            Answer::Unauthenticated => self.responder.reject(token_revoked()),
            Answer::Decided { .. } => self.responder.reject(Problem::new(
                Code::Version,
                "the change kept conflicting with other changes of the settings: try again",
            )),
            _ => self.responder.reject(unavailable::unknown()),
        });
        let command = Command::Set { version, changes };
        backend.propose(Proposal { credential, ..Proposal::new(command, deadline, reply) });
    }
}

/// Responds with the settings from a linearizable read.
pub(in crate::service) fn show(
    backend: &Arc<dyn Backend>,
    view: ViewFn,
    deadline: Ttl,
    responder: impl Responder,
) {
    let reply = Box::new(move |table: Result<(&lease::Table, _), _>| match table {
        Ok((table, _)) => responder.respond(view(table.settings())),
        Err(why) => responder.respond(CallResult::Unavailable(why)),
    });
    backend.read(Read { stale: false, deadline, reply });
}
