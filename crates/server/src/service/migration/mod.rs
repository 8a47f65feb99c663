//! Brings the data of any release up to a cluster version that this program serves.
//!
//! ```text
//! start ─▶ is the local state current enough? ──yes──▶ serve ─▶ the leader finishes the upgrade
//!            ▲ │ no
//!            │ ▼
//!            │ ask the members ──one is too old──▶ exit
//!            │ ▼
//!            └ raise the version, and rename the leases whose texts are not normalized
//! ```
//!
//! Data folders, restored backups and PostgreSQL schemas all pass here. The protocols admit no call
//! for a lease until the migration is done, so the rest of the server knows no old version and no
//! old spelling.
//!
//! The migration keeps no state: each round derives the remaining work from the table, and each
//! command is idempotent. So every member runs it, and any of them can be killed at any point.
//! Data that needs no migration never needs one later, so even a stale table can prove that.

mod spellings;
mod survey;

use std::time::{Duration, Instant};

use api::calls::Reply;
use api::wire::{Code, Problem, Upgrade};
use futures_util::future::join_all;
use lease::batches::Command;
use lease::{
    BATCH_COMMANDS_MAX, CLUSTER_VERSION_KNOWN, CLUSTER_VERSION_SERVED, Change, DEADLINE_DEFAULT, Outcome,
    RENAME_SINCE, Rename, Settings,
};
use member::error::ServeError;
use replica::{Answer, Proposal, Unavailable};
use tokio::sync::{oneshot, watch};
use tokio::time::{sleep, timeout};

use self::spellings::OldSpellings;
use self::survey::{Program, Survey};
use super::{PeerQuery, Service};

/// How long a request waits for the migration. Most starts need only a first leader.
const REQUEST_WAITS: Duration = Duration::from_millis(1_500);
/// A member without a leader asks the others after this time. One of them may be too old to lead it.
const SURVEY_AFTER: Duration = Duration::from_secs(1);
/// The range of the pause between two rounds without a leader. It grows with the time since the start.
const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(250);
/// The pause after a round that asked the members, and could not proceed.
const SURVEY_EVERY: Duration = Duration::from_secs(1);
/// The number of times that each member asks the others within [`UpgradePolicy::after`].
const SURVEYS_PER_WAIT: u32 = 60;

/// This member's part in upgrades.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct UpgradePolicy {
    /// How long all members must have run before the leader raises the cluster version.
    pub(crate) after: Duration,
    /// The setting `upgrade.postpone`.
    pub(crate) is_postponed: bool,
}

/// The progress of the migration at this member.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Stage {
    /// It has not ended, for this reason.
    Pending(String),
    Done,
    /// This member must exit, because the member with this id runs too old a program.
    Refused(u64),
}

/// The state of the migration.
#[derive(Debug)]
pub(crate) struct Migration {
    stage: watch::Sender<Stage>,
    started: Instant,
    pub(crate) policy: UpgradePolicy,
}

/// The result of one round.
enum Round {
    Done,
    Progressed,
    NoLeader,
    Blocked(String),
    Refused(u64),
}

impl Migration {
    /// The state of a service whose data is current.
    pub(super) fn finished() -> Migration {
        Migration {
            stage: watch::Sender::new(Stage::Done),
            started: Instant::now(),
            policy: UpgradePolicy::default(),
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        *self.stage.borrow() == Stage::Done
    }

    /// Why this member admits no calls yet.
    pub(crate) fn problem(&self) -> Option<Problem> {
        let message = match &*self.stage.borrow() {
            Stage::Done => return None,
            Stage::Pending(why) => format!("not ready: {why}"),
            Stage::Refused(member) => format!("not ready: {}", ServeError::OldMember(*member)),
        };
        Some(Problem::new(Code::NoLeader, message).retry_after_ms(300))
    }

    /// Like [`Migration::problem`], but first waits a moment for the end.
    pub(crate) async fn admit(&self) -> Result<(), Problem> {
        if !self.is_done() {
            // Boxed, because it would enlarge the future of every request.
            drop(Box::pin(timeout(REQUEST_WAITS, self.done())).await);
        }
        self.problem().map_or(Ok(()), Err)
    }

    /// Waits until the migration is done.
    pub(crate) async fn done(&self) {
        drop(self.stage.subscribe().wait_for(|stage| *stage == Stage::Done).await);
    }

    /// Waits until this member must exit.
    pub(crate) async fn refusal(&self) -> ServeError {
        let mut stages = self.stage.subscribe();
        loop {
            if let Stage::Refused(member) = *stages.borrow_and_update() {
                return ServeError::OldMember(member);
            }
            // `self` has the sender, so this cannot fail.
            drop(stages.changed().await);
        }
    }

    /// Returns whether the reason is new.
    fn wait_for(&self, why: &str) -> bool {
        let stage = Stage::Pending(why.to_owned());
        self.stage.send_replace(stage.clone()) != stage
    }
}

impl Service {
    /// Admits no calls until [`Service::keep_current`] has migrated the data.
    pub(crate) fn awaiting_migration(mut self, policy: UpgradePolicy) -> Service {
        self.migration.policy = policy;
        self.migration.wait_for(&Unavailable::NoLeader.to_string());
        self
    }

    /// Migrates the data, and then finishes upgrades whenever this member leads. Runs until it stops.
    pub(crate) async fn keep_current(&self) {
        let mut started = Instant::now();
        while !self.is_stopping() {
            let rewinds = self.backend.status().rewinds;
            match self.migrate(started.elapsed()).await {
                Round::Progressed => {}
                Round::NoLeader => {
                    self.migration.wait_for(&Unavailable::NoLeader.to_string());
                    sleep((started.elapsed() / 20).clamp(PAUSE_MIN, PAUSE_MAX)).await;
                }
                Round::Blocked(why) => {
                    if self.migration.wait_for(&why) {
                        tracing::warn!("the migration of the data cannot continue yet: {why}");
                    }
                    sleep(SURVEY_EVERY).await;
                }
                Round::Refused(member) => {
                    return drop(self.migration.stage.send_replace(Stage::Refused(member)));
                }
                Round::Done => {
                    self.migration.stage.send_replace(Stage::Done);
                    self.finish_upgrades(rewinds).await;
                    started = Instant::now();
                }
            }
        }
    }

    /// Runs one round of the migration.
    async fn migrate(&self, elapsed: Duration) -> Round {
        if self.cluster_version() >= CLUSTER_VERSION_SERVED && !self.old_spellings().await.any_matter() {
            return Round::Done;
        }
        let is_current = self.backend.status().serving && self.barrier().await.is_ok();
        if !is_current && elapsed < SURVEY_AFTER {
            return Round::NoLeader;
        }
        let version = self.cluster_version();
        let spellings = self.old_spellings().await;
        if version >= CLUSTER_VERSION_SERVED && !spellings.any_matter() {
            return Round::Done;
        }
        let survey = self.survey().await;
        if let Some(member) = survey.too_old().filter(|_| version < CLUSTER_VERSION_SERVED) {
            return Round::Refused(member);
        }
        if !is_current {
            return Round::NoLeader;
        }
        let migrated = match survey.target(version, spellings.has_lease_in_use) {
            Ok(target) => self.migrate_to(version, target, spellings).await,
            Err(why) => Err(why),
        };
        migrated.map_or_else(Round::Blocked, |()| Round::Progressed)
    }

    async fn migrate_to(&self, version: u32, target: u32, spellings: OldSpellings) -> Result<(), String> {
        self.migration.wait_for("this member is migrating the data of an earlier release");
        // A namespace's old settings govern its leases until they are renamed.
        let keeps_old = spellings.has_lease_in_use;
        let changes = move |settings: &Settings| {
            let mut changes = spellings::namespace_changes(settings, keeps_old);
            changes.extend((settings.cluster_version < target).then_some(Change::ClusterVersion(target)));
            Ok(Some(changes).filter(|changes| !changes.is_empty()))
        };
        self.change_settings(None, Box::new(changes)).await.map_err(|problem| problem.message)?;
        if version < target {
            tracing::info!(from = version, to = target, "migration: raised the cluster version");
        }
        if target >= RENAME_SINCE && !spellings.renames.is_empty() {
            for renames in spellings.renames.chunks(BATCH_COMMANDS_MAX) {
                join_all(renames.iter().map(|it| self.rename(it)))
                    .await
                    .into_iter()
                    .collect::<Result<(), _>>()?;
            }
            tracing::info!(leases = spellings.renames.len(), "migration: normalized the spelling of names");
        }
        Ok(())
    }

    async fn rename(&self, rename: &Rename) -> Result<(), String> {
        let (sender, answer) = oneshot::channel();
        let reply = Box::new(move |answer| drop(sender.send(answer)));
        self.backend.propose(Proposal::new(
            Command::Rename(Box::new(rename.clone())),
            DEADLINE_DEFAULT,
            reply,
        ));
        match answer.await {
            Ok(Answer::Decided { outcome: Outcome::Done, .. }) => Ok(()),
            Ok(Answer::Decided { outcome, .. }) => Err(format!("a lease cannot be renamed: {outcome:?}")),
            _ => Err("the leader did not confirm that a lease was renamed".to_owned()),
        }
    }

    /// Scans the local table, outside its lock.
    async fn old_spellings(&self) -> OldSpellings {
        let mut scan = None;
        self.backend.peek(&mut |table, _| scan = Some(OldSpellings::scan(table)));
        let scanned = tokio::task::spawn_blocking(move || scan.map(|scan| scan())).await;
        match scanned {
            Ok(Some(spellings)) => spellings,
            // The runtime is stopping. An empty result would admit clients.
            _ => std::future::pending().await,
        }
    }

    /// Asks each member which program it runs.
    async fn survey(&self) -> Survey {
        let members = self.backend.members().into_iter().map(|view| async move {
            let program = if view.id == self.welcome.member {
                Program::Current {
                    supports: CLUSTER_VERSION_KNOWN,
                    uptime: self.migration.started.elapsed(),
                    postpones: self.migration.policy.is_postponed,
                }
            } else {
                Program::of(self.query_member(view.id, &PeerQuery::Report).await)
            };
            (view, program)
        });
        Survey { members: join_all(members).await, leader: self.backend.status().leader }
    }

    /// Raises the cluster version once all members have run a program that supports it for long
    /// enough. Returns at a stop, or if a failover of the database may have undone the migration.
    async fn finish_upgrades(&self, rewinds: u64) {
        let after = self.migration.policy.after;
        // A server on PostgreSQL is no member while it restarts, so its objection must outlast it.
        // Followers keep this too, because the objector may be the leader.
        let mut objected_at = None;
        while !self.is_stopping() && self.backend.status().rewinds == rewinds {
            let version = self.cluster_version();
            if version >= CLUSTER_VERSION_KNOWN {
                os::upkeep::due().await;
                continue;
            }
            let survey = self.survey().await;
            if survey.has_objection() {
                objected_at = Some(Instant::now());
            }
            let is_due =
                survey.all_accept_upgrade(after) && objected_at.is_none_or(|at| at.elapsed() >= after);
            if is_due && self.backend.status().leads {
                let (sender, result) = oneshot::channel();
                self.upgrade(None, &Upgrade::default(), sender);
                match result.await.map(|result| self.reply_of(result)) {
                    Ok(Reply::Error(problem)) => tracing::warn!(%problem, "the upgrade is not finished yet"),
                    Ok(_) => tracing::info!(
                        from = version,
                        to = CLUSTER_VERSION_KNOWN,
                        "finished the upgrade: raised the cluster version, which all members support"
                    ),
                    Err(_) => {}
                }
            }
            sleep(after / SURVEYS_PER_WAIT).await;
        }
    }
}
