//! The check of `tenure jobs --max-age`.

use std::time::Duration;

use api::wire::JobView;
use input::duration::GoDuration;

use super::view::ended_at_ms;
use crate::exit::quoted;
use crate::times::{ago, utc};

/// Checks that the job's last success has ended within `max_age` of `now_ms`.
///
/// # Errors
/// The finding, as the rest of a sentence whose subject is the job.
pub(super) fn has_recent_success(job: &JobView, now_ms: u64, max_age: Duration) -> Result<(), String> {
    let limit = GoDuration::from(max_age);
    let finding = match job.last_success.as_ref().map(ended_at_ms) {
        Some(end) if Duration::from_millis(end.abs_diff(now_ms)) <= max_age => return Ok(()),
        // Such a report would otherwise pass the check long after the job has stopped.
        Some(end) if end > now_ms => {
            return Err(format!(
                "reports a success at {}, more than {limit} in the future; correct the clock of its \
                 machine, or of the member",
                utc(end)
            ));
        }
        Some(end) => format!("last succeeded {}, which exceeds --max-age {limit}", ago(end, now_ms)),
        None => "has never succeeded".to_owned(),
    };
    let last = job.attempts.first().map(|last| {
        let (occurrence, holder) = (quoted(&last.occurrence), quoted(&last.holder));
        let started = ago(last.started_at_ms, now_ms);
        format!("; last attempt: {} ({occurrence}, started {started} by {holder})", last.state)
    });
    Err(finding + &last.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use api::wire::JobAttempt;

    use super::*;

    #[test]
    fn age_counts_from_the_end_in_both_directions() {
        let success = JobAttempt { started_at_ms: 10_000, ran_ms: Some(5_000), ..JobAttempt::default() };
        let job = JobView { last_success: Some(success), ..JobView::default() };
        let passes = |now_ms| has_recent_success(&job, now_ms, Duration::from_secs(2)).is_ok();
        assert_eq!([12_999, 13_000, 17_000, 17_001].map(passes), [false, true, true, false]);
    }
}
