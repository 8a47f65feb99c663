//! Tracks this member's leadership changes, for the metrics and Juju's engine report.

use std::sync::{Mutex, PoisonError};

use auth::tls;
use juju::introspection::History;

/// The history of this member's leadership. Another thread than the replica's updates it, and so
/// can miss a very short period of leadership.
#[derive(Debug)]
pub(crate) struct LeadershipTracker(Mutex<History>);

impl LeadershipTracker {
    pub(crate) fn new() -> LeadershipTracker {
        let began = now();
        let changed = began.clone();
        LeadershipTracker(Mutex::new(History { began, changed, changes: 0, leads: 0, is_leading: false }))
    }

    /// Records whether this member leads, and returns the history.
    pub(crate) fn observe(&self, is_leading: bool) -> History {
        let mut history = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if history.is_leading != is_leading {
            history.is_leading = is_leading;
            history.changes += 1;
            history.leads += u64::from(is_leading);
            history.changed = now();
        }
        history.clone()
    }
}

/// The current UTC time, formatted like `2026-11-26 22:31:09`.
fn now() -> String {
    let instant = tls::instant_now();
    instant.get(..19).unwrap_or(&instant).replace('T', " ")
}

#[cfg(test)]
mod tests {
    use super::LeadershipTracker;

    #[test]
    fn each_leadership_change_is_counted_once() {
        let leadership = LeadershipTracker::new();
        assert_eq!((leadership.observe(false).changes, leadership.observe(false).leads), (0, 0));
        leadership.observe(true);
        let leading = leadership.observe(true);
        assert_eq!((leading.changes, leading.leads, leading.is_leading), (1, 1, true));
        let after = leadership.observe(false);
        assert_eq!((after.changes, after.leads, after.is_leading), (2, 1, false));
        assert_eq!(after.began.len(), "2026-11-26 22:31:09".len(), "{}", after.began);
    }
}
