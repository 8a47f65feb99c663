//! Passes the observations of etcd's clients to their rules.

use std::ops::Range;

use super::{CHECKER, record_check, trace_event};
use crate::cluster_sim::executor::now;
use crate::invariants::{KeyRules, Observation, Recovery};

/// Checks what a client has just learned or begun.
pub(crate) fn observe(observation: Observation) {
    trace_event(|| format!("an etcd client: {observation:?}"));
    let checked =
        CHECKER.with_borrow_mut(|it| it.invariants.keys.observe(now(), it.invariants.strays, observation));
    if let Err((rule, what)) = checked {
        record_check(rule, Err(what));
    }
}

/// Checks every page that a watch has had so far.
pub(crate) fn check_watches() {
    if let Err((rule, what)) = with_rules(KeyRules::check_watches) {
        record_check(rule, Err(what));
    }
}

pub(crate) fn with_rules<T>(look: impl FnOnce(&KeyRules) -> T) -> T {
    CHECKER.with_borrow(|it| look(&it.invariants.keys))
}

/// Records that a new cluster starts from a backup. Only the rules of keys can follow it.
pub(crate) fn restored(lost_revisions: Range<i64>) {
    let recovery =
        Recovery { loses_entries: true, were_acknowledged: true, lost_revisions, ..Recovery::default() };
    trace_event(|| format!("a restore: {recovery:?}"));
    CHECKER.with_borrow_mut(|it| {
        it.is_restored = true;
        it.invariants.keys.recovered(now(), recovery);
    });
}
