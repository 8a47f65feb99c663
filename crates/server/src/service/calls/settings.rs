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
use lease::batches::Command;
use lease::{Change, CredentialId, Outcome, Refusal, Settings, Ttl};
use replica::{Answer, MemberChange, MemberChangeError, Proposal, Read, ReplyFn, Unavailable};
use tokio::sync::oneshot::{self, error::RecvError};

use super::inline_task;
use crate::metrics::limit_remedy;
use crate::service::backend::MembershipResult;
use crate::service::replies::refusals::token_revoked;
use crate::service::replies::unavailable;
use crate::service::{Backend, CallResult, Responder};

/// Maximum attempts when concurrent changes conflict.
const TRIES: u32 = 8;

/// Computes the changes from the current settings; `None` if nothing would change.
type ChangesFn = Box<dyn Fn(&Settings) -> Result<Option<Vec<Change>>, Problem> + Send + Sync>;
/// Selects the part of the settings to return.
type ViewFn = fn(&Settings) -> CallResult;

/// A settings change in progress.
pub(in crate::service) struct SettingsUpdate {
    pub(in crate::service) backend: Arc<dyn Backend>,
    pub(in crate::service) changes: ChangesFn,
    /// The token that authorized the change.
    pub(in crate::service) credential: Option<CredentialId>,
    /// The cluster version that the change requires.
    pub(in crate::service) since: u32,
    pub(in crate::service) view: ViewFn,
    pub(in crate::service) deadline: Ttl,
}

/// What an update must do, given the current settings.
enum Plan {
    Respond(Box<CallResult>),
    Set { version: u64, cluster_version: u32, changes: Vec<Change> },
}

impl SettingsUpdate {
    /// Applies the change and responds with the new settings. The change completes, and is audited,
    /// even if the caller goes away.
    pub(in crate::service) fn begin(self, responder: impl Responder) {
        inline_task::start(async move {
            if let Ok(result) = Arc::new(self).run().await {
                responder.respond(result);
            }
        });
    }

    /// Fails only if the replica drops a request. The call then remains unanswered.
    async fn run(self: Arc<Self>) -> Result<CallResult, RecvError> {
        for _ in 0..TRIES {
            let update = Arc::clone(&self);
            let (version, cluster_version, mut changes) = match self.read(move |it| update.plan(it)).await? {
                Ok(Plan::Set { version, cluster_version, changes }) => (version, cluster_version, changes),
                Ok(Plan::Respond(result)) => return Ok(*result),
                Err(why) => return Ok(CallResult::Unavailable(why)),
            };
            if cluster_version < self.since {
                if let Err(error) = self.require_version().await? {
                    return Ok(unsupported(error));
                }
                changes.insert(0, Change::ClusterVersion(self.since));
            }
            match self.propose(Command::Set { version, changes }).await? {
                Answer::Decided { outcome: Outcome::Set { .. }, .. } => {
                    // The change is already applied. If this read fails, report `unknown`, because
                    // any other error would tell the client that nothing was done.
                    let view = self.read(self.view).await?;
                    return Ok(view.unwrap_or_else(|_| CallResult::refused(unavailable::unknown())));
                }
                Answer::Decided { outcome: Outcome::Refused(Refusal::Version { .. }), .. } => {}
                answer => return Ok(failure(answer)),
            }
        }
        Ok(CallResult::refused(conflict()))
    }

    fn plan(&self, settings: &Settings) -> Plan {
        let Settings { version, cluster_version, .. } = *settings;
        match (self.changes)(settings) {
            Ok(Some(changes)) => Plan::Set { version, cluster_version, changes },
            // The read was linearizable, so these settings are current.
            Ok(None) => Plan::Respond(Box::new((self.view)(settings))),
            Err(problem) => Plan::Respond(Box::new(CallResult::refused(problem))),
        }
    }

    /// Makes a linearizable read. `look` runs under the table's lock.
    async fn read<T: Send + 'static>(
        &self,
        look: impl FnOnce(&Settings) -> T + Send + 'static,
    ) -> Result<Result<T, Unavailable>, RecvError> {
        let (send, result) = reply_channel();
        let reply = Box::new(move |table: Result<(&lease::Table, _), _>| {
            send(table.map(|(table, _)| look(table.settings())));
        });
        self.backend.read(Read { stale: false, deadline: self.deadline, reply });
        result.await
    }

    /// Asks the leader whether all members support the change.
    async fn require_version(&self) -> Result<MembershipResult, RecvError> {
        let (reply, result) = reply_channel();
        self.backend.change_members(None, MemberChange::Knows(self.since), self.deadline, reply);
        result.await
    }

    async fn propose(&self, command: Command) -> Result<Answer, RecvError> {
        let (reply, answer) = reply_channel();
        let proposal = Proposal::new(command, self.deadline, reply);
        self.backend.propose(Proposal { credential: self.credential, ..proposal });
        answer.await
    }
}

fn reply_channel<T: Send + 'static>() -> (ReplyFn<T>, oneshot::Receiver<T>) {
    let (sender, receiver) = oneshot::channel();
    (Box::new(move |value| drop(sender.send(value))), receiver)
}

/// The result if the members' support for a change is not confirmed.
fn unsupported(error: MemberChangeError) -> CallResult {
    CallResult::refused(match error {
        MemberChangeError::Refused(why) => Problem::new(Code::Members, why),
        MemberChangeError::Unauthenticated => token_revoked(),
        MemberChangeError::NoLeader => return CallResult::Unavailable(Unavailable::NoLeader),
        MemberChangeError::Unknown => {
            let message = "the leader did not confirm that all members support this change. Nothing was \
                 changed; check that all members run this member's version, then retry";
            Problem::new(Code::Members, message)
        }
    })
}

/// The result of a proposal that is not known to be applied.
fn failure(answer: Answer) -> CallResult {
    CallResult::refused(match answer {
        Answer::Decided { outcome: Outcome::Refused(Refusal::Settings(why)), .. } => {
            Problem::new(Code::BadRequest, why)
        }
        Answer::Decided { outcome: Outcome::Refused(Refusal::Full { limit, .. }), .. } => {
            let message =
                format!("the limit of {limit} namespaces is reached: {}", limit_remedy("namespaces"));
            Problem::new(Code::Full, message)
        }
        Answer::Unavailable(why) | Answer::NotBegun(why) => return CallResult::Unavailable(why),
        Answer::Unauthenticated => token_revoked(),
        Answer::Decided { .. } => conflict(),
        _ => unavailable::unknown(),
    })
}

fn conflict() -> Problem {
    Problem::new(Code::Version, "the change kept conflicting with other changes of the settings: try again")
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
