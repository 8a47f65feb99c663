//! Limits agents' logins with a token bucket, as Juju 2.7 does. Optionally, it also limits and
//! delays concurrent logins, as Juju 2.5 does. Users are exempt.
//!
//! ```text
//!  login ─▶ token bucket ── empty: reject immediately
//!             └─▶ concurrency limit ── reached: pause, then reject
//!                    └─▶ random pause ─▶ authenticate
//! ```
//!
//! Juju 2.5 pauses before it counts a login. Here a login also counts during its pause.
//! Authentication takes only microseconds, so the limit would otherwise have no effect.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use member::config::Throttle;
use os::rate_limit::{Rate, TokenBucket};

/// The login limiter of one member.
#[derive(Debug)]
pub(super) struct LoginLimiter(Mutex<State>);

#[derive(Debug)]
struct State {
    set: Throttle,
    bucket: TokenBucket,
    in_progress: u32,
}

/// Lets a login proceed after `pause`. The login counts as in progress until this is dropped.
pub(super) struct LoginPermit {
    pub(super) pause: Duration,
    limiter: Arc<LoginLimiter>,
}

/// The login must be rejected with `try again` after `pause`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LoginRejection {
    pub(super) pause: Duration,
}

impl LoginLimiter {
    pub(super) fn new(set: Throttle) -> Arc<LoginLimiter> {
        Arc::new(LoginLimiter(Mutex::new(State { set, bucket: TokenBucket::FULL, in_progress: 0 })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn settings(&self) -> Throttle {
        self.state().set.clone()
    }

    /// The number of logins in progress.
    pub(super) fn in_progress(&self) -> u32 {
        self.state().in_progress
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

    /// Admits or rejects a login. `random` selects the pause between its minimum and maximum.
    pub(super) fn try_admit(
        self: &Arc<Self>,
        now: Instant,
        random: u32,
    ) -> Result<LoginPermit, LoginRejection> {
        let mut state = self.state();
        if !state.take_token(now) {
            return Err(LoginRejection { pause: Duration::ZERO });
        }
        let bound = state.set.login_rate_limit;
        if bound > 0 && state.in_progress >= bound {
            return Err(LoginRejection { pause: state.set.login_retry_pause });
        }
        state.in_progress += 1;
        let pause = if bound > 0 { state.set.pause(random) } else { Duration::ZERO };
        Ok(LoginPermit { pause, limiter: Arc::clone(self) })
    }
}

impl State {
    fn take_token(&mut self, now: Instant) -> bool {
        let rate = Rate { interval: self.set.ratelimit_rate, burst: self.set.ratelimit_max };
        rate.burst == 0 || self.bucket.take(rate, now).is_ok()
    }
}

impl Drop for LoginPermit {
    fn drop(&mut self) {
        self.limiter.state().in_progress -= 1;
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
        let limiter = LoginLimiter::new(set(10, 0));
        let try_admit =
            |after| limiter.try_admit(start + Duration::from_millis(after), 0).map(|passed| passed.pause);
        for _ in 0..10 {
            assert_eq!(try_admit(0), Ok(NONE));
        }
        assert_eq!(try_admit(0), Err(LoginRejection { pause: NONE }));
        assert_eq!((try_admit(249), try_admit(250)), (Err(LoginRejection { pause: NONE }), Ok(NONE)));
        assert_eq!(try_admit(250), Err(LoginRejection { pause: NONE }));
        for _ in 0..10 {
            assert_eq!(try_admit(60_000), Ok(NONE));
        }
        assert!(try_admit(60_000).is_err(), "the bucket is capped at its burst size");
    }

    #[test]
    fn concurrent_logins_are_limited() {
        let now = Instant::now();
        let limiter = LoginLimiter::new(set(0, 10));
        let mut in_progress: Vec<LoginPermit> =
            (0..10).map(|_| limiter.try_admit(now, 0).ok().unwrap()).collect();
        assert_eq!(in_progress[0].pause, Duration::from_millis(100));
        let audit_auth_failure = Some(LoginRejection { pause: Duration::from_secs(5) });
        assert_eq!(limiter.try_admit(now, 0).err(), audit_auth_failure);
        in_progress.pop();
        assert_eq!(limiter.try_admit(now, u32::MAX).ok().unwrap().pause, Duration::from_secs(1));
        assert!(limiter.try_admit(now, 0).is_ok(), "the permit was released");
    }

    #[test]
    fn zero_is_unlimited_and_changes_apply_immediately() {
        let now = Instant::now();
        let limiter = LoginLimiter::new(set(0, 0));
        let in_progress: Vec<LoginPermit> =
            (0..1_000).map(|_| limiter.try_admit(now, 7).ok().unwrap()).collect();
        limiter.set(set(1, 0));
        assert!(limiter.try_admit(now, 0).is_ok() && limiter.try_admit(now, 0).is_err());
        limiter.set(set(1, 5));
        assert!(limiter.try_admit(now, 0).is_err(), "an unrelated change does not refill the bucket");
        limiter.set(set(0, 1_001));
        let last = limiter.try_admit(now, 0);
        assert!(last.is_ok() && limiter.try_admit(now, 0).is_err(), "logins in progress still count");
        drop(in_progress);
        assert!(limiter.try_admit(now, 0).is_ok());
    }
}
