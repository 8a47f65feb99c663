//! Computes when the command gets SIGTERM and SIGKILL. Pure: time is an argument.
//!
//! ```text
//!   sent_at                                   term_at    kill_at    safe_until
//!      ├──────────────── hold ───────────────────┼──────────┼──────────┤
//!      │  each extend moves all of this right    │ SIGTERM  │ SIGKILL  │ tree is gone
//! ```

use std::time::Duration;

use tenure_client::Instant;

/// The minimum time from SIGKILL to `safe_until`. A loaded machine may need this long to kill
/// processes.
const KILL_MARGIN_MIN: Duration = Duration::from_millis(100);

/// The minimum ttl of `tenure run`. The SIGKILL margin would take up too much of a shorter one.
pub(crate) const TTL_MIN: Duration = Duration::from_secs(1);

/// The holder may act until `safe_until`. `hold` is the *hold time*: how long the holder may act
/// after it has sent a successful extend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Belief {
    pub(crate) safe_until: Instant,
    pub(crate) hold: Duration,
}

impl Belief {
    /// When to stop waiting for an extend and send SIGTERM.
    pub(crate) fn term_at(self) -> Instant {
        before(self.safe_until, (self.hold / 5).max(self.kill_margin()))
    }

    /// The last moment to kill the tree, such that it is gone before `safe_until`.
    pub(crate) fn kill_at(self) -> Instant {
        before(self.safe_until, self.kill_margin())
    }

    /// When to send SIGKILL after a SIGTERM at `now`. The command gets `kill_at - term_at` to exit,
    /// but is killed no later than `kill_at`.
    pub(crate) fn kill_after_term(self, now: Instant) -> Instant {
        let grace = self.term_at().until(self.kill_at());
        now.after(grace).min(self.kill_at())
    }

    /// When `tenure` takes over from an unresponsive guardian: shortly after `kill_at`.
    pub(crate) fn takeover_at(self) -> Instant {
        before(self.safe_until, self.kill_margin() * 3 / 4)
    }

    fn kill_margin(self) -> Duration {
        (self.hold / 20).max(KILL_MARGIN_MIN)
    }
}

fn before(instant: Instant, length: Duration) -> Instant {
    let nanos = u64::try_from(length.as_nanos()).unwrap_or(u64::MAX);
    Instant::from_nanos(instant.as_nanos().saturating_sub(nanos))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn belief(until_ms: u64, hold_ms: u64) -> Belief {
        Belief { safe_until: Instant::from_millis(until_ms), hold: Duration::from_millis(hold_ms) }
    }

    #[test]
    fn sigterm_is_a_fifth_and_sigkill_a_twentieth_before_the_end() {
        let belief = belief(20_000, 10_000);
        assert_eq!(belief.term_at(), Instant::from_millis(18_000));
        assert_eq!(belief.kill_at(), Instant::from_millis(19_500));
        assert!(belief.kill_at() < belief.takeover_at() && belief.takeover_at() < belief.safe_until);
    }

    #[test]
    fn minimum_ttl_leaves_time_for_both_signals() {
        let belief = belief(980, 980);
        assert_eq!(belief.term_at(), Instant::from_millis(784));
        assert_eq!(belief.kill_at(), Instant::from_millis(880));
        // The second extend has been sent by then.
        assert!(belief.term_at() > Instant::from_millis(2 * 980 / 3));
    }

    #[test]
    fn late_sigterm_does_not_postpone_sigkill() {
        let belief = belief(20_000, 10_000);
        let at = |ms| belief.kill_after_term(Instant::from_millis(ms));
        assert_eq!(at(1_000), Instant::from_millis(2_500));
        assert_eq!(at(19_000), Instant::from_millis(19_500));
        assert_eq!(at(30_000), Instant::from_millis(19_500), "at once");
    }
}
