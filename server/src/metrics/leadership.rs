//! When the workers of this member started, and how often: they start with the process, or with its lead.

use std::sync::{Mutex, PoisonError};

use juju::introspection::History;

use crate::tls;

/// What is remembered. Whoever looks at the member's status now and then tells it here; a lead that came and went between two looks
/// is not counted.
#[derive(Debug)]
pub(crate) struct LeadershipTracker(Mutex<History>);

impl LeadershipTracker {
    pub(crate) fn new() -> LeadershipTracker {
        let began = now();
        let changed = began.clone();
        LeadershipTracker(Mutex::new(History { began, changed, changes: 0, leads: 0, is_leading: false }))
    }

    /// Takes in whether this member leads.
    pub(crate) fn look(&self, is_leading: bool) -> History {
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

/// `2026-11-26 22:31:09`, in UTC.
fn now() -> String {
    let instant = tls::instant_now();
    instant.get(..19).unwrap_or(&instant).replace('T', " ")
}

#[cfg(test)]
mod tests {
    use super::LeadershipTracker;

    #[test]
    fn each_change_of_the_lead_is_counted_once() {
        let workers = LeadershipTracker::new();
        assert_eq!((workers.look(false).changes, workers.look(false).leads), (0, 0));
        workers.look(true);
        let leading = workers.look(true);
        assert_eq!((leading.changes, leading.leads, leading.is_leading), (1, 1, true));
        let after = workers.look(false);
        assert_eq!((after.changes, after.leads, after.is_leading), (2, 1, false));
        assert_eq!(after.began.len(), "2026-11-26 22:31:09".len(), "{}", after.began);
    }
}
