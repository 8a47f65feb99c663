//! Finds the problems of leaders, shards, locks and applications.

use std::time::Duration;

use activity::{
    ActivityReport, ApplicationActivity, Expiries, FailingLeader, TroubledShards, UnstableElection,
};
use api::calls::StuckReason;
use api::wire::{QueueSummary, ReportCrontab, Span};
use lease::{Key, Quoted};

use super::codes::ProblemCode;
use super::finding::Finding;

/// A shorter hold is the ordinary use of a lock, and is not even pending.
pub(crate) const LONG_HOLD: Duration = Duration::from_secs(30);

/// Reads the merged activity of all members.
pub(crate) fn of_activity(activity: &ActivityReport) -> Vec<Finding> {
    let mut findings: Vec<_> = activity.unstable_elections.iter().map(unstable).collect();
    let mut stuck: Vec<_> = activity.stuck_work.iter().collect();
    stuck.sort_by_key(|work| work.reason == StuckReason::SlowCall);
    for work in stuck {
        let cause = format!("its work {}", work.reason.describe());
        findings
            .push(Finding::new(ProblemCode::WorkStuck, &work.namespace, &work.name, &cause).on(&work.holder));
    }
    findings.extend(activity.troubled_shards.iter().flat_map(of_shards));
    for application in &activity.applications {
        findings.extend(refused(application));
        if let Some(job) = &application.figures.refused_schedule {
            findings.push(Finding::new(
                ProblemCode::ScheduleRefused,
                &job.namespace,
                &job.name,
                &job.message,
            ));
        }
    }
    findings
}

pub(crate) fn failing_leader(leader: &FailingLeader, holder: &str) -> Finding {
    let cause = format!("its leader reports {}", Quoted(&leader.error));
    Finding::new(ProblemCode::LeaderFailing, &leader.namespace, &leader.name, &cause).on(holder)
}

pub(crate) fn expiring_shards(pool: &Key, expiries: &Expiries) -> Finding {
    let Expiries { rounds, slot, holder, .. } = expiries;
    let cause = format!("its shards keep expiring: {rounds} times in a row, lastly shard {slot}");
    Finding::new(ProblemCode::ShardsExpiring, pool.namespace.as_str(), pool.name.as_str(), &cause)
        .on(holder.as_str())
}

/// One machine's report.
pub(crate) fn of_crontab(report: &ReportCrontab) -> impl Iterator<Item = Finding> {
    let causes = [
        (ProblemCode::CrontabRefused, &report.refusal),
        (ProblemCode::MailUndelivered, &report.undelivered_mail),
    ];
    causes.into_iter().filter_map(|(code, cause)| {
        Some(Finding::new(code, &report.namespace, &report.name, cause.as_ref()?).on(&report.holder))
    })
}

fn unstable(election: &UnstableElection) -> Finding {
    let last = &election.last_term;
    let error = election.last_error.as_ref().map(|it| format!(", and failed with {}", Quoted(it)));
    let cause = format!(
        "its leaders keep stopping: {} short terms. The last led for {} ({}){}",
        election.terms,
        Span(last.took_ms),
        last.outcome,
        error.unwrap_or_default()
    );
    Finding::new(ProblemCode::ElectionUnstable, &last.namespace, &last.name, &cause).on(&last.holder)
}

fn of_shards(pool: &TroubledShards) -> Vec<Finding> {
    let found = |code, cause: String| Finding::new(code, &pool.namespace, &pool.name, &cause);
    let mut findings = Vec::new();
    if pool.unowned > 0 {
        let cause = format!("{} of {} shards have no worker", pool.unowned, pool.slots);
        findings.push(found(ProblemCode::ShardsUnowned, cause));
    }
    if let Some(first) = &pool.first_failing {
        let cause = format!(
            "{} of {} shards have failed in the last five minutes, such as shard {} with {}",
            pool.failing,
            pool.slots,
            first.slot,
            Quoted(&first.error)
        );
        findings.push(found(ProblemCode::ShardsFailing, cause).on(&first.holder));
    }
    if let Some(holder) = &pool.stuck_holder {
        let cause = "a worker has not given up a shard for a minute, although the shard should move";
        findings.push(found(ProblemCode::ShardMoveStuck, cause.to_owned()).on(holder));
    }
    findings
}

fn refused(application: &ApplicationActivity) -> Option<Finding> {
    let denied_ms = application.figures.last_denied_ms?;
    let why = application.denial.as_ref().map(|it| format!(": {}", it.message)).unwrap_or_default();
    let namespace = application.namespace.as_deref().unwrap_or_default();
    let cause = format!("it was refused, and has done nothing since{why}");
    let finding = Finding::new(ProblemCode::ApplicationRefused, namespace, &application.name, &cause);
    if application.refused {
        return Some(finding);
    }
    // It stays pending until its last accepted call is old enough.
    (application.figures.last_accepted_ms <= Some(denied_ms)).then(|| finding.aged(Duration::ZERO))
}

/// A lock that others wait for. `held` is the age of its grant, or for a pool that of its first waiter.
pub(crate) fn long_hold(queue: &QueueSummary, held: Duration) -> Finding {
    let time = Span(held.as_secs() * 1_000);
    let waiter = Quoted(&queue.first.holder);
    let cause = match queue.slots {
        Some(slots) => format!("all {slots} slots are held, and {waiter} has waited for {time}"),
        None => format!("it has been held for {time}, and {waiter} waits for it"),
    };
    let finding = Finding::new(ProblemCode::LockHeldLong, &queue.namespace, &queue.name, &cause);
    finding.on(queue.holder.as_deref().unwrap_or_default()).aged(held)
}

/// A pool has the size `size`, and `holder` waits with `other`.
pub(crate) fn other_size(queue: &QueueSummary, size: u32, holder: &str, other: u32) -> Finding {
    let cause = format!("it runs with the size {size}, so a caller with the size {other} gets nothing");
    Finding::new(ProblemCode::SizeDiffers, &queue.namespace, &queue.name, &cause).on(holder)
}
