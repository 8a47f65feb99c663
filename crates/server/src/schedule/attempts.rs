//! Limits and paces the attempts of an occurrence, for all its runners together.

use api::calls::{GetPlan, StartVerdict};
use api::wire::{Occurrence, Span};
use lease::{Attempt, Quoted};

use super::state::{Ledger, Stage};
use super::{CATCH_UP_DEFAULT_MS, DAY_MS, MINUTE_MS, SKEW_MAX_MS, Schedule, seconds};

const RETRY_AFTER_DEFAULT_MS: u64 = 10_000;
/// After its first hour, an interrupted occurrence gets this many attempts. A job that
/// kills its process would otherwise do so until its next time.
const LATE_ATTEMPTS_MAX: usize = 10;

/// The earliest time of an occurrence's next attempt, or why it gets none.
pub(super) fn next_attempt(
    ledger: &Ledger<'_>,
    request: &GetPlan,
    key: &str,
    at: u64,
) -> Result<u64, String> {
    let requested = ledger.request_for(key);
    let failures = ledger.failures(key);
    // Without a limit, each process tries a scheduled time, but only one tries a request.
    if let Some(limit) = request.attempts.or(requested.map(|_| 1)).filter(|limit| failures >= *limit) {
        return Err(format!("{failures} of its attempts failed, and the limit is {limit}"));
    }
    match ledger.stage(key) {
        Stage::Failed(ended) if request.attempts.is_some() => {
            let first = request.retry_after_ms.unwrap_or(RETRY_AFTER_DEFAULT_MS);
            Ok(ended.saturating_add(first.saturating_mul(2u64.saturating_pow(failures.saturating_sub(1)))))
        }
        Stage::Interrupted if is_given_up(ledger, key, at) => {
            Err(format!("its attempts are interrupted, and the limit of {LATE_ATTEMPTS_MAX} is reached"))
        }
        Stage::Interrupted => Ok(0),
        _ => Ok(requested.map_or(0, |it| it.at_ms.min(ledger.clock_ms))),
    }
}

/// Whether an interrupted occurrence gets no more attempts. A frequent job has no second hour, so
/// with a limit on attempts, each crash counts from the start.
pub(super) fn is_given_up(ledger: &Ledger<'_>, key: &str, at: u64) -> bool {
    let is_counted = |attempt: &&Attempt| match ledger.request_for(key) {
        Some(request) => attempt.report.started_at_ms >= request.at_ms,
        None => {
            let has_limit = ledger.details(attempt).is_some_and(|it| it.attempts_max.is_some());
            attempt.report.started_at_ms >= at + CATCH_UP_DEFAULT_MS
                || (has_limit && attempt.report.end.is_none())
        }
    };
    let attempts = ledger.state.job.recent().iter().filter(|it| it.report.occurrence.as_str() == key);
    ledger.stage(key) == Stage::Interrupted && attempts.filter(is_counted).count() >= LATE_ATTEMPTS_MAX
}

/// Whether the job already had this schedule at the occurrence's time, or has tried it since.
pub(super) fn is_registered(ledger: &Ledger<'_>, schedule: &Schedule, occurrence: &Occurrence) -> bool {
    ledger.record.registration.as_ref().is_some_and(|it| {
        (it.since_ms <= occurrence.scheduled_at_ms || ledger.record.summary(&occurrence.key).is_some())
            && schedule.is_same_as(&it.schedule, ledger.clock_ms)
    })
}

pub(super) const UNREGISTERED: &str = "it has not run with this schedule before";

pub(super) fn too_late(late: u64, catch_up: u64) -> String {
    format!("that was {} ago, and the limit for catching up is {}", seconds(late), Span(catch_up))
}

/// Why a pause excludes a scheduled time.
pub(super) fn pause(ledger: &Ledger<'_>, at: u64) -> Option<String> {
    match ledger.record.paused() {
        Some(pause) => Some(format!("{} has paused it", Quoted(pause.by.as_str()))),
        None => ledger.was_paused(at).then(|| "it was paused at that time".to_owned()),
    }
}

/// Answers a runner that holds the leases of `key`.
pub(crate) fn may_start(
    schedule: &Schedule,
    request: &GetPlan,
    ledger: &Ledger<'_>,
    key: &str,
) -> StartVerdict {
    let mut reply = StartVerdict::default();
    let (verdict, why) = match earliest_start(schedule, request, ledger, key) {
        Ok(ready) if ready <= ledger.clock_ms => {
            reply.verdict = "start".to_owned();
            return reply;
        }
        Ok(ready) => {
            reply.wait_ms = (ready - ledger.clock_ms).min(DAY_MS);
            ("wait", format!("its next attempt is in {}", seconds(reply.wait_ms.saturating_add(999))))
        }
        Err(refusal) => refusal,
    };
    reply.verdict = verdict.to_owned();
    reply.message = format!("job {} does not start {}: {why}", Quoted(&request.name), Quoted(key));
    reply
}

/// The error is a verdict and its cause.
fn earliest_start(
    schedule: &Schedule,
    request: &GetPlan,
    ledger: &Ledger<'_>,
    key: &str,
) -> Result<u64, (&'static str, String)> {
    let out_of_attempts = |why| ("out_of_attempts", why);
    if let Some(requested) = ledger.request_for(key).filter(|_| ledger.record.paused().is_none()) {
        return next_attempt(ledger, request, key, requested.at_ms).map_err(out_of_attempts);
    }
    let Some(occurrence) = schedule.find(key) else {
        return Err(("too_late", "its request has expired, or was withdrawn".to_owned()));
    };
    let at = occurrence.scheduled_at_ms;
    if let Some(why) = pause(ledger, at) {
        return Err(("paused", why));
    }
    if let Some(catch_up) = request.catch_up_ms.filter(|_| !request.repeat) {
        let late = request.started_ms.saturating_sub(at);
        if late > catch_up.max(MINUTE_MS) {
            return Err(("too_late", too_late(late, catch_up)));
        }
        // An edited CronJob starts at once, for a time at which it had another schedule.
        let has_history = !ledger.record.occurrences.is_empty();
        if late > SKEW_MAX_MS && has_history && !is_registered(ledger, schedule, &occurrence) {
            return Err(("too_late", UNREGISTERED.to_owned()));
        }
    }
    let ready = next_attempt(ledger, request, key, at).map_err(out_of_attempts)?;
    let is_retry = ready > 0;
    match schedule.after(at).next() {
        Some(next) if is_retry && next.scheduled_at_ms <= ready.max(ledger.clock_ms) => {
            Err(out_of_attempts(format!("it has failed, and {} is due before its next attempt", next.key)))
        }
        _ => Ok(ready),
    }
}
