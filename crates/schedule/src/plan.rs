//! Decides which occurrence a caller runs, and what it should be warned of.

use api::calls::{GetPlan, Plan};
use api::wire::{Code, Occurrence, Problem, SchedulePlan, Span};
use lease::{JOBS_MAX, Quoted};

use crate::calendar::NEXT_COUNT;
use crate::offers::Offers;
use crate::state::Ledger;
use crate::{MINUTE_MS, SKEW_MAX_MS, Schedule, grace_ms, seconds};

/// The response to a caller with a wrong clock. With `repeat`, it waits for a correction.
///
/// # Errors
/// `bad_request`, without `repeat`.
pub fn wrong_clock(request: &GetPlan, member_ms: u64) -> Result<Plan, Problem> {
    let message = format!(
        "this machine's clock is {} {} the cluster's, and the limit is {}. Job {} was not started; correct the clock",
        seconds(request.now_ms.abs_diff(member_ms)),
        if request.now_ms > member_ms { "ahead of" } else { "behind" },
        Span(SKEW_MAX_MS),
        Quoted(&request.name)
    );
    if !request.repeat {
        return Err(Problem::new(Code::BadRequest, message).in_field("now_ms"));
    }
    let mut plan = Plan::default();
    plan.step.warnings = vec![message];
    plan.step.wait_ms = MINUTE_MS;
    plan.step.after_ms = request.after_ms.unwrap_or(0);
    Ok(plan)
}

/// With `repeat`, the request's time must not be ahead of the ledger's. The caller sleeps for at
/// most `poll_ms`.
///
/// # Errors
/// The namespace allows no marker for the schedule's gaps, or a run that cron has started is stale.
pub fn plan(
    schedule: &Schedule,
    request: &GetPlan,
    ledger: &Ledger<'_>,
    poll_ms: u64,
) -> Result<Plan, Problem> {
    let mut plan = Plan::default();
    plan.step = step(schedule, request, ledger)?;
    plan.step.wait_ms = plan.step.wait_ms.min(poll_ms);
    plan.register = ledger.needs_registration(schedule, request);
    Ok(plan)
}

fn step(schedule: &Schedule, request: &GetPlan, ledger: &Ledger<'_>) -> Result<SchedulePlan, Problem> {
    if request.after_ms > Some(request.now_ms + SKEW_MAX_MS) {
        let mut request = request.clone();
        request.after_ms = Some(0);
        let mut plan = step(schedule, &request, ledger)?;
        let name = Quoted(&request.name);
        plan.warnings.push(format!(
            "the clock was set back: check with `tenure jobs` that job {name} has used no future key"
        ));
        return Ok(plan);
    }
    let cooldown_max_ms = ledger.state.cooldown_max_ms;
    let longest_gap = schedule.longest_gap_ms()?;
    if longest_gap > cooldown_max_ms {
        let message = format!(
            "the schedule has gaps of {}, but {} is the longest cooldown in this namespace. The job was not \
             started; raise the limit with `tenure namespace set --release-cooldown-max`",
            Span(longest_gap),
            Span(cooldown_max_ms)
        );
        return Err(Problem::new(Code::BadTtl, message).in_field("cron"));
    }
    let stale = || {
        let message = format!(
            "the run began {} from now: the clock was set, or the wait for the cluster was too long. The job \
             was not started; run it again",
            seconds(request.now_ms.abs_diff(request.started_ms))
        );
        Problem::new(Code::BadRequest, message).in_field("started_ms")
    };
    let current = if request.repeat {
        schedule.until(request.now_ms).next()
    } else {
        of_start(schedule, request.started_ms)
    };
    let current = current.ok_or_else(stale)?;
    let at = current.scheduled_at_ms;
    let next: Vec<_> = schedule.after(at).take(NEXT_COUNT).collect();
    let gap = next.first().ok_or_else(stale)?.scheduled_at_ms - at;
    let until_next = (at + gap).saturating_sub(request.now_ms);
    let text = schedule.text();
    let mut plan = SchedulePlan {
        cron: text.cron.to_string(),
        zone: text.zone.to_string(),
        next,
        remember_ms: schedule.remember_ms(at, request.catch_up_ms).min(cooldown_max_ms),
        timeout_ms: if request.repeat { until_next } else { gap },
        wait_ms: until_next,
        after_ms: request.after_ms.unwrap_or(0).max(at),
        ..SchedulePlan::default()
    };
    let name = Quoted(&request.name);
    if request.repeat {
        Offers::new(schedule, request, ledger, &current).add_to(&mut plan);
    } else {
        // After that time, the marker of a success may be gone.
        if request.now_ms > at + plan.remember_ms || request.started_ms > request.now_ms + SKEW_MAX_MS {
            return Err(stale());
        }
        if request.started_ms > at + grace_ms(gap) {
            plan.warnings.push(format!(
                "job {name} started {} after its scheduled time {}. Unless it is catching up, make --cron and \
                 --zone agree with its scheduler",
                seconds(request.started_ms - at),
                current.key
            ));
        }
        plan.due = Some(current);
    }
    // Polls repeat no warning.
    if !request.repeat || request.after_ms < Some(at) {
        plan.warnings.extend(other_keys(schedule, ledger).map(|how| format!("job {name} {how}")));
        if ledger.state.lacks_room {
            plan.warnings.push(format!(
                "job {name} has no record, because a limit on jobs is reached ({JOBS_MAX} in a namespace). So it has \
                 no alerts, and each process tries it once, whatever --attempts says. Make room with `tenure jobs \
                 NAME --forget`"
            ));
        }
    }
    if request.after_ms.is_none() {
        plan.warnings.extend(schedule.warning());
    }
    Ok(plan)
}

/// How the job's other runners name their occurrences, if that differs from `schedule`.
fn other_keys(schedule: &Schedule, ledger: &Ledger<'_>) -> Option<String> {
    match ledger.record.registration.as_ref().map(|it| &it.schedule) {
        Some(last) if schedule.is_same_as(last, ledger.clock_ms) => None,
        Some(last) => Some(format!(
            "is registered with the schedule \"{}\" in {}, whose keys may differ: give all its runners the \
             same one",
            last.cron, last.zone
        )),
        None if ledger.record.details.values().any(|it| it.is_once_each) => {
            Some("last ran with the keys of --once-each, so its work may be repeated".to_owned())
        }
        None => None,
    }
}

/// The occurrence for which a scheduler has started a run. A timer may fire a little early.
fn of_start(schedule: &Schedule, started: u64) -> Option<Occurrence> {
    let latest = schedule.until(started).next()?;
    let next = schedule.after(started).next()?;
    let early_max = MINUTE_MS.min((next.scheduled_at_ms - latest.scheduled_at_ms) / 10);
    Some(if next.scheduled_at_ms - started <= early_max { next } else { latest })
}
