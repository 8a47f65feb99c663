//! The state of one lease in a session. `leases` defines the terms.

use std::collections::BTreeSet;

use super::lease_name::LeaseName;
use super::timers::{Timer, Timers};
use super::{End, OpId};
use crate::Instant;
use crate::belief::Belief;

/// What the session knows about one lease.
///
/// `belief`, `auto_extend` and `extend_refusal` describe the grant. These combinations occur:
///
/// ```text
///   belief  auto_extend  extend_refusal
///   None    false        None            not held
///   Some    false        None            held; the caller extends it
///   Some    true         None            held; the session extends it
///   Some    false        Some            held until it expires; the cluster refused an extend
///   Some    true         Some            the same; the caller asked again for automatic extends
/// ```
#[derive(Debug, Default)]
pub(super) struct LeaseState {
    /// The holder that the latest claim or acquire named. `None` before the first one.
    pub(super) holder: Option<String>,
    /// Whether a plain claim or acquire has used this instance (see `assignment`).
    pub(super) is_plain: bool,
    /// A grant that has expired locally, and that the caller can still restore or release. Its drawn
    /// instance is known only by this state.
    pub(super) lapsed_token: Option<u64>,
    /// The belief in the current grant. Its token is greater than `last_ended_token`.
    pub(super) belief: Option<Belief>,
    /// Whether the session extends the grant without being asked.
    pub(super) auto_extend: bool,
    /// Why the cluster refused to extend the grant. Reported as the cause when the belief expires.
    pub(super) extend_refusal: Option<Box<End>>,

    /// The highest token of a grant that has ended or is being released or transferred; 0 if there
    /// is none. Never decreases. No response restores belief in this token or a lower one.
    pub(super) last_ended_token: u64,
    /// Whether a release or transfer of `last_ended_token` still lacks proof that the grant has
    /// ended. If so, the session checks the lease.
    pub(super) release_unresolved: bool,
    /// The cooldown that the release of `last_ended_token` asked for. If the session must repeat
    /// the release, it repeats the cooldown too; otherwise a finished job would run again.
    pub(super) release_cooldown_ms: Option<u64>,
    /// Until when a release of `last_ended_token` may still take effect, although the cluster
    /// refused it as `not_yours`. The session must remember the token until then.
    ///
    /// This happens after a forced transfer. The grant belongs to no instance until the new
    /// holder's next claim takes it over, under the same token.
    pub(super) late_release_until: Option<Instant>,

    /// A grant that the session's cleanup must not release (see `Machine::reserve`).
    pub(super) reserved_token: Option<u64>,

    /// When to check the lease for an unwanted grant. This is the time after which no unanswered
    /// claim can take effect, or the retry time of a failed check or release. `None` if no claim
    /// has an unknown outcome.
    pub(super) check_at: Option<Instant>,
    /// The holders that unanswered claims named. A check releases a grant that one of them holds.
    pub(super) unanswered_holders: BTreeSet<String>,
    /// The token in a late response, while `claim_op` may still return it (see `late`).
    pub(super) late_token: Option<u64>,
    /// The search for an unwanted grant, and its release.
    pub(super) cleanup: Cleanup,

    /// The claim or acquire that has no outcome yet. While there is one, another claim is refused.
    pub(super) claim_op: Option<OpId>,
    /// The `hold_all` request that won the grant. It must learn when the belief ends.
    pub(super) hold_all: Option<OpId>,
    /// The automatic extend that has no outcome yet.
    pub(super) extend_op: Option<OpId>,
    /// The number of pending calls that name this lease, including the session's background calls
    /// and late attempts.
    pub(super) pending_calls: u32,
    /// The time of the lease's entry in `Timers`, if it has one.
    pub(super) timer: Option<Instant>,
}

/// The progress of finding and releasing an unwanted grant.
///
/// ```text
///   Idle ──a check is due──▶ Checking ──unwanted grant found──▶ Releasing ──outcome──▶ Idle
///                               └──no such grant, or a newer call names the lease──▶ Idle
///   Idle or Checking ──a caller gives up its grant──▶ Releasing
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Cleanup {
    #[default]
    Idle,
    /// This call reads the lease.
    Checking(OpId),
    /// A release of the unwanted grant has no outcome yet.
    Releasing,
}

impl LeaseState {
    pub(super) fn belief(&self) -> Option<&Belief> {
        self.belief.as_ref()
    }

    /// The token of the caller's grant, even if that has expired locally.
    pub(super) fn held_token(&self) -> Option<u64> {
        self.belief().map(Belief::token).or(self.lapsed_token)
    }

    /// When the session drops the belief. A caller that extends manually may do so after
    /// `safe_until`, so the belief is then kept for one more ttl.
    pub(super) fn belief_ends_at(&self) -> Option<Instant> {
        let belief = self.belief()?;
        Some(match belief.safe_until() {
            Some(safe_until) if self.auto_extend || self.extend_refusal.is_some() => safe_until,
            Some(safe_until) => safe_until.after(belief.ttl()),
            None => belief.extend_at().after(belief.ttl()),
        })
    }

    /// Sets the lease's timer to the next time at which `Machine::lease_due` has work.
    pub(super) fn arm(&mut self, name: &LeaseName, timers: &mut Timers) {
        let at = match self.belief() {
            Some(belief) if self.auto_extend && self.extend_op.is_none() => {
                self.belief_ends_at().map(|end| end.min(belief.extend_at()))
            }
            Some(_) => self.belief_ends_at(),
            None if self.can_check() => Some(self.check_at.unwrap_or(Instant::ZERO)),
            None => self.late_release_until,
        };
        timers.reset(|| Timer::Lease(name.clone()), &mut self.timer, at);
    }

    /// Delays the next automatic extend after a failed one.
    pub(super) fn delay_extend(&mut self, now: Instant) {
        if let Some(belief) = &mut self.belief {
            belief.put_off(now.after(belief.ttl() / 8));
        }
    }

    /// Discards the result of a pending check, because it may not reflect the call that is about to
    /// be sent.
    pub(super) fn discard_check(&mut self) {
        if self.is_checking() {
            self.cleanup = Cleanup::Idle;
        }
    }

    /// Whether the session can forget this lease.
    pub(super) fn is_unused(&self) -> bool {
        let idle = self.pending_calls == 0 && self.held_token().is_none() && !self.is_checking();
        idle && !self.needs_check() && self.late_release_until.is_none()
    }

    /// Whether a check is needed, and no grant or pending call would make its result useless.
    pub(super) fn can_check(&self) -> bool {
        let idle = self.claim_op.is_none() && self.cleanup == Cleanup::Idle;
        self.needs_check() && self.belief.is_none() && idle
    }

    fn needs_check(&self) -> bool {
        self.check_at.is_some() || self.release_unresolved
    }

    fn is_checking(&self) -> bool {
        matches!(self.cleanup, Cleanup::Checking(_))
    }
}
