//! The time limit of the wait for the command's descendants.

use std::time::Duration;

use input::duration::GoDuration;
use tenure_client::Instant;

use crate::output::say;

/// After this time, the wait is explained on stderr.
const NOTICE_AFTER: Duration = Duration::from_secs(1);

pub(crate) struct DrainTimer {
    timeout: Duration,
    /// When the command exited.
    started_at: Instant,
    is_explained: bool,
}

impl DrainTimer {
    pub(crate) fn new(timeout: Duration, now: Instant) -> DrainTimer {
        DrainTimer { timeout, started_at: now, is_explained: false }
    }

    /// Explains a long wait once. After the timeout, returns why the descendants must stop.
    pub(crate) fn poll(&mut self, now: Instant) -> Result<(), String> {
        let waited = self.started_at.until(now);
        let timeout = GoDuration::from(self.timeout);
        if waited >= self.timeout {
            return Err(format!(
                "they outlasted --wait-for-children {timeout}; raise that, or use 0 if they do not matter"
            ));
        }
        if waited >= NOTICE_AFTER && !self.is_explained {
            self.is_explained = true;
            say(format!("the command has exited; waiting up to {timeout} for its descendants"));
        }
        Ok(())
    }
}
