//! Decides when a health check runs, and when it has timed out. Pure: time is an argument.

use std::time::Duration;

use tenure_client::Instant;

/// The schedule of health checks.
pub(crate) struct HealthSchedule {
    script: Option<String>,
    every: Duration,
    next: Instant,
    started_at: Option<Instant>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HealthAction {
    Nothing,
    Run(String),
    TimedOut,
}

impl HealthSchedule {
    pub(crate) fn new(script: Option<String>, every: Duration, now: Instant) -> HealthSchedule {
        HealthSchedule { script, every, next: now.after(every), started_at: None }
    }

    /// Records that the running check has succeeded.
    pub(crate) fn on_success(&mut self) {
        self.started_at = None;
    }

    pub(crate) fn due(&mut self, now: Instant) -> HealthAction {
        match (&self.script, self.started_at) {
            (Some(script), None) if now >= self.next => {
                (self.started_at, self.next) = (Some(now), now.after(self.every));
                HealthAction::Run(script.clone())
            }
            (_, Some(started_at)) if now >= started_at.after(self.every) => HealthAction::TimedOut,
            _ => HealthAction::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn health_check_runs_and_times_out_once_per_period() {
        let at = Instant::from_millis;
        let every = Duration::from_millis(100);
        let mut health =
            HealthSchedule { script: Some("true".into()), every, next: at(100), started_at: None };
        assert_eq!(health.due(at(99)), HealthAction::Nothing);
        assert_eq!(health.due(at(100)), HealthAction::Run("true".into()));
        assert_eq!(health.due(at(150)), HealthAction::Nothing);
        health.on_success();
        assert_eq!(health.due(at(199)), HealthAction::Nothing);
        assert_eq!(health.due(at(201)), HealthAction::Run("true".into()));
        assert_eq!(health.due(at(301)), HealthAction::TimedOut);
    }
}
