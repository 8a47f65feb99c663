//! *Belief*: the client's conclusion that it may act as the holder of a grant, and until when.
//!
//! | event | belief afterwards |
//! |---|---|
//! | confirmed grant or extend | held until `sent_at + hold_ms`; never shortened |
//! | unconfirmed grant | not held until an extend succeeds |
//! | `safe_until` passes | not held until an extend or claim returns the same grant |
//! | release or transfer is requested, or the cluster reports the end | ended permanently |
//!
//! Invariant: the grant is not held at `now >= safe_until`, whether or not the cluster is
//! reachable.

use std::time::Duration;

use api::rules::{Ttl, surely_within};
use api::wire;

use crate::Instant;

/// One grant, as its holder's session sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Belief {
    token: u64,
    ttl: Duration,
    safe_until: Option<Instant>,
    extend_at: Instant,
}

impl Belief {
    /// Starts a belief from a response. The attempt was sent at `sent_at`, and the response arrived
    /// at `now`.
    pub(crate) fn begin(sent_at: Instant, now: Instant, grant: &wire::Grant) -> Belief {
        let mut belief =
            Belief { token: grant.token, ttl: Duration::ZERO, safe_until: None, extend_at: Instant::ZERO };
        belief.extended(sent_at, now, grant);
        belief
    }

    /// Records a successful claim or extend of this grant.
    pub(crate) fn extended(&mut self, mut sent_at: Instant, now: Instant, grant: &wire::Grant) {
        debug_assert_eq!(grant.token, self.token, "an extend keeps its token");
        self.ttl = Duration::from_millis(grant.ttl_ms);
        api::rules::planted!(DeadlineFromReceipt => sent_at = now);
        self.safe_until = self.safe_until.max(safe_until(sent_at, grant));
        self.extend_at = match grant.confirmed {
            // Count from the send time, as `safe_until` does. After a slow response, counting from
            // its arrival would leave little time to extend.
            true => self.extend_at.max(sent_at.after(extend_after(grant))).max(now),
            false => now,
        };
    }

    /// The grant's token.
    pub(crate) fn token(&self) -> u64 {
        self.token
    }

    /// How long the grant lasts from its last claim or extend.
    pub(crate) fn ttl(&self) -> Duration {
        self.ttl
    }

    /// Whether the caller may act as the holder at `now`.
    pub(crate) fn is_held(&self, now: Instant) -> bool {
        self.safe_until.is_some_and(|end| now < end)
    }

    /// When the belief ends. `None` while the grant is unconfirmed.
    pub(crate) fn safe_until(&self) -> Option<Instant> {
        self.safe_until
    }

    /// Delays the next extend until at least `to`.
    pub(crate) fn put_off(&mut self, to: Instant) {
        self.extend_at = self.extend_at.max(to);
    }

    /// When to extend next.
    pub(crate) fn extend_at(&self) -> Instant {
        self.extend_at
    }
}

/// Until when a response lets the caller act as the holder. `None` if the grant is unconfirmed.
pub(crate) fn safe_until(sent_at: Instant, grant: &wire::Grant) -> Option<Instant> {
    // Count from the send time, because the cluster may have granted the lease as soon as the
    // request arrived. Cap `hold_ms`, so that a server bug cannot make the belief last longer than
    // the ttl and the clock rates allow.
    let hold_ms_max = surely_within(Ttl::from_millis(grant.ttl_ms)).as_millis();
    let hold_ms = grant.hold_ms.min(hold_ms_max);
    grant.confirmed.then(|| sent_at.after(Duration::from_millis(hold_ms)))
}

fn extend_after(grant: &wire::Grant) -> Duration {
    // Use a third of the ttl if the server suggests no extend time, or a time too late for a retry.
    let third = grant.ttl_ms / 3;
    let said = grant.extend_after_ms;
    Duration::from_millis(if said == 0 || said > grant.hold_ms / 3 * 2 { third } else { said })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(ttl_ms: u64, hold_ms: u64, extend_after_ms: u64, confirmed: bool) -> wire::Grant {
        let (namespace, name) = ("default".to_owned(), "a".to_owned());
        wire::Grant { namespace, name, token: 7, ttl_ms, hold_ms, extend_after_ms, confirmed, slot: None }
    }

    const T: fn(u64) -> Instant = Instant::from_millis;

    #[test]
    fn belief_counts_from_the_send_time() {
        let belief = Belief::begin(T(100), T(900), &grant(10_000, 9_000, 3_000, true));
        assert_eq!(belief.safe_until(), Some(T(9_100)));
        assert!(belief.is_held(Instant::from_nanos(9_099_999_999)));
        assert!(!belief.is_held(T(9_100)));
        assert_eq!(belief.extend_at(), T(3_100));
    }

    #[test]
    fn hold_is_capped_by_ttl_and_clock_rates() {
        let belief = Belief::begin(T(0), T(0), &grant(10_000, 10_000, 3_000, true));
        assert_eq!(belief.safe_until(), Some(T(9_801)));
    }

    #[test]
    fn an_unconfirmed_grant_is_believed_only_after_its_extend() {
        let mut belief = Belief::begin(T(0), T(5), &grant(10_000, 9_000, 3_000, false));
        assert!(!belief.is_held(T(5)));
        assert_eq!(belief.extend_at(), T(5));
        belief.extended(T(6), T(8), &grant(10_000, 9_000, 3_000, true));
        assert!(belief.is_held(T(9_005)));
    }

    #[test]
    fn reordered_response_never_shortens_belief() {
        let mut belief = Belief::begin(T(0), T(1), &grant(10_000, 9_000, 3_000, true));
        belief.extended(T(5_000), T(5_001), &grant(10_000, 9_000, 3_000, true));
        belief.extended(T(2_000), T(5_002), &grant(10_000, 9_000, 3_000, true));
        assert_eq!(belief.safe_until(), Some(T(14_000)));
    }

    #[test]
    fn extend_time_defaults_to_a_third_of_the_ttl() {
        for said in [0, 9_000] {
            assert_eq!(Belief::begin(T(0), T(0), &grant(9_000, 8_000, said, true)).extend_at(), T(3_000));
        }
    }
}
