//! Formats the reports of jobs.
//!
//! A report has the wall clock of its runner, and "now" is that of a member. A time that is
//! therefore slightly in the future has the age zero.

use api::calls::{DroppedRequest, JobRecordView};
use api::wire::{JobAttempt, JobView, ScheduleView};
use command::exit::{escaped, quoted};
use command::output::{Format, ago, cell, format_millis, format_seconds, utc};

pub(super) const JOB_TITLES: [&str; 10] = [
    "NAME",
    "OCCURRENCE",
    "STATE",
    "HOLDER",
    "STARTED",
    "RAN FOR",
    "LAST SUCCESS",
    "SCHEDULE",
    "NEXT RUN",
    "OVERDUE",
];
/// Scripts rely on this number of columns in a pipe.
pub(super) const NARROW_COLUMNS: usize = 7;
pub(super) const ATTEMPT_TITLES: [&str; 8] =
    ["OCCURRENCE", "STATE", "HOLDER", "STARTED", "RAN FOR", "EXIT CODE", "TOKEN", "REASON"];

/// Formats the rows of one response.
pub(super) struct View {
    pub(super) format: Format,
    /// The member's wall clock, in Unix milliseconds.
    pub(super) now_ms: u64,
}

impl View {
    /// The cells of [`JOB_TITLES`].
    pub(super) fn job(&self, job: &JobView) -> Vec<String> {
        let time = |at_ms| if self.format == Format::Table { ago(at_ms, self.now_ms) } else { utc(at_ms) };
        let last = job.attempts.iter().find(|it| it.state == "running").or(job.attempts.first());
        vec![
            job.name.clone(),
            cell(last.map(|it| &it.occurrence)),
            cell(last.map(|it| &it.state)),
            cell(last.map(|it| &it.holder)),
            cell(last.map(|it| time(it.started_at_ms))),
            cell(last.and_then(|it| self.ran_for(it))),
            cell(job.last_success.as_ref().map(|it| time(ended_at_ms(it)))),
            cell(job.schedule.as_ref().map(|it| format!("{} {}", it.cron, it.zone))),
            cell(job.schedule.as_ref().and_then(|it| it.next_at_ms).map(utc)),
            cell(job.schedule.as_ref().map(|it| it.overdue)),
        ]
    }

    /// The cells of [`ATTEMPT_TITLES`].
    pub(super) fn attempt(&self, attempt: &JobAttempt, record: &JobRecordView) -> Vec<String> {
        vec![
            attempt.occurrence.clone(),
            attempt.state.clone(),
            attempt.holder.clone(),
            utc(attempt.started_at_ms),
            cell(self.ran_for(attempt)),
            cell(attempt.exit_code),
            attempt.token.to_string(),
            cell(record.reasons.get(&attempt.token.to_string())),
        ]
    }

    /// The duration of an attempt, or the time so far if it is running.
    fn ran_for(&self, attempt: &JobAttempt) -> Option<String> {
        let so_far = (attempt.state == "running").then(|| self.now_ms.saturating_sub(attempt.started_at_ms));
        let millis = attempt.ran_ms.or(so_far)?;
        Some(if millis < 1_000 { format_millis(millis) } else { format_seconds(millis) })
    }
}

/// Describes the schedule of one job.
pub(super) fn summary(ScheduleView { cron, zone, next_at_ms, missed, overdue }: &ScheduleView) -> String {
    let label = if *overdue > 0 { "overdue; missed" } else { "missed earlier" };
    let missed = if missed.is_empty() { String::new() } else { format!("\n{label}: {}", missed.join(", ")) };
    format!(
        "schedule: {cron} in {zone}; next run: {}{missed}",
        next_at_ms.map_or_else(|| "on request".to_owned(), utc)
    )
}

/// What the columns do not tell of a job.
pub(super) fn notes(record: &JobRecordView) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some((by, at_ms)) = record.paused_by.as_ref().zip(record.paused_at_ms) {
        notes.push(format!("is paused: by {} at {}. --resume ends that", quoted(by), utc(at_ms)));
    }
    if let Some(request) = &record.request {
        notes.push(format!(
            "waits for a scheduler to run {}, until {}",
            request.key,
            utc(request.expires_at_ms)
        ));
    }
    if let Some(until_ms) = record.delayed_until_ms {
        notes.push(format!("keeps being interrupted, so its next attempt is not before {}", utc(until_ms)));
    }
    match record.attention.as_deref() {
        Some("over_time") => notes.push("has passed its time limit".to_owned()),
        Some("out_of_attempts") => {
            let cause = record.cause.as_ref().map(|it| format!(": {}", escaped(it))).unwrap_or_default();
            notes.push(format!(
                "is out of attempts{cause}. Repeat it with --run KEY, or if cron starts it, with --once-for KEY"
            ));
        }
        _ => {}
    }
    notes.iter().map(|note| format!("job {} {note}", quoted(&record.job.name))).collect()
}

/// Describes a request that no scheduler has started.
pub(super) fn dropped(request: &DroppedRequest) -> String {
    let fate = if request.state == "withdrawn" { "a pause withdrew it" } else { "it expired" };
    format!(
        "{} requested {} at {}, but {fate} before a run began",
        quoted(&request.by),
        request.key,
        utc(request.at_ms)
    )
}

/// When an attempt ended, in Unix milliseconds.
pub(super) fn ended_at_ms(attempt: &JobAttempt) -> u64 {
    attempt.started_at_ms.saturating_add(attempt.ran_ms.unwrap_or_default())
}
