//! The steps before a job starts, under one timeout that also covers outages.

use std::time::Duration;

use api::wire::{self, Code, Problem};

use crate::mailbox::CallMode;
use crate::{Acquire, Error, Guard, Instant, Session, Unavailable, Unknown};

/// The longest timeout of one acquire.
const WAIT_MAX: Duration = Duration::from_millis(api::rules::WAIT_MAX.as_millis());

/// The wait of one call for its job.
pub(crate) struct Wait<'a> {
    session: &'a Session,
    /// When the call began.
    began: Instant,
    /// `None` waits without a limit, and zero tries once.
    timeout: Option<Duration>,
}

impl<'a> Wait<'a> {
    pub(crate) fn begin(session: &'a Session, timeout: Option<Duration>) -> Wait<'a> {
        Wait { session, began: session.now(), timeout }
    }

    fn elapsed(&self) -> Duration {
        self.began.until(self.session.now())
    }

    /// The rest of the timeout, if there is one.
    pub(crate) fn left(&self) -> Option<Duration> {
        self.timeout.map(|timeout| timeout.saturating_sub(self.elapsed()))
    }

    fn mode(&self) -> CallMode {
        if self.timeout == Some(Duration::ZERO) { CallMode::Immediate } else { CallMode::Waiting }
    }

    /// Finds the session's default holder within the timeout.
    pub(crate) async fn default_holder(&self) -> Result<String, Error> {
        self.session.default_holder_within(self.mode(), self.session.wait_deadline(self.left())).await
    }

    /// Reads a lease. An overloaded member rejects reads first, so this retries until the timeout.
    pub(crate) async fn read(&self, namespace: &str, name: &str) -> Result<wire::Lease, Error> {
        let within = self.session.wait_deadline(self.left());
        self.session.get_within(self.mode(), namespace, name, within).await
    }

    /// Acquires a lease within the timeout, or tries once if that has passed. A release with a
    /// cooldown always gives [`Error::Refused`]. The start of a close ends the wait.
    pub(crate) async fn hold(&self, acquire: &Acquire) -> Result<Guard, Error> {
        let closing = &self.session.shared.closing;
        if closing.is_requested() {
            return Err(Error::Unavailable(Unavailable::Closed));
        }
        tokio::select! {
            biased;
            () = closing.requested() => Err(Error::Unknown(Unknown { unanswered: 1, last: None })),
            result = self.acquire(acquire) => result,
        }
    }

    async fn acquire(&self, acquire: &Acquire) -> Result<Guard, Error> {
        loop {
            let (left, started) = (self.left(), self.session.now());
            let acquire = Acquire { timeout: left.map(|left| left.min(WAIT_MAX)), ..acquire.clone() };
            let result = if left == Some(Duration::ZERO) {
                self.session.try_hold(acquire).await
            } else {
                self.session.hold_queued(acquire).await
            };
            let has_more_time = left.is_some_and(|left| left > WAIT_MAX);
            match result {
                // An attempt was lost in a reconnect. The refusal still proves the release.
                Err(Error::Unknown(Unknown { last: Some(refusal), .. })) if is_done(&refusal) => {
                    return Err(Error::Refused(refusal));
                }
                Err(error) if has_more_time && is_timeout(&error, started.until(self.session.now())) => {}
                result => return result,
            }
        }
    }
}

/// Whether a refusal reports a finished job. A cooldown can also follow an expiry or a restore.
pub(crate) fn is_done(refusal: &Problem) -> bool {
    refusal.code == Code::Cooldown && refusal.end.as_ref().is_some_and(|end| end.why == "released")
}

/// Whether an acquire with the timeout [`WAIT_MAX`] has failed only because that has passed.
fn is_timeout(error: &Error, waited: Duration) -> bool {
    match error {
        Error::Refused(Problem { code, .. }) => *code == Code::StillHeld,
        Error::Unavailable(Unavailable::Closed) => false,
        // A call in an outage ends early if its next retry would be too late.
        Error::Unavailable(_) | Error::Unknown(_) => waited > WAIT_MAX - Duration::from_mins(1),
    }
}
