//! The running work of a session's leaders, jobs, shards and locks, and the rule for when it is stuck.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use api::calls::StuckReason;

use crate::{Grant, Instant};

/// Work is stuck if it still runs this long after a stop.
const STOP_WITHIN: Duration = Duration::from_secs(60);
/// It is also stuck this long after the loss of a lease.
const END_AFTER_LOSS_WITHIN: Duration = Duration::from_secs(1);

/// Work that has not ended.
#[derive(Debug)]
pub(crate) struct Work {
    pub(crate) grant: Grant,
    /// The second lease of a job.
    pub(crate) marker: Option<Grant>,
    pub(crate) holder: Arc<str>,
    /// When the work was asked to stop.
    pub(crate) stopped_at: OnceLock<Instant>,
    /// When [`Work::stuck_reason`] first saw a lease as lost.
    pub(crate) lost_at: OnceLock<Instant>,
}

impl Work {
    pub(crate) fn stuck_reason(&self, now: Instant) -> Option<StuckReason> {
        let is_held = self.grant.is_held() && self.marker.as_ref().is_none_or(Grant::is_held);
        if !is_held && self.lost_at.get_or_init(|| now).until(now) >= END_AFTER_LOSS_WITHIN {
            return Some(StuckReason::OutlivedLease);
        }
        (self.stopped_at.get()?.until(now) >= STOP_WITHIN).then_some(StuckReason::IgnoresStop)
    }

    /// Says why the work is stuck, if it is.
    pub(crate) fn problem(&self, now: Instant) -> Option<String> {
        self.stuck_reason(now).map(|reason| self.describe(reason))
    }

    pub(crate) fn describe(&self, reason: StuckReason) -> String {
        format!("the work of {:?} with token {} {}", self.grant.name(), self.grant.token(), reason.describe())
    }
}

/// The work by the tokens of its grants.
#[derive(Debug, Default)]
pub(crate) struct WorkList(Mutex<BTreeMap<u64, Arc<Work>>>);

impl WorkList {
    pub(crate) fn entries(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Work>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
