//! Compares a job's reports with its schedule.

use api::wire::ScheduleView;
use lease::{Attempt, Job, ScheduleText, Token};

use super::{SKEW_MAX_MS, Schedule, grace_ms};

/// How many past occurrences are examined.
const OCCURRENCES_MAX: usize = 64;

/// The attempts without those that repeat a scheduled occurrence by hand, with `--once-for`.
fn regular(job: &Job) -> impl Iterator<Item = &Attempt> {
    let is_scheduled_key =
        |key: &str| matches!(key.trim_end_matches("_2").as_bytes(), [.., b'T', _, _, b':', _, _]);
    job.recent()
        .iter()
        .filter(move |it| it.report.schedule.is_some() || !is_scheduled_key(it.report.occurrence.as_str()))
}

/// The schedule in the job's last report.
pub(super) fn reported(job: &Job) -> Option<&ScheduleText> {
    regular(job).next()?.report.schedule.as_deref()
}

pub(super) fn has_succeeded(job: &Job, key: &str) -> bool {
    job.recent().iter().any(|it| it.has_succeeded() && it.report.occurrence.as_str() == key)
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
        } else if now_ms > at + grace_ms(following - at)
            && running.is_none_or(|it| it.report.occurrence.as_str() != occurrence.key)
        {
            view.missed.push(occurrence.key);
            view.overdue += u64::from(!has_recovered);
        }
        following = at;
    }
    Some(view)
}
