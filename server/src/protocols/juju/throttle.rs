//! Limits agents' logins with a token bucket, as Juju 2.7 does. Optionally, it also limits and
//! delays concurrent logins, as Juju 2.5 does. Users are exempt.
//!
//! ```text
//!  login ─▶ token bucket ── empty: reject immediately
//!             └─▶ concurrency limit ── reached: pause, then reject
//!                    └─▶ random pause ─▶ authenticate
//! ```
//!
//! Juju 2.5 pauses before it counts a login. Here the pause counts too: authentication takes only
//! microseconds, so the limit would otherwise have no effect.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::config::Throttle;
use crate::rate_limit::{Rate, TokenBucket};

/// The login limiter of one member.
#[derive(Debug)]
pub(super) struct Turnstile(Mutex<State>);

#[derive(Debug)]
struct State {
    set: Throttle,
    bucket: TokenBucket,
    under_way: u32,
}

/// Lets a login proceed after `pause`. The login counts as in progress until this is dropped.
pub(super) struct Passed {
    pub(super) pause: Duration,
    turnstile: Arc<Turnstile>,
}

/// The login must be rejected with `try again` after `pause`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TryAgain {
    pub(super) pause: Duration,
}

impl Turnstile {
    pub(super) fn new(set: Throttle) -> Arc<Turnstile> {
        Arc::new(Turnstile(Mutex::new(State { set, bucket: TokenBucket::FULL, under_way: 0 })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn settings(&self) -> Throttle {
        self.state().set.clone()
    }

    /// The number of logins in progress.
    pub(super) fn under_way(&self) -> u32 {
        self.state().under_way
    }

    /// Changes the limits. The bucket is refilled if its size or rate changes. Logins in progress
    /// still count.
    pub(super) fn set(&self, set: Throttle) {
        let mut state = self.state();
        let bucket = |set: &Throttle| (set.ratelimit_max, set.ratelimit_rate);
        if bucket(&state.set) != bucket(&set) {
            state.bucket = TokenBucket::FULL;
        }
        state.set = set;
    }

    /// Admits or rejects a login. `chance` selects the pause between its minimum and maximum.
    pub(super) fn pass(self: &Arc<Self>, now: Instant, chance: u32) -> Result<Passed, TryAgain> {
        let mut state = self.state();
        if !state.draw(now) {
            return Err(TryAgain { pause: Duration::ZERO });
        }
        let bound = state.set.login_rate_limit;
        if bound > 0 && state.under_way >= bound {
            return Err(TryAgain { pause: state.set.login_retry_pause });
        }
        state.under_way += 1;
        let pause = if bound > 0 { state.set.pause(chance) } else { Duration::ZERO };
        Ok(Passed { pause, turnstile: Arc::clone(self) })
    }
}

impl State {
    fn draw(&mut self, now: Instant) -> bool {
        let rate = Rate { interval: self.set.ratelimit_rate, burst: self.set.ratelimit_max };
        rate.burst == 0 || self.bucket.take(rate, now).is_ok()
    }
}

impl Throttle {
    fn pause(&self, chance: u32) -> Duration {
        let spread = self.login_max_pause.saturating_sub(self.login_min_pause);
        self.login_min_pause + spread.mul_f64(f64::from(chance) / f64::from(u32::MAX))
    }
}

impl Drop for Passed {
    fn drop(&mut self) {
        self.turnstile.state().under_way -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: Duration = Duration::ZERO;

    fn set(ratelimit_max: u32, login_rate_limit: u32) -> Throttle {
        Throttle {
            ratelimit_max,
            ratelimit_rate: Duration::from_millis(250),
            login_rate_limit,
            login_min_pause: Duration::from_millis(100),
            login_max_pause: Duration::from_secs(1),
            login_retry_pause: Duration::from_secs(5),
        }
    }

    #[test]
    fn empty_bucket_rejects_and_refills() {
        let start = Instant::now();
        let turnstile = Turnstile::new(set(10, 0));
        let pass = |after| turnstile.pass(start + Duration::from_millis(after), 0).map(|passed| passed.pause);
        for _ in 0..10 {
            assert_eq!(pass(0), Ok(NONE));
        }
        assert_eq!(pass(0), Err(TryAgain { pause: NONE }));
        assert_eq!((pass(249), pass(250)), (Err(TryAgain { pause: NONE }), Ok(NONE)));
        assert_eq!(pass(250), Err(TryAgain { pause: NONE }));
        for _ in 0..10 {
            assert_eq!(pass(60_000), Ok(NONE));
        }
        assert!(pass(60_000).is_err(), "the bucket is capped at its burst size");
    }

    #[test]
    fn concurrent_logins_are_limited() {
        let now = Instant::now();
        let turnstile = Turnstile::new(set(0, 10));
        let mut under_way: Vec<Passed> = (0..10).map(|_| turnstile.pass(now, 0).ok().unwrap()).collect();
        assert_eq!(under_way[0].pause, Duration::from_millis(100));
        let audit_auth_failure = Some(TryAgain { pause: Duration::from_secs(5) });
        assert_eq!(turnstile.pass(now, 0).err(), audit_auth_failure);
        under_way.pop();
        assert_eq!(turnstile.pass(now, u32::MAX).ok().unwrap().pause, Duration::from_secs(1));
        assert!(turnstile.pass(now, 0).is_ok(), "the permit was released");
    }

    #[test]
    fn zero_is_unlimited_and_changes_apply_immediately() {
        let now = Instant::now();
        let turnstile = Turnstile::new(set(0, 0));
        let under_way: Vec<Passed> = (0..1_000).map(|_| turnstile.pass(now, 7).ok().unwrap()).collect();
        turnstile.set(set(1, 0));
        assert!(turnstile.pass(now, 0).is_ok() && turnstile.pass(now, 0).is_err());
        turnstile.set(set(1, 5));
        assert!(turnstile.pass(now, 0).is_err(), "an unrelated change does not refill the bucket");
        turnstile.set(set(0, 1_001));
        let last = turnstile.pass(now, 0);
        assert!(last.is_ok() && turnstile.pass(now, 0).is_err(), "logins in progress still count");
        drop(under_way);
        assert!(turnstile.pass(now, 0).is_ok());
    }
}
