//! What each application does at this member: the evidence that remains after an incident.
//!
//! An *application* is a credential's namespace and name, so random lease names add nothing.
//!
//! ```text
//! calls, refusals, waits ──────────────▶ Application ─▶ its row of Figures, or the row `other`
//! grant ─▶ Grants ─▶ its end ─┬─ a lock's ──▲
//!                             └─ a standby's ─▶ Elections
//! a value `failing: …` ─▶ FailingLeaders ───────────▲
//! the call `stuck` ─▶ StuckReports
//! an expiry ─▶ ExpiringSlots
//! ```
//!
//! All of it is in memory, has a fixed limit, and affects no decision about a lease. Times are
//! those of the wall clock, in Unix milliseconds. No code here uses the replica, so the replica may
//! call it under the table's lock.

mod application;
mod clients;
mod elections;
mod expiring_slots;
mod failing_leaders;
mod figures;
mod grants;
mod report;
mod rows;
mod stuck_work;
#[cfg(test)]
mod tests;
mod viewer;

use std::sync::{Mutex, MutexGuard, PoisonError};

use lease::{End, EndReason, Event, EventKind, Key};

use elections::Elections;
use expiring_slots::ExpiringSlots;
use failing_leaders::FailingLeaders;
use grants::Grants;
use rows::Rows;
use stuck_work::StuckReports;

pub use application::Application;
pub use clients::ClientUse;
pub use clients::ClientVersion;
pub use elections::STABLE_TERM_MS;
pub use elections::UnstableElection;
pub use expiring_slots::{EXPIRIES_QUIET_MS, Expiries};
pub use failing_leaders::FailingLeader;
pub use figures::{BOUNDS_MS, CallKind, SLOW_WAIT_MS};
pub use figures::{Calls, Durations, Episode, Figures, Hour, Refusal, RefusedSchedule};
pub use grants::Purpose;
pub use report::{ActivityReport, ApplicationActivity, FailingShard, TroubledShards};
pub use stuck_work::StuckWork;
pub use viewer::Viewer;

/// The activity at one member.
#[derive(Debug, Default)]
pub struct Activity {
    /// The figures of each application.
    pub rows: Rows,
    /// The current grants of this member's clients.
    pub grants: Grants,
    /// The elections whose terms end early.
    pub elections: Elections,
    /// The leaders that report a problem.
    pub failing_leaders: FailingLeaders,
    /// The reports of stuck work.
    pub stuck: StuckReports,
    /// The pools whose slots keep expiring.
    pub expiring_slots: ExpiringSlots,
    /// When [`Activity::is_upkeep_due`] last returned true.
    upkeep_ms: Mutex<u64>,
}

/// The interval of upkeep.
const UPKEEP_EVERY_MS: u64 = 5_000;

impl Activity {
    /// Records the ends of the grants that this member's clients got.
    pub fn on_events(&self, events: &[Event], now_ms: impl Fn() -> u64) {
        for event in events {
            match &event.what {
                EventKind::Granted { token, .. } => self.expiring_slots.on_grant(*token),
                EventKind::Ended { key, end } => self.on_end(key, end, &now_ms),
                EventKind::Valued { key, token, value } => {
                    self.failing_leaders.on_value(key, *token, value, &now_ms)
                }
                // An operator's revoke is a repair, and no failure of the leader.
                EventKind::Ending { token, .. } => self.grants.forget_term(*token),
                _ => {}
            }
        }
    }

    fn on_end(&self, key: &Key, end: &End, now_ms: impl Fn() -> u64) {
        if end.why == EndReason::Expired {
            self.expiring_slots.on_expiry(key, end, now_ms());
        }
        let error = self.failing_leaders.remove(end.token).map(|leader| leader.error);
        let Some(grant) = self.grants.take(end.token) else { return };
        // Its holder never believed in it.
        if end.why == EndReason::Unconfirmed {
            return;
        }
        let now_ms = now_ms();
        let held = grant.began.elapsed();
        let episode = || Episode::of_hold(key, end, held.as_millis() as u64, now_ms);
        match grant.purpose {
            Purpose::Lock => grant.application.record_hold(held.as_nanos() as u64, now_ms, episode),
            Purpose::Standby { .. } if end.why.revoke_reason().is_some() => {}
            Purpose::Standby { arrived_ms } => {
                self.elections.record_term(key, &grant.application.name, arrived_ms, episode(), error)
            }
        }
    }

    /// Returns true once in each interval of upkeep.
    pub fn is_upkeep_due(&self, now_ms: u64) -> bool {
        let mut last_ms = locked(&self.upkeep_ms);
        let is_due = now_ms.abs_diff(*last_ms) >= UPKEEP_EVERY_MS;
        if is_due {
            *last_ms = now_ms;
        }
        is_due
    }

    /// The part of this member's activity that `viewer` asks for, and may see.
    pub fn report(&self, viewer: &Viewer, now_ms: u64) -> ActivityReport {
        let elections = self.elections.unstable().into_iter();
        let leaders = self.failing_leaders.list().into_iter();
        let stuck = self.stuck.list(now_ms).into_iter();
        ActivityReport {
            now_ms,
            bounds_ms: BOUNDS_MS.to_vec(),
            applications: self.rows.report(viewer),
            unstable_elections: elections.filter(|it| viewer.selects_election(it)).collect(),
            failing_leaders: leaders.filter(|it| viewer.selects_lease(&it.namespace, &it.name)).collect(),
            stuck_work: stuck.filter(|it| viewer.selects_lease(&it.namespace, &it.name)).collect(),
            troubled_shards: Vec::new(),
            silent_members: Vec::new(),
        }
    }
}

/// No update of the activity can panic halfway, so poisoning is harmless.
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
