//! Validates the calls that begin, end and report a run of a job.

use api::calls::{FinishRun, Runner, StartRun};
use api::wire::{Code, Problem, Span};
use lease::{
    AttemptEnd, AttemptOutcome, EscapedText, Key, MARKER_INFIX, Name, Quoted, RELEASE_COOLDOWN_MAX, Reason,
    Report, Ttl, WHY_BYTES_MAX,
};
use schedule::Schedule;

const REMEMBER_MIN_MS: u64 = 1_000;

fn invalid<T>(field: &str, message: impl Into<String>) -> Result<T, Problem> {
    Err(Problem::new(Code::BadRequest, message).in_field(field))
}

/// Returns the runner's job.
pub(in crate::service) fn runner(runner: &Runner) -> Result<Key, Problem> {
    let job = super::key(&runner.namespace, &runner.name)?;
    wall_time("now_ms", runner.now_ms)?;
    attempts(runner.attempts)?;
    if runner.cron.is_some() != runner.zone.is_some() {
        return invalid("zone", "a schedule has both cron and zone: give the other too");
    }
    if runner.cron.is_some() {
        super::name(&format!("{}{MARKER_INFIX}2000-01-01T00:00_2", runner.name)).map_err(|problem| {
            Problem {
                message: format!("the job's name leaves no room for its keys: {}", problem.message),
                ..problem
            }
        })?;
    } else if runner.repeat || runner.attempts.is_some() {
        return invalid("cron", "repeat and attempts need a schedule: give cron and zone, or omit them");
    }
    if runner.at_most_once && runner.attempts.is_some_and(|it| it > 1) {
        return invalid("attempts", "attempts excludes at_most_once: omit one of them");
    }
    Ok(job)
}

/// Returns the job to start.
pub(in crate::service) fn start(call: &StartRun) -> Result<Key, Problem> {
    super::deadline(call.deadline_ms)?;
    if call.runner.cron.is_some() && (call.again || call.remember_ms.is_some()) {
        return invalid("cron", "again and remember_ms are for a job without a schedule: omit them, or cron");
    }
    let limit = RELEASE_COOLDOWN_MAX.as_millis();
    if let Some(millis) = call.remember_ms.filter(|it| !(REMEMBER_MIN_MS..=limit).contains(it)) {
        let message = format!(
            "the option remember is {}. The job was not started; use 1s to {}",
            Span(millis),
            Span(limit)
        );
        return invalid("remember_ms", message);
    }
    runner(&call.runner)
}

pub(in crate::service) fn occurrence(key: &str) -> Result<Name, Problem> {
    super::name_in("key", key)
}

pub(in crate::service) fn marker(job: &Key, key: &str) -> Result<Key, Problem> {
    let name =
        super::name_in("key", &[job.name.as_str(), MARKER_INFIX, key].concat()).map_err(|problem| {
            Problem { message: format!("the marker of this {}", problem.message), ..problem }
        })?;
    Ok(Key { namespace: job.namespace.clone(), name })
}

/// The command of a finish, without its time.
pub(in crate::service) fn finish(call: &FinishRun) -> Result<lease::FinishRun, Problem> {
    let mut outcomes = AttemptOutcome::KNOWN.iter().filter(|it| **it != AttemptOutcome::WaitTimedOut);
    let Some(&outcome) = outcomes.find(|it| it.as_str() == call.outcome) else {
        let outcome = Quoted(&call.outcome);
        return invalid(
            "outcome",
            format!("outcome {outcome} is unknown: give succeeded, failed, terminated or timed_out"),
        );
    };
    let is_done = outcome == AttemptOutcome::Succeeded || call.count_as_done;
    let cooldown = super::millis("remember_ms", Some(call.remember_ms), RELEASE_COOLDOWN_MAX)?;
    Ok(lease::FinishRun {
        key: super::key(&call.namespace, &call.name)?,
        occurrence: occurrence(&call.key)?,
        token: super::token(call.token)?,
        end: AttemptEnd { outcome, ran_ms: wall_time("ran_ms", call.ran_ms)?, exit_code: call.exit_code },
        at_ms: 0,
        reason: call.reason.as_deref().map(shortened).transpose()?,
        is_overrun: call.overran,
        cooldown: Ttl::from_millis(cooldown.filter(|_| is_done).unwrap_or(0)),
    })
}

/// The latest time and the longest duration in a report. JavaScript's dates end there.
pub(crate) const REPORT_MS_MAX: u64 = 8_640_000_000_000_000;

/// Validates the fields of a report that describe the attempt.
pub(in crate::service) fn report(report: &api::wire::Report) -> Result<Report, Problem> {
    let invalid = |field, message: String| Err(Problem::new(Code::BadRequest, message).in_field(field));
    wall_time("started_at_ms", report.started_at_ms)?;
    wall_time("ran_ms", report.ran_ms.unwrap_or(0))?;
    let end = match (&report.outcome, report.ran_ms) {
        (None, None) if report.exit_code.is_none() => None,
        (None, _) => {
            return invalid(
                "outcome",
                "ran_ms and exit_code describe an end: give its outcome too".to_owned(),
            );
        }
        (Some(_), None) => return invalid("ran_ms", "the report of an end needs ran_ms: give it".to_owned()),
        (Some(text), Some(ran_ms)) => {
            let Some(&outcome) = AttemptOutcome::KNOWN.iter().find(|it| it.as_str() == text) else {
                let message = format!(
                    "outcome {} is unknown: give succeeded, failed, terminated, timed_out or wait_timed_out",
                    Quoted(text)
                );
                return invalid("outcome", message);
            };
            Some(AttemptEnd { outcome, ran_ms, exit_code: report.exit_code })
        }
    };
    let occurrence = super::name_in("occurrence", &report.occurrence)?;
    let schedule = match (&report.cron, &report.zone) {
        (None, None) => None,
        (Some(cron), Some(zone)) => Some(Box::new(Schedule::parse_any(cron, zone)?.text().clone())),
        _ => return invalid("zone", "a schedule has both cron and zone: give the other too".to_owned()),
    };
    Ok(Report { occurrence, schedule, started_at_ms: report.started_at_ms, end })
}

pub(in crate::service) fn wall_time(field: &str, millis: u64) -> Result<u64, Problem> {
    if millis > REPORT_MS_MAX {
        let message = format!("{field} {millis} is out of bounds: give 0 to {REPORT_MS_MAX} milliseconds");
        return Err(Problem::new(Code::BadRequest, message).in_field(field));
    }
    Ok(millis)
}

pub(in crate::service) fn attempts(limit: Option<u32>) -> Result<Option<u32>, Problem> {
    if limit == Some(0) {
        let message = "attempts 0 is out of bounds: give at least 1, or pause the job";
        return Err(Problem::new(Code::BadRequest, message).in_field("attempts"));
    }
    Ok(limit)
}

/// Escapes and cuts any text so that it can be stored. An odd message must not cost its report.
pub(in crate::service) fn shortened(text: &str) -> Result<Reason, Problem> {
    let text = console::strip_ansi_codes(&text[..text.floor_char_boundary(4 * WHY_BYTES_MAX)]);
    let escaped = EscapedText(&text[..text.floor_char_boundary(WHY_BYTES_MAX)]).to_string();
    super::reason(&escaped[..escaped.floor_char_boundary(WHY_BYTES_MAX)])
}
