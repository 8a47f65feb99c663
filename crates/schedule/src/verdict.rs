//! Tells a runner that holds the leases of an occurrence whether it may start.

use api::calls::{GetPlan, StartVerdict};
use api::wire::{Occurrence, Span};
use lease::Quoted;

use crate::limits::too_late;
use crate::planted::Bug;
use crate::progress::{Phase, Progress};
use crate::registration::UNREGISTERED;
use crate::state::Ledger;
use crate::{CATCH_UP_DEFAULT_MS, CATCH_UP_MIN_MS, DAY_MS, SKEW_MAX_MS, Schedule, seconds};

/// Why a runner may not start. A run that cron has started exits with 0, unless it is out of attempts.
enum Denial {
    Paused(String),
    TooLate(String),
    OutOfAttempts(String),
}

/// The verdict for a runner that holds the leases of `key`.
pub fn may_start(schedule: &Schedule, runner: &GetPlan, ledger: &Ledger<'_>, key: &str) -> StartVerdict {
    let mut reply = StartVerdict::default();
    let (verdict, why) = match earliest_start(schedule, runner, ledger, key) {
        Ok(ready) if ready <= ledger.clock_ms => {
            reply.verdict = "start".to_owned();
            return reply;
        }
        Ok(ready) => {
            reply.wait_ms = (ready - ledger.clock_ms).min(DAY_MS);
            ("wait", format!("its next attempt is in {}", seconds(reply.wait_ms.saturating_add(999))))
        }
        Err(Denial::Paused(why)) => ("paused", why),
        Err(Denial::TooLate(why)) => ("too_late", why),
        Err(Denial::OutOfAttempts(why)) => ("out_of_attempts", why),
    };
    reply.verdict = verdict.to_owned();
    reply.message = format!("job {} does not start {}: {why}", Quoted(&runner.name), Quoted(key));
    reply
}

fn earliest_start(
    schedule: &Schedule,
    runner: &GetPlan,
    ledger: &Ledger<'_>,
    key: &str,
) -> Result<u64, Denial> {
    let progress = ledger.progress(key);
    let is_done = progress.phase == Phase::Succeeded
        && !repeats_by_hand(runner, ledger, key)
        && !Bug::SuccessRepeated.is_planted();
    let done = || Denial::TooLate("it is done".to_owned());
    if let Some(request) = ledger.request_for(key) {
        return if is_done {
            Err(done())
        } else {
            progress.next_start(runner, request.at_ms).map_err(Denial::OutOfAttempts)
        };
    }
    let Some(occurrence) = schedule.find(key) else {
        return Err(Denial::TooLate("its request has expired, or was withdrawn".to_owned()));
    };
    let at = occurrence.scheduled_at_ms;
    if let Some(why) = ledger.pause(at) {
        return Err(Denial::Paused(why));
    }
    if is_done {
        return Err(done());
    }
    if runner.repeat {
        check_standby(runner, &progress, at)?;
    } else if let Some(catch_up) = runner.catch_up_ms {
        check_cron(schedule, runner, ledger, (&occurrence, &progress), catch_up)?;
    }
    if progress.phase == Phase::Succeeded {
        return Ok(0);
    }
    let ready = progress.next_start(runner, at).map_err(Denial::OutOfAttempts)?;
    match schedule.after(at).next() {
        Some(next) if ready > 0 && next.scheduled_at_ms <= ready.max(ledger.clock_ms) => {
            Err(Denial::OutOfAttempts(format!(
                "it has not succeeded, and {} is due before its next attempt",
                next.key
            )))
        }
        _ => Ok(ready),
    }
}

/// Whether a user has ended the cooldown of a success, and then run the job's line. A runner that
/// was already waiting holds the marker only because the successful one has lost it.
fn repeats_by_hand(runner: &GetPlan, ledger: &Ledger<'_>, key: &str) -> bool {
    // A standby may have started before the success was reported, so that need not be the last attempt.
    let success = ledger.state.job.last_success().filter(|it| it.report.occurrence.as_str() == key);
    let mut attempts = success.into_iter().chain(ledger.record.summary(key).map(|it| &it.last));
    !runner.repeat
        && attempts.all(|it| ledger.period(it).end_ms < runner.started_ms)
        && !ledger.is_still_done(key)
}

/// A scheduler that came too late for the occurrence has queued only to take over a crash.
fn check_standby(runner: &GetPlan, progress: &Progress<'_>, at: u64) -> Result<(), Denial> {
    let late = runner.started_ms.saturating_sub(at);
    let catch_up = runner.catch_up_ms.unwrap_or(CATCH_UP_DEFAULT_MS);
    let is_no_crash =
        progress.phase == Phase::Stopped || (progress.phase == Phase::Failed && runner.attempts.is_none());
    if is_no_crash && late > catch_up && !Bug::LateStandbyTries.is_planted() {
        return Err(Denial::TooLate(too_late(late, catch_up)));
    }
    Ok(())
}

/// Applies the limit for catching up to a run that cron has started.
fn check_cron(
    schedule: &Schedule,
    runner: &GetPlan,
    ledger: &Ledger<'_>,
    (occurrence, progress): (&Occurrence, &Progress<'_>),
    catch_up: u64,
) -> Result<(), Denial> {
    let late = runner.started_ms.saturating_sub(occurrence.scheduled_at_ms);
    let limit = catch_up.max(CATCH_UP_MIN_MS);
    let unfinished =
        progress.last.filter(|_| progress.phase != Phase::Succeeded && !Bug::LateCronSkips.is_planted());
    let Some(last) = unfinished else {
        if late > limit {
            return Err(Denial::TooLate(too_late(late, catch_up)));
        }
        // An edited CronJob starts at once, for a time at which it had another schedule.
        let has_history = !ledger.record.occurrences.is_empty();
        if late > SKEW_MAX_MS && has_history && !ledger.is_registered(schedule, occurrence) {
            return Err(Denial::TooLate(UNREGISTERED.to_owned()));
        }
        return Ok(());
    };
    // This may be the replacement of an evicted pod. If it exited with 0, the work would look done.
    let why = match progress.phase {
        _ if late <= limit => return Ok(()),
        Phase::Stopped | Phase::Tried => format!("it has not succeeded, but {}", too_late(late, catch_up)),
        _ => match runner.started_ms.saturating_sub(last.period.end_ms) {
            idle if idle <= limit => return Ok(()),
            idle => format!(
                "its last attempt ended without success {} ago, and the limit for catching up is {}",
                seconds(idle),
                Span(catch_up)
            ),
        },
    };
    Err(Denial::OutOfAttempts(why))
}
