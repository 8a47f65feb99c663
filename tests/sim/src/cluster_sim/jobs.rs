//! The faults and the final check of the jobs workload.

use super::cluster::Cluster;
use super::executor::{self, now, sleep, with_rng};
use super::faults::{crash, pause_for};
use super::restarts::CrashKind;
use super::{FAULTS, checker};
use crate::counters::Counter;
use crate::rng::SECOND;
use crate::workload::Schedule;

/// How long the callers of a job have to return after the cluster has recovered.
const RETURN_WITHIN: u64 = 20 * SECOND;

/// Pauses the calling client, or starts an outage of all members.
pub(super) fn inject_fault(cluster: &Cluster) {
    if now() >= FAULTS {
        return;
    }
    let (members, length) = (cluster.ids().into_iter(), with_rng(|it| it.millis(200, 4_000)));
    match with_rng(|it| it.below(4)) {
        0 => members.for_each(|id| pause_for(cluster.incarnation(id), length, Counter::Paused)),
        1 => members.for_each(|id| crash(cluster, id, CrashKind::Killed)),
        _ => pause_for(executor::incarnation(), length, Counter::ClientPaused),
    }
}

/// Lets the last calls return, and then checks all runs.
pub(super) async fn check(schedule: Schedule) {
    let deadline = now() + RETURN_WITHIN;
    while now() < deadline && checker::with_occurrences(|occurrences| occurrences.has_pending_calls()) {
        sleep(checker::POLL_INTERVAL).await;
    }
    checker::check_jobs(schedule);
}
