//! Limits and paces the attempts of an occurrence, for all its runners together.

use api::calls::GetPlan;
use api::wire::Span;
use lease::Quoted;

use crate::backoff::Backoff;
use crate::ending::Ending;
use crate::planted::Bug;
use crate::progress::Progress;
use crate::seconds;
use crate::state::Ledger;

const RETRY_AFTER_DEFAULT_MS: u64 = 10_000;
/// After a delay, processes older than the last start wait this much longer, because a deployment
/// may be about to stop them.
const HEAD_START_MS: u64 = 5_000;

impl Progress<'_> {
    /// The earliest time of a runner's attempt at the occurrence of `at`, or why it gets none. The
    /// time is 0 if there is no delay.
    pub(crate) fn next_start(&self, runner: &GetPlan, at: u64) -> Result<u64, String> {
        // Without a limit, each process tries a scheduled time, but only one tries a request.
        let limit = runner.attempts.or(self.is_requested.then_some(1));
        // A job that exits its process has a new one each time, under a supervisor.
        let is_restart = runner.repeat && runner.started_ms > at && !Bug::RestartsNotPaced.is_planted();
        let delay_ms = self.delay_ms(limit, is_restart)?;
        let Some(last) = self.last else { return Ok(0) };
        let mut ready = 0;
        if delay_ms > 0 {
            let is_old =
                runner.started_ms <= last.attempt.report.started_at_ms && !Bug::NoHeadStart.is_planted();
            ready = last.period.start_ms.saturating_add(delay_ms + if is_old { HEAD_START_MS } else { 0 });
        }
        if runner.attempts.is_some() && matches!(last.ending, Ending::Failure | Ending::Overrun) {
            let first = runner.retry_after_ms.unwrap_or(RETRY_AFTER_DEFAULT_MS);
            let pause = first.saturating_mul(2u64.saturating_pow(self.failures.saturating_sub(1)));
            ready = ready.max(last.period.end_ms.saturating_add(pause));
        }
        Ok(ready)
    }

    /// The least time between two starts, or why the occurrence is given up.
    pub(crate) fn delay_ms(&self, limit: Option<u32>, is_restart: bool) -> Result<u64, String> {
        let failures = self.failures;
        if let Some(limit) = limit.filter(|limit| failures >= *limit && !Bug::LimitIgnored.is_planted()) {
            return Err(format!("{failures} of its attempts failed, and the limit is {limit}"));
        }
        let delay_ms = self
            .backoff
            .delay_ms()
            .ok_or("too many of its attempts were interrupted, as by six crashes or two overruns")?;
        let restart_backoff =
            if is_restart && limit.is_none() { self.restart_backoff } else { Backoff::default() };
        let restart_delay_ms = restart_backoff
            .delay_ms()
            .ok_or("too many new processes have failed it, as when a job exits its process")?;
        Ok(delay_ms.max(restart_delay_ms))
    }
}

impl Ledger<'_> {
    /// Why a pause excludes a scheduled time.
    pub(crate) fn pause(&self, at: u64) -> Option<String> {
        match self.record.paused() {
            _ if Bug::PauseIgnored.is_planted() => None,
            Some(pause) => Some(format!("{} has paused it", Quoted(pause.by.as_str()))),
            None => self.was_paused(at).then(|| "it was paused at that time".to_owned()),
        }
    }
}

pub(crate) fn too_late(late: u64, catch_up: u64) -> String {
    format!("that was {} ago, and the limit for catching up is {}", seconds(late), Span(catch_up))
}
