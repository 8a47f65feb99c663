//! The calls about the cluster itself: its members, its version, `hello`, and backups.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::calls::Reply;
use api::wire::{
    ChangeMembers, ChangeNamespaces, Code, Hello, NamespaceChange, Problem, Upgrade, Upgraded, Welcome,
};
use auth::identity::Caller;
use auth::tls::{self, Fingerprint};
use lease::{CLUSTER_VERSION_KNOWN, Change, CredentialId, DEADLINE_DEFAULT, Table, Ttl};
use member::connection_limit::Permit;
use replica::{FrozenState, MemberChange, MemberChangeError, MemberView, Read, ReplyFn, Unavailable};
use tokio::sync::oneshot;

use super::settings::SettingsUpdate;
use crate::metrics::BackupState;
use crate::service::call_result::ClusterInfo;
use crate::service::replies::refusals::{token_revoked, version_too_low};
use crate::service::replies::unavailable;
use crate::service::{CallResult, Responder, Service, parse, stopping, unanswered};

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

// The cluster version: checks it for a client, and raises it for an operator.
//
// Commands need no check here. The replica refuses those that the cluster version does not allow.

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

// The response to `hello`: the cluster's id and its *predecessors*, the clusters from which it
// inherited grants.
//
// A client keeps its grants from another cluster only if that cluster is a predecessor. A newly
// joined member does not know the predecessors, so it accepts no session until it has received the
// cluster's state.

impl Service {
    /// Sets whether this member joins, or has joined, an existing cluster.
    pub(crate) fn joining(self, joins: bool) -> Service {
        Service { joins, ..self }
    }

    /// Responds to `hello` from local state, without checking `needs`.
    pub(crate) fn hello(&self, caller: &Caller, hello: &Hello) -> Reply {
        caller.record_agent(&hello.agent);
        if hello.version == api::VERSION {
            let predecessors = self.predecessors().iter().map(|id| format!("{id:032x}")).collect();
            return Reply::Welcome(Welcome {
                predecessors,
                holder: caller.only().map(|holder| holder.to_string()),
                cluster_version: Some(self.cluster_version()),
                ..self.welcome.clone()
            });
        }
        let message = format!("version {} is not supported: use version {}", hello.version, api::VERSION);
        Reply::Error(Problem::new(Code::BadRequest, message).in_field("call.hello.version"))
    }

    /// The clusters from which this one inherited grants.
    fn predecessors(&self) -> Vec<u128> {
        let mut ids = Vec::new();
        self.backend.peek(&mut |table, _| ids.extend(table.settings().predecessors()));
        ids
    }

    /// Checks that this member has enough state to accept a session.
    ///
    /// # Errors
    /// `no_leader`. The client can use another member, or retry shortly.
    pub(crate) fn knows_its_cluster(&self) -> Result<(), Problem> {
        if self.joins && self.backend.status().applied == 0 {
            let message = "this member has joined, but has not received the cluster's state yet: use another \
                     member, or try again";
            Err(Problem::new(Code::NoLeader, message).retry_after_ms(500))
        } else {
            Ok(())
        }
    }

    /// Whether client certificates of `cluster` are accepted: it is this cluster, a predecessor, or
    /// configured as a former cluster.
    pub(crate) fn accepts_certificates_of(&self, cluster: u128) -> bool {
        cluster == self.cluster || self.former.contains(&cluster) || self.predecessors().contains(&cluster)
    }

    /// Also accepts client certificates of these clusters.
    pub(crate) fn accepting_clients_of(self, former: BTreeSet<u128>) -> Service {
        Service { former, ..self }
    }
}

/// Maximum concurrent backups. Each backup keeps a frozen copy of the whole table in memory, while
/// the live table continues to change.
pub(crate) const BACKUPS_MAX: usize = 1;

impl Service {
    /// Takes a backup permit.
    ///
    /// # Errors
    /// `overloaded` with a retry time, or `stopping`.
    pub(crate) fn enter_backup(&self) -> Result<Arc<Permit>, Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        self.backups.enter().ok_or_else(|| {
            let why = Unavailable::Overloaded { retry_after: Ttl::from_millis(5_000) };
            unavailable::unavailable(why, rand::random())
        })
    }

    /// A read barrier: waits until the local state includes everything acknowledged before this
    /// call.
    ///
    /// # Errors
    /// This member cannot serve linearizable reads now.
    pub(crate) async fn barrier(&self) -> Result<(), Problem> {
        let (sender, passed) = oneshot::channel();
        self.backend.read(Read {
            stale: false,
            deadline: DEADLINE_DEFAULT,
            reply: Box::new(move |table| _ = sender.send(table.map(|_| ()))),
        });
        passed
            .await
            .map_err(|_| unanswered(false))?
            .map_err(|why| unavailable::unavailable(why, rand::random()))
    }

    /// Whether the local state has [`BackupState::MARKER`].
    pub(crate) fn expects_backups(&self) -> bool {
        let mut is_set = false;
        self.backend
            .peek(&mut |table, _| is_set = table.settings().namespaces.contains_key(BackupState::MARKER));
        is_set
    }

    /// Changes whenever a bearer token is created, revoked or forgotten. It covers no secret.
    pub(crate) fn digest_of_tokens(&self) -> String {
        let mut tokens = Arc::default();
        self.backend.peek(&mut |table, _| tokens = Arc::clone(&table.settings().credentials));
        let states: Vec<_> = tokens.iter().map(|(id, token)| format!("{id} {}", token.revoked)).collect();
        Fingerprint::of(states.join("\n").as_bytes()).to_string()
    }

    /// Tries once to set [`BackupState::MARKER`].
    pub(crate) async fn set_backup_marker(&self) {
        let namespace = BackupState::MARKER.to_owned();
        let change = Some(NamespaceChange { namespace, leases_max: Some(0), ..NamespaceChange::default() });
        let (sender, done) = oneshot::channel();
        self.namespaces(None, ChangeNamespaces { change, deadline_ms: None }, sender);
        drop(done.await);
    }

    /// Freezes the local state. Call [`Service::barrier`] first to ensure that it is current.
    pub(crate) fn freeze(&self) -> FrozenState {
        self.backend.freeze()
    }
}
