//! Lists and changes the cluster's members.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::wire::{ChangeMembers, Code, Problem};
use lease::CredentialId;
use replica::{MemberChange, MemberChangeError, MemberView, ReplyFn};

use crate::service::call_result::ClusterInfo;
use crate::service::{CallResult, Responder, Service, parse};
use crate::tls;

impl Service {
    pub(in crate::service) fn members(
        &self,
        credential: Option<CredentialId>,
        request: ChangeMembers,
        responder: impl Responder,
    ) {
        let deadline = match parse::deadline(request.deadline_ms) {
            Ok(deadline) => deadline,
            Err(problem) => return responder.reject(problem),
        };
        if request.stale && request.change.is_some() {
            let message = "stale cannot be combined with a change, which only the leader can make: omit one of \
                 them";
            return responder.reject(Problem::new(Code::BadRequest, message).in_field("stale"));
        }
        let from = request.stale.then(|| self.stale());
        let change = request.change.map_or(MemberChange::List, changed);
        let (cluster, backend) = (format!("{:032x}", self.cluster), Arc::clone(&self.backend));
        let ca_file = self.peer_ca.clone();
        let start = move || {
            let peer_ca = match ca_file.as_deref().map_or(Ok(Vec::new()), tls::fingerprints) {
                Ok(peer_ca) => peer_ca.iter().map(|print| print.to_string()).collect(),
                Err(error) => return responder.reject(Problem::new(Code::Members, error.to_string())),
            };
            let replica = Arc::clone(&backend);
            let reply: ReplyFn<_> = Box::new(move |changed: Result<Vec<MemberView>, MemberChangeError>| {
                let info = ClusterInfo { cluster, removed: replica.removed(), peer_ca };
                let done = CallResult::Members(changed, info);
                responder.respond(match from {
                    Some(from) => CallResult::Stale(from, Box::new(done)),
                    None => done,
                });
            });
            match from {
                // This member has applied nothing yet.
                Some(_) if backend.members().is_empty() => reply(Err(MemberChangeError::NoLeader)),
                Some(_) => reply(Ok(backend.members())),
                None => backend.change_members(credential, change, deadline, reply),
            }
        };
        // A slow read of the CA file must not block the thread that serves extends.
        if self.peer_ca.is_some() { drop(tokio::task::spawn_blocking(start)) } else { start() }
    }
}

fn changed(change: api::wire::MemberChange) -> MemberChange {
    match change {
        api::wire::MemberChange::Add { id, address } => MemberChange::Add { id, address },
        api::wire::MemberChange::Promote { ids } => MemberChange::Promote(BTreeSet::from_iter(ids)),
        api::wire::MemberChange::Remove { ids } => MemberChange::Remove(BTreeSet::from_iter(ids)),
        api::wire::MemberChange::Replace { old, new } => MemberChange::Replace { old, new },
        api::wire::MemberChange::SetAddress { id, address } => MemberChange::Move { id, address },
        api::wire::MemberChange::Drain { id, end } => MemberChange::Drain { id, on: !end },
        api::wire::MemberChange::TransferLeadership { to } => MemberChange::Lead(to),
    }
}
