//! The state of one call, from the request to its outcome. `dispatch` moves it through its stages.

use std::sync::Arc;
use std::time::Duration;

use api::calls::Call;
use api::rules::{Ttl, patience_for};
use api::wire;
use smallvec::SmallVec;

use super::deadlines::{ACQUIRE_DEADLINE, ResponseTimes, tries_pool_once};
use super::lease_name::{LeaseName, Names};
use super::steps::Request;
use super::{LinkId, OpId};
use crate::clock::millis;
use crate::{Instant, Unknown};

/// The longest timeout of one attempt while the cluster is fast. The call is then sent to another
/// endpoint.
pub(super) const ATTEMPT_TIMEOUT_MAX: Duration = Duration::from_secs(2);

/// How often the timeouts of one call can double.
const DOUBLINGS_MAX: usize = 3;

/// A release with a cooldown is retried as if its grant had at most this ttl, so at least once a
/// second. The session may have forgotten the real ttl, and part of it has passed.
const COOLDOWN_RETRY_TTL: Duration = Duration::from_secs(8);

/// A call that has no outcome yet.
#[derive(Debug)]
pub(super) struct Op {
    /// The request. In an `Arc`, so that a response handler can read it while changing the state
    /// machine.
    pub(super) ask: Arc<Request>,
    /// The lease that each part of the call names.
    pub(super) names: Names,
    /// Whether the call acquires from a pool, with an instance of this session.
    pub(super) is_own_pool: bool,
    /// For an acquire from a pool: the slot that it has won.
    pub(super) slot: Option<LeaseName>,
    /// Whether the acquire has begun a confirmation. It may have released that slot since, and an
    /// older attempt may still report the slot as confirmed.
    pub(super) has_won: bool,
    /// Determines where the outcome goes.
    pub(super) purpose: Purpose,
    /// When the call was requested.
    pub(super) began: Instant,
    /// The caller's deadline, if any.
    pub(super) ends: Option<Instant>,
    /// The shortest ttl of the grants that the call concerns.
    pub(super) ttl: Option<Duration>,
    /// The attempts that were sent and have no definite response.
    pub(super) attempts: SmallVec<[Attempt; 1]>,
    /// The number of unanswered attempts that were removed from `attempts` because they can no
    /// longer take effect. The next response about the lease shows any grant that they won.
    pub(super) settled: usize,
    /// What the call is waiting for. A frame that is `InFlight` is also in `attempts`.
    pub(super) stage: Stage,
    /// The time of the call's entry in `Timers`, if it has one.
    pub(super) timer: Option<Instant>,
    /// A connection that the next attempt must not use.
    pub(super) avoid: Option<LinkId>,
    /// The number of responses that caused a retry.
    pub(super) tries: u32,
    /// The number of attempts that timed out, and were repeated at another endpoint.
    pub(super) timeouts: usize,
    /// The latest error response.
    pub(super) last: Option<Box<wire::Problem>>,
    /// Set if a response returned a grant that the session is releasing.
    pub(super) releasing_token: Option<u64>,
    /// Whether the caller has stopped waiting. If so, the outcome is not reported.
    pub(super) abandoned: bool,
    /// Whether this is a watch and its start has been reported to the caller.
    pub(super) watching: bool,
}

/// Why the call is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Caller,
    /// Claims or acquires for the [`Request::HoldAll`] with this id.
    HoldAll(OpId),
    /// Extends a grant automatically.
    AutoExtend(LeaseName),
    /// Checks a lease for an unwanted grant, which an unanswered claim may have won.
    Check(LeaseName),
    /// Releases an unwanted grant.
    ReleaseUnwanted(LeaseName),
    /// Ends an attempt of a job that no caller will run.
    FinishUnwanted,
    /// Reads why an operator revoked the grant with this token.
    RevocationReason(LeaseName, u64),
    /// Confirms an acquire's grant, which otherwise ends after `window`.
    Confirm {
        acquire: OpId,
        window: Duration,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Attempt {
    pub(super) frame: u64,
    pub(super) sent_at: Instant,
    /// After this time, the attempt can no longer take effect.
    pub(super) not_after: Instant,
    /// How long the member may hold the attempt back.
    pub(super) keep_alive_delay: Duration,
    /// Whether it is a direct acquire, which is answered even after its cancel.
    pub(super) is_direct: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Unsent,
    InFlight {
        frame: u64,
        link: LinkId,
        give_up_at: Option<Instant>,
    },
    Backoff {
        until: Instant,
    },
    /// The acquire has won `token`, and the call `by` is confirming it.
    Confirming {
        by: OpId,
        token: u64,
    },
}

impl Op {
    pub(super) fn call(&self) -> Option<&Call> {
        match &*self.ask {
            Request::Call(call) => Some(call),
            Request::Ready | Request::HoldAll { .. } => None,
        }
    }

    /// The lease that the call names, if it names exactly one.
    pub(super) fn name(&self) -> Option<&LeaseName> {
        match self.names.as_slice() {
            [name] => name.as_ref().or(self.slot.as_ref()),
            _ => None,
        }
    }

    /// The send time of the oldest unanswered attempt other than `frame`.
    pub(super) fn others_since(&self, frame: u64) -> Option<Instant> {
        self.attempts.iter().filter(|attempt| attempt.frame != frame).map(|attempt| attempt.sent_at).min()
    }

    /// Whether a grant could expire while the call backs off.
    pub(super) fn is_urgent(&self) -> bool {
        matches!(self.call(), Some(Call::Extend(_))) || matches!(self.purpose, Purpose::Confirm { .. })
    }

    /// Whether the call is a `finish`, or a release with a cooldown. If its grant expires first, a
    /// finished job runs again.
    pub(super) fn starts_cooldown(&self) -> bool {
        matches!(
            self.call(),
            Some(Call::Release(wire::Release { cooldown_ms: Some(_), .. }) | Call::Finish(_))
        )
    }

    /// The ttl that limits the pauses between the call's attempts, if a grant could expire in them.
    pub(super) fn ttl_at_stake(&self) -> Option<Duration> {
        if self.starts_cooldown() {
            return Some(self.ttl.map_or(COOLDOWN_RETRY_TTL, |ttl| ttl.min(COOLDOWN_RETRY_TTL)));
        }
        self.ttl.filter(|_| self.is_urgent())
    }

    /// Whether a grant is at stake, and an attempt has timed out.
    pub(super) fn is_overdue(&self) -> bool {
        self.timeouts > 0 && self.ttl_at_stake().is_some()
    }

    /// Whether the call may have a place in a queue.
    pub(super) fn is_acquire(&self) -> bool {
        matches!(self.call(), Some(Call::Acquire(_)))
    }

    /// The timeout of the next attempt. It follows the recent response times, and doubles
    /// whenever all endpoints have timed out. An extend keeps time for another attempt within its ttl.
    pub(super) fn attempt_timeout(&self, responses: &ResponseTimes, endpoints: usize) -> Option<Duration> {
        let base = self.base_timeout()?;
        let slow = responses.timeout().max(base * (1 << (self.timeouts / endpoints).min(DOUBLINGS_MAX)));
        // Each timeout replaces the connection. A short limit for claims would close connections
        // before the answers to other leases' extends arrive.
        let most = match (self.call(), &self.purpose, self.ttl) {
            (Some(Call::Extend(_)), Purpose::Caller | Purpose::AutoExtend(_), Some(ttl)) => ttl / 4,
            _ => ACQUIRE_DEADLINE,
        };
        Some(slow.min(most).max(base))
    }

    /// How many milliseconds the next attempt may wait for other keep-alives. Only the first
    /// attempt of an automatic extend may, while the belief lasts for more than half of the ttl.
    pub(super) fn keep_alive_delay_ms(&self, now: Instant) -> Option<u64> {
        let (Purpose::AutoExtend(_), Some(ttl), Some(ends)) = (&self.purpose, self.ttl, self.ends) else {
            return None;
        };
        let is_first = self.attempts.is_empty() && self.settled == 0 && self.last.is_none();
        let delay_ms = patience_for(Ttl::from_millis(millis(ttl))).as_millis();
        (is_first && now.until(ends) > ttl / 2).then_some(delay_ms)
    }

    /// The deadline of the next attempt of a confirmation. It doubles after each round of failed
    /// attempts, because the cluster may write more slowly than the default deadline allows.
    pub(super) fn confirmation_deadline(&self, endpoints: usize) -> Duration {
        let rounds = (self.timeouts + self.tries as usize) / endpoints;
        ACQUIRE_DEADLINE * (1 << rounds.min(DOUBLINGS_MAX))
    }

    /// The timeout of an attempt while the cluster is fast; `None` if the call waits.
    pub(super) fn base_timeout(&self) -> Option<Duration> {
        match (self.call(), &self.purpose) {
            (Some(Call::Wait(_) | Call::Acquire(_)), _) => None,
            // Leaves time for a second attempt, and is long enough for a round trip across a
            // continent.
            (_, Purpose::Confirm { window, .. }) => Some(*window / 3),
            _ => Some(self.ttl.map_or(ATTEMPT_TIMEOUT_MAX, |ttl| ATTEMPT_TIMEOUT_MAX.min(ttl / 6))),
        }
    }

    pub(super) fn due(&self) -> Option<Instant> {
        let stage = match self.stage {
            Stage::Unsent | Stage::Confirming { .. } => None,
            Stage::InFlight { give_up_at, .. } => give_up_at,
            Stage::Backoff { until } => Some(until),
        };
        [stage, self.timeout_at()].into_iter().flatten().min()
    }

    /// When the call times out.
    pub(super) fn timeout_at(&self) -> Option<Instant> {
        [self.ends, self.wait_timeout_at()].into_iter().flatten().min()
    }

    /// When the timeout of a wait or acquire ends the call. `None` while a response is expected,
    /// because the member then enforces the timeout. A new attempt after this time could only win
    /// an unwanted grant.
    pub(super) fn wait_timeout_at(&self) -> Option<Instant> {
        let (Call::Wait(wire::Wait { timeout_ms, .. }) | Call::Acquire(wire::Acquire { timeout_ms, .. })) =
            self.call().filter(|call| !tries_pool_once(call))?
        else {
            return None;
        };
        let wait_timeout_at = self.began.after(Duration::from_millis((*timeout_ms)?));
        let is_asked = matches!(self.stage, Stage::InFlight { .. } | Stage::Confirming { .. });
        (!is_asked).then_some(wait_timeout_at)
    }
}

/// The unknown outcome of a call that must end now. `None` if no attempt can have had an effect.
pub(super) fn in_doubt(op: &Op) -> Option<Unknown> {
    // A grant that is being confirmed exists, and has not been released yet.
    let confirming = matches!(op.stage, Stage::Confirming { .. });
    let unanswered = op.attempts.len() + op.settled + usize::from(confirming);
    let unanswered = u32::try_from(unanswered).unwrap_or(u32::MAX);
    let doubtful = op.call().is_some_and(Call::has_effect) && unanswered > 0;
    doubtful.then(|| Unknown { unanswered, last: op.last.as_deref().cloned() })
}

/// Whether the call must be cancelled at the member when it ends early.
pub(super) fn is_cancellable(call: &Call) -> bool {
    matches!(call, Call::Wait(_) | Call::Acquire(_) | Call::Watch(_) | Call::Subscribe(_))
}
