//! Changes the replicated settings by compare-and-set, and has the call for namespaces.
//!
//! ```text
//! read ─▶ set if the version is unchanged ─▶ read again, respond
//!   ▲         │ version conflict
//!   └─────────┘
//! ```

use std::sync::Arc;

use api::calls::Reply;
use api::wire::{ChangeNamespaces, Code, NamespaceChange, Problem};
use lease::batches::Command;
use lease::{
    Change, CredentialId, DEADLINE_DEFAULT, Namespace, NamespaceSettings, Outcome, RELEASE_COOLDOWN_MAX,
    Refusal, Settings, Ttl,
};
use replica::{Answer, Proposal, Read, ReplyFn, Unavailable};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::RecvError;

use super::inline_task;
use crate::metrics::limit_remedy;
use crate::service::replies::convert::namespaces_of;
use crate::service::replies::refusals::token_revoked;
use crate::service::replies::unavailable;
use crate::service::{Backend, CallResult, Responder, Service, parse, unanswered};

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
    pub(in crate::service) view: ViewFn,
    pub(in crate::service) deadline: Ttl,
}

/// What an update must do, given the current settings.
enum Plan {
    Respond(Box<CallResult>),
    Set { version: u64, changes: Vec<Change> },
}

impl Service {
    /// Applies a change on the server's own behalf. The local state then has it.
    pub(in crate::service) async fn change_settings(
        &self,
        credential: Option<CredentialId>,
        changes: ChangesFn,
    ) -> Result<(), Problem> {
        let (sender, result) = oneshot::channel();
        let update = SettingsUpdate {
            backend: Arc::clone(&self.backend),
            changes,
            credential,
            // Only a failure is of interest.
            view: |_| CallResult::Tokens(Arc::default()),
            deadline: DEADLINE_DEFAULT,
        };
        update.begin(sender);
        match self.reply_of(result.await.map_err(|_| unanswered(true))?) {
            Reply::Error(problem) => Err(problem),
            _ => Ok(()),
        }
    }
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
            let (version, changes) = match self.read(move |it| update.plan(it)).await? {
                Ok(Plan::Set { version, changes }) => (version, changes),
                Ok(Plan::Respond(result)) => return Ok(*result),
                Err(why) => return Ok(CallResult::Unavailable(why)),
            };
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
        match (self.changes)(settings) {
            Ok(Some(changes)) => Plan::Set { version: settings.version, changes },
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

impl Service {
    pub(in crate::service) fn namespaces(
        &self,
        credential: Option<CredentialId>,
        request: ChangeNamespaces,
        responder: impl Responder,
    ) {
        let parsed = || -> Result<_, Problem> {
            let change = request.change.map(|change| Ok((parse::namespace(&change.namespace)?, change)));
            Ok((parse::deadline(request.deadline_ms)?, change.transpose()?))
        };
        match parsed() {
            Ok((deadline, None)) => show(&self.backend, view, deadline, responder),
            Ok((deadline, Some((namespace, change)))) => SettingsUpdate {
                backend: Arc::clone(&self.backend),
                changes: Box::new(move |settings| Ok(changes(settings, &namespace, &change))),
                credential,
                view,
                deadline,
            }
            .begin(responder),
            Err(problem) => responder.reject(problem),
        }
    }
}

fn view(settings: &Settings) -> CallResult {
    CallResult::Reply(Reply::Namespaces(namespaces_of(settings)))
}

/// The changes of the settings; `None` if nothing would change.
fn changes(settings: &Settings, namespace: &Namespace, change: &NamespaceChange) -> Option<Vec<Change>> {
    let mut changes = Vec::new();
    let limits = changed(settings.of(namespace), change);
    if limits != settings.of(namespace) {
        changes.push(Change::Namespace(namespace.clone(), Some(limits)));
    }
    let before = settings.release_cooldown_max(namespace);
    let kept = if change.from_defaults { RELEASE_COOLDOWN_MAX } else { before };
    let cooldown_max = change.release_cooldown_ms_max.map_or(kept, Ttl::from_millis);
    if cooldown_max != before {
        changes.push(Change::ReleaseCooldownMax(namespace.clone(), cooldown_max));
    }
    Some(changes).filter(|changes| !changes.is_empty())
}

/// Applies a change without validating it. The table checks the bounds.
fn changed(before: NamespaceSettings, change: &NamespaceChange) -> NamespaceSettings {
    let before = if change.from_defaults { NamespaceSettings::default() } else { before };
    NamespaceSettings {
        ttl_min: change.ttl_ms_min.map_or(before.ttl_min, Ttl::from_millis),
        ttl_max: change.ttl_ms_max.map_or(before.ttl_max, Ttl::from_millis),
        cooldown: change.cooldown_ms.map_or(before.cooldown, Ttl::from_millis),
        leases_max: change.leases_max.unwrap_or(before.leases_max),
        history_max: change.history_max.unwrap_or(before.history_max),
    }
}
