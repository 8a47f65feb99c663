//! Compares a job's reports with its schedule.

use api::wire::ScheduleView;
use lease::{Attempt, JOB_ATTEMPTS_MAX, Job, ScheduleText, Token};

use super::{DAY_MS, SKEW_MAX_MS, Schedule, grace_ms};

/// How many past occurrences are examined.
const OCCURRENCES_MAX: usize = 64;
/// The search also ends at the first occurrence that is older than this.
const AGE_MS_MAX: u64 = 366 * DAY_MS;

/// The kept attempts, newest first.
fn kept(job: &Job) -> impl Iterator<Item = &Attempt> {
    let oldest = job.recent().last().map(|it| it.token);
    job.recent().iter().chain(job.last_success().filter(|it| Some(it.token) < oldest))
}

/// The attempts of a scheduler: those with a schedule, or with a key of `--once-each`.
pub(super) fn regular(job: &Job) -> impl Iterator<Item = &Attempt> {
    let is_of_unit = |key: &str| matches!(key.as_bytes(), [b'2', _, _, _, b'-', rest @ ..] if rest.len() <= 5 || key.ends_with('Z'));
    kept(job).filter(move |it| it.report.schedule.is_some() || is_of_unit(it.report.occurrence.as_str()))
}

/// The schedule in the job's last report.
pub(super) fn reported(job: &Job) -> Option<&ScheduleText> {
    regular(job).next()?.report.schedule.as_deref()
}

pub(super) fn has_succeeded(job: &Job, key: &str) -> bool {
    kept(job).any(|it| it.has_succeeded() && it.report.occurrence.as_str() == key)
}

/// `None` for a job without a schedule. `live` is the token of the current grant of its lease. With
/// `only_overdue`, the search ends at the last success.
pub(crate) fn view(job: &Job, live: Option<Token>, now_ms: u64, only_overdue: bool) -> Option<ScheduleView> {
    let text = reported(job)?;
    let schedule = Schedule::parse(text.cron.as_str(), text.zone.as_str()).ok()?;
    let oldest = &regular(job).take_while(|it| it.report.schedule.as_deref() == Some(text)).last()?.report;
    let running = job.recent().iter().find(|it| it.report.end.is_none() && Some(it.token) == live);
    let next_at_ms = schedule.after(now_ms).next()?.scheduled_at_ms;
    let mut view = ScheduleView {
        cron: text.cron.to_string(),
        zone: text.zone.to_string(),
        next_at_ms,
        ..ScheduleView::default()
    };
    // Many replicas that fail can fill the history in less than the grace.
    let always_fails = job.recent().iter().filter(|it| !it.has_succeeded()).count() == JOB_ATTEMPTS_MAX;
    let mut following = next_at_ms;
    let mut has_recovered = false;
    for occurrence in schedule.until(now_ms).take(OCCURRENCES_MAX) {
        let at = occurrence.scheduled_at_ms;
        // Nothing is known of the time before the oldest report.
        if at < oldest.started_at_ms + SKEW_MAX_MS && occurrence.key.as_str() < oldest.occurrence.as_str() {
            break;
        }
        if has_succeeded(job, &occurrence.key) {
            if only_overdue {
                break;
            }
            has_recovered = true;
        } else if (always_fails || now_ms > at + grace_ms(following - at))
            && running.is_none_or(|it| it.report.occurrence.as_str() != occurrence.key)
        {
            view.missed.push(occurrence.key);
            view.overdue += u64::from(!has_recovered);
        }
        if now_ms - at > AGE_MS_MAX {
            break;
        }
        following = at;
    }
    Some(view)
}
