//! Decides which occurrence a caller runs, and what it should be warned of.

use api::wire::{Code, GetSchedule, Occurrence, Problem, SchedulePlan, Span};
use lease::{Job, Quoted};

use super::health::{has_succeeded, regular, reported};
use super::{HOUR_MS, MINUTE_MS, SKEW_MAX_MS, Schedule, grace_ms};

const CATCH_UP_DEFAULT_MS: u64 = HOUR_MS;
/// A sleeping caller asks again this often, because its timer may miss a suspend or a step of the clock.
const SLEEP_MAX_MS: u64 = 5 * MINUTE_MS;
/// How many following occurrences a plan lists.
const NEXT_COUNT: usize = 3;
/// Two schedules count as the same if this many of their latest occurrences are.
const COMPARED_COUNT: usize = 32;

fn seconds(millis: u64) -> Span {
    Span(millis / 1_000 * 1_000)
}

/// The response to a caller with a wrong clock. With `repeat`, it waits for a correction.
pub(crate) fn wrong_clock(request: &GetSchedule, member_ms: u64) -> Result<SchedulePlan, Problem> {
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
    let after_ms = request.after_ms.unwrap_or(0);
    Ok(SchedulePlan { warnings: vec![message], wait_ms: MINUTE_MS, after_ms, ..SchedulePlan::default() })
}

/// `job` has the job's reports, and `cooldown_max_ms` is the limit of its namespace.
pub(crate) fn plan(
    schedule: &Schedule,
    request: &GetSchedule,
    job: Option<&Job>,
    cooldown_max_ms: u64,
) -> Result<SchedulePlan, Problem> {
    if request.after_ms > Some(request.now_ms + SKEW_MAX_MS) {
        let mut plan =
            plan(schedule, &GetSchedule { after_ms: Some(0), ..request.clone() }, job, cooldown_max_ms)?;
        let name = Quoted(&request.name);
        plan.warnings.push(format!(
            "the clock was set back: check with `tenure jobs` that job {name} has used no future key"
        ));
        return Ok(plan);
    }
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
    let catch_up = request.catch_up_ms.unwrap_or(CATCH_UP_DEFAULT_MS);
    let text = schedule.text();
    let mut plan = SchedulePlan {
        cron: text.cron.to_string(),
        zone: text.zone.to_string(),
        next,
        remember_ms: (10 * gap).max(2 * HOUR_MS).max(catch_up.saturating_add(gap)).min(cooldown_max_ms),
        timeout_ms: if request.repeat { until_next } else { gap },
        wait_ms: until_next.min(SLEEP_MAX_MS),
        after_ms: request.after_ms.unwrap_or(0).max(at),
        ..SchedulePlan::default()
    };
    let name = Quoted(&request.name);
    let last = job.and_then(reported);
    // Another spelling, such as `@daily`, is the same schedule.
    let recent = |it: &Schedule| it.until(at + gap).take(COMPARED_COUNT).collect::<Vec<_>>();
    let is_same = last.is_some_and(|last| {
        last == text
            || Schedule::parse(last.cron.as_str(), last.zone.as_str())
                .is_ok_and(|it| recent(&it) == recent(schedule))
    });
    if request.repeat {
        if request.after_ms >= Some(at) {
            return Ok(plan);
        }
        let omission = omission(request, at, catch_up, is_same);
        let is_open = |it: &Occurrence| !job.is_some_and(|job| has_succeeded(job, &it.key));
        if let Some(why) = omission.as_ref().filter(|_| is_open(&current)) {
            plan.warnings.push(format!(
                "job {name} leaves out {}: {why}. Its next run is {}",
                current.key, plan.next[0].key
            ));
        }
        let passed =
            request.after_ms.filter(|after| *after > 0).and_then(|after| schedule.after(after).next());
        if let Some(passed) = passed.filter(|it| it.scheduled_at_ms < at && is_open(it)) {
            plan.warnings.push(format!(
                "job {name} leaves out {} and any others before {}: only the latest is caught up",
                passed.key, current.key
            ));
        }
        plan.due = omission.is_none().then_some(current);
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
    if let Some(last) = last.filter(|_| !is_same) {
        plan.warnings.push(format!(
            "job {name} last ran with the schedule \"{}\" in {}, whose keys may differ: give all its runners \
             the same one",
            last.cron, last.zone
        ));
    } else if last.is_none() && job.is_some_and(|job| regular(job).next().is_some()) {
        plan.warnings
            .push(format!("job {name} last ran with the keys of --once-each, so its work may be repeated"));
    }
    Ok(plan)
}

/// Why a repeating caller does not run the occurrence at `at`.
fn omission(request: &GetSchedule, at: u64, catch_up: u64, is_reported: bool) -> Option<String> {
    // A start under a wrong clock says nothing, but the first plan after its correction does.
    let was_awake = request.after_ms.map_or(request.started_ms <= at, |after| after > 0);
    let late = request.now_ms - at;
    if !was_awake && !is_reported {
        return Some("it has not run with this schedule before".to_owned());
    }
    // Every timer fires a little late.
    let limit = if was_awake { catch_up.max(MINUTE_MS) } else { catch_up };
    (late > limit).then(|| {
        format!("that was {} ago, and the limit for catching up is {}", seconds(late), Span(catch_up))
    })
}

/// The occurrence for which a scheduler has started a run. A timer may fire a little early.
fn of_start(schedule: &Schedule, started: u64) -> Option<Occurrence> {
    let latest = schedule.until(started).next()?;
    let next = schedule.after(started).next()?;
    let early_max = MINUTE_MS.min((next.scheduled_at_ms - latest.scheduled_at_ms) / 10);
    Some(if next.scheduled_at_ms - started <= early_max { next } else { latest })
}
