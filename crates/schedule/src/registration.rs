//! Decides which schedule a job has, and since when. Times before that are neither caught up nor missed.

use api::calls::GetPlan;
use api::wire::Occurrence;
use lease::job_records::Registration;

use crate::planted::Bug;
use crate::state::Ledger;
use crate::{MINUTE_MS, Schedule};

pub(crate) const UNREGISTERED: &str = "it has not run with this schedule before";

/// A schedule has lost its runners if one of its times is this old, and has no attempt. That is
/// before the job would be overdue.
const ABANDONED_AFTER_MS: u64 = 3 * MINUTE_MS;

impl Ledger<'_> {
    /// Whether a runner should register its schedule. If two disagree, the newer one wins, so that
    /// a deployment can change the schedule. The older one returns once the newer one has gone.
    pub(crate) fn needs_registration(&self, schedule: &Schedule, runner: &GetPlan) -> bool {
        let is_outdated = |it: &Registration| {
            it.schedule != *schedule.text()
                && (it.registered_at_ms < Some(runner.started_ms) || self.is_abandoned(it))
        };
        !self.state.lacks_room && self.record.registration.as_ref().is_none_or(is_outdated)
    }

    fn is_abandoned(&self, registration: &Registration) -> bool {
        let since_ms = registration.since_ms.max(registration.registered_at_ms.unwrap_or(0));
        let latest = Schedule::of(&registration.schedule)
            .ok()
            .and_then(|it| it.until(self.clock_ms.saturating_sub(ABANDONED_AFTER_MS)).next());
        latest.is_some_and(|Occurrence { key, scheduled_at_ms: at }| {
            since_ms <= at && self.record.summary(&key).is_none() && !self.was_paused(at)
        }) && !Bug::NoSecondRegistration.is_planted()
    }

    pub(crate) fn has_schedule(&self, schedule: &Schedule) -> bool {
        self.record.registration.as_ref().is_some_and(|it| schedule.is_same_as(&it.schedule, self.clock_ms))
    }

    /// Whether the job already had this schedule at the occurrence's time, or has tried it since.
    pub(crate) fn is_registered(&self, schedule: &Schedule, occurrence: &Occurrence) -> bool {
        let at = occurrence.scheduled_at_ms;
        let is_covered = self.record.registration.as_ref().is_some_and(|it| it.since_ms <= at)
            || self.record.summary(&occurrence.key).is_some();
        (is_covered && self.has_schedule(schedule)) || self.follows_run(schedule, at)
    }

    /// Whether the time before `at` ran under this schedule. A canary may have replaced its
    /// registration since.
    pub(crate) fn follows_run(&self, schedule: &Schedule, at: u64) -> bool {
        let previous = schedule.until(at.saturating_sub(1)).next();
        let summary = previous.and_then(|it| self.record.summary(&it.key));
        // A later backfill of that time proves nothing.
        summary
            .map(|it| &it.last.report)
            .is_some_and(|it| it.schedule.as_deref() == Some(schedule.text()) && it.started_at_ms < at)
            && !Bug::PreviousTimeIgnored.is_planted()
    }

    /// Whether an attempt under another schedule has started since a time.
    pub(crate) fn ran_otherwise_since(&self, schedule: &Schedule, time: u64) -> bool {
        let mut reports = self.record.occurrences.iter().map(|it| &it.last.report);
        reports.any(|it| {
            it.started_at_ms >= time && it.schedule.as_deref().is_some_and(|it| it != schedule.text())
        })
    }
}
