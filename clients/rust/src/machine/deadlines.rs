//! The deadline that an attempt carries, and the time after which it can no longer take effect.

use std::time::Duration;

use api::calls::Call;
use api::rules::CLAMP;
use api::wire;

use crate::Instant;
use crate::clock::millis;

/// How long after its deadline an attempt may still take effect: the `CLAMP` that the member adds,
/// plus one second for the lag of the lease clock behind holder time.
const NOT_AFTER_MARGIN: Duration = Duration::from_millis(CLAMP.as_millis() + 1_000);
/// The deadline of a confirmation, and of each claim that a member makes for an acquire.
pub(super) const ACQUIRE_DEADLINE: Duration = Duration::from_nanos(api::rules::DEADLINE_DEFAULT.as_nanos());

/// The time after which an attempt that is sent at `now` can no longer take effect.
///
/// This is an estimate. The member counts on the lease clock from the attempt's arrival, so a stuck
/// network or a stalled cluster can exceed the margin. The session then learns of an unwanted grant
/// only from the response (see `late`). If that is lost too, the grant expires after its ttl.
pub(super) fn not_after(now: Instant, deadline: Duration) -> Instant {
    now.after(deadline).after(NOT_AFTER_MARGIN)
}

/// The same bound for an acquire that is cancelled, or loses its connection, at `now`.
///
/// While an acquire waits, its member may claim on its behalf, each time with a deadline of 5 s
/// plus the clamp of 500 ms. The last such claim is equivalent to a call that is sent now. A grant
/// from the queue needs no cleanup, because it ends within 2 s unless it is confirmed.
pub(super) fn not_after_cancel(now: Instant) -> Instant {
    not_after(now, ACQUIRE_DEADLINE)
}

/// Whether the call asks for a free slot of a pool without waiting for one.
pub(super) fn tries_pool_once(call: &Call) -> bool {
    matches!(call, Call::Acquire(wire::Acquire { slots: Some(_), timeout_ms: Some(0), .. }))
}

/// Returns a copy of the call with its remaining time as the deadline, so that no attempt outlives
/// the caller's timeout. Also returns that deadline.
pub(super) fn with_deadline(
    call: &Call,
    now: Instant,
    began: Instant,
    ends: Option<Instant>,
) -> (Call, Duration) {
    let most = Duration::from_nanos(api::rules::DEADLINE_MAX.as_nanos());
    let least = Duration::from_millis(1);
    let deadline = ends.map_or(most, |ends| now.until(ends)).clamp(least, most);
    let deadline_ms = Some(millis(deadline));
    let mut call = call.clone();
    match &mut call {
        Call::Bulk(steps) => steps.iter_mut().for_each(|step| match step {
            wire::Step::Claim(claim) => claim.deadline_ms = deadline_ms,
            wire::Step::Extend(extend) => extend.deadline_ms = deadline_ms,
            wire::Step::Release(release) => release.deadline_ms = deadline_ms,
        }),
        call if tries_pool_once(call) => {}
        Call::Wait(wire::Wait { timeout_ms, .. }) | Call::Acquire(wire::Acquire { timeout_ms, .. }) => {
            let spent = millis(began.until(now));
            *timeout_ms = timeout_ms.map(|timeout_ms| timeout_ms.saturating_sub(spent).max(1));
        }
        Call::Start(start) => {
            start.runner.now_ms += millis(began.until(now));
            start.deadline_ms = deadline_ms;
        }
        call => call.set_deadline_ms(deadline_ms),
    }
    (call, deadline)
}

// Lengthens the timeout of an attempt while the cluster is slow.
//
// A retry at another member helps only if one member is slow. If all are, because they are far
// apart or write slowly, each retry only adds load.

/// The durations of the last two attempts that succeeded, newest first.
#[derive(Debug, Default)]
pub(super) struct ResponseTimes([Duration; 2]);

impl ResponseTimes {
    pub(super) fn record(&mut self, took: Duration) {
        self.0 = [took, self.0[0]];
    }

    /// Twice the faster of the two. One slow response, as in a failover, changes nothing.
    pub(super) fn timeout(&self) -> Duration {
        self.0[0].min(self.0[1]).saturating_mul(2)
    }
}
