//! Validates the report of a job's attempt.

use api::wire::{Code, Problem};
use lease::{AttemptEnd, AttemptOutcome, Quoted, Report};

use crate::schedule::Schedule;

/// The latest time and the longest duration in a report. JavaScript's dates end there.
pub(crate) const REPORT_MS_MAX: u64 = 8_640_000_000_000_000;

/// Validates the fields of a report that describe the attempt.
pub(in crate::service) fn report(report: &api::wire::Report) -> Result<Report, Problem> {
    let invalid = |field, message: String| Err(Problem::new(Code::BadRequest, message).in_field(field));
    for (field, millis) in [("started_at_ms", report.started_at_ms), ("ran_ms", report.ran_ms.unwrap_or(0))] {
        if millis > REPORT_MS_MAX {
            return invalid(
                field,
                format!("{field} {millis} is out of bounds: give 0 to {REPORT_MS_MAX} milliseconds"),
            );
        }
    }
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
        (Some(cron), Some(zone)) => Some(Box::new(Schedule::parse(cron, zone)?.text().clone())),
        _ => return invalid("zone", "a schedule has both cron and zone: give the other too".to_owned()),
    };
    Ok(Report { occurrence, schedule, started_at_ms: report.started_at_ms, end })
}
