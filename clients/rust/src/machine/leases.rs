//! What the session knows about each lease that its calls name.
//!
//! Terms:
//! * *Belief*: the session's conclusion that its caller may act as the holder, and until when
//!   (`crate::belief`).
//! * *Unanswered*: an attempt that was sent and has no response. It may still take effect until its
//!   deadline has passed.
//! * *Unwanted grant*: a grant that this session won but that no caller uses, for example through
//!   an unanswered claim.
//!
//! ```text
//!   call ──▶ prepare ──▶ sent ─┬─▶ response ────▶ record_grant, record_refusal, record_release
//!                              └─▶ no response ─▶ record_unanswered ─▶ check for an unwanted grant
//! ```
//!
//! Promises:
//! * Belief in a grant ends before its release or transfer is sent, and no late response restores
//!   it.
//! * A session has at most one claim or grant per lease.
//!
//! The timers of a lease, its automatic extends and its checks are in `keep_alive`.

use std::collections::BTreeSet;
use std::time::Duration;

use api::{Call, Code, Problem};

use super::lease_name::{LeaseName, Names};
use super::op::{Attempt, Purpose};
use super::part::{Part, parts};
use super::{Effect, End, Machine, OpId, spelling};
use crate::Instant;
use crate::belief::Belief;

/// The parts of a call that name a lease, each with that name.
pub(super) fn named_parts<'a>(
    call: &'a Call,
    names: &'a Names,
) -> impl Iterator<Item = (Part<'a>, &'a LeaseName)> {
    parts(call).zip(names).filter_map(|(part, name)| Some((part, name.as_ref()?)))
}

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
    /// The belief in the current grant. Its token is greater than `last_ended_token`.
    pub(super) belief: Option<Belief>,
    /// Whether the session extends the grant without being asked.
    pub(super) auto_extend: bool,
    /// Why the cluster refused to extend the grant. Reported as the cause when the belief expires.
    pub(super) extend_refusal: Option<End>,

    /// The highest token of a grant that has ended or is being released or transferred; 0 if there
    /// is none. Never decreases. No response restores belief in this token or a lower one.
    pub(super) last_ended_token: u64,
    /// Whether a release or transfer of `last_ended_token` still lacks proof that the grant has
    /// ended. If so, the session checks the lease.
    pub(super) release_unresolved: bool,
    /// Until when a release of `last_ended_token` may still take effect, although the cluster
    /// refused it as `not_yours`. The session must remember the token until then.
    ///
    /// This happens after a forced transfer. The grant belongs to no instance until the new
    /// holder's next claim takes it over, under the same token.
    pub(super) late_release_until: Option<Instant>,

    /// When to check the lease for an unwanted grant. This is the time after which no unanswered
    /// claim can take effect, or the retry time of a failed check or release. `None` if no claim
    /// has an unknown outcome.
    pub(super) check_at: Option<Instant>,
    /// The holders that unanswered claims named. A check releases a grant that one of them holds.
    pub(super) unanswered_holders: BTreeSet<String>,
    /// The search for an unwanted grant, and its release.
    pub(super) cleanup: Cleanup,

    /// The claim or acquire that has no outcome yet. While there is one, another claim is refused.
    pub(super) claim_op: Option<OpId>,
    /// The automatic extend that has no outcome yet.
    pub(super) extend_op: Option<OpId>,
    /// The number of pending calls that name this lease, including the session's background calls.
    pub(super) pending_calls: u32,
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

    /// Delays the next automatic extend after a failed one.
    pub(super) fn delay_extend(&mut self, now: Instant) {
        if let Some(belief) = &mut self.belief {
            belief.put_off(now.after(belief.ttl() / 8));
        }
    }

    /// Discards the result of a pending check, because it may not reflect the call that is about to
    /// be sent.
    fn discard_check(&mut self) {
        if self.is_checking() {
            self.cleanup = Cleanup::Idle;
        }
    }

    /// Whether the session can forget this lease.
    pub(super) fn is_unused(&self) -> bool {
        let idle = self.pending_calls == 0 && self.belief.is_none() && !self.is_checking();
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

fn has_extend(call: &Call) -> bool {
    match call {
        Call::Extend(_) => true,
        Call::Bulk(steps) => steps.iter().any(|step| matches!(step, api::Step::Extend(_))),
        _ => false,
    }
}

impl Machine {
    /// Prepares a call for sending: numbers its claims, and ends the belief in each grant that it
    /// releases or transfers. Returns the leases that it names.
    ///
    /// # Errors
    /// The session refuses the call, which must not be sent.
    pub(super) fn prepare(
        &mut self,
        now: Instant,
        id: OpId,
        call: &mut Call,
        purpose: &Purpose,
    ) -> Result<Names, Problem> {
        spelling::compose(call);
        self.number_claims(call);
        let names: Names = parts(call).map(|part| part.own_lease(self.config.instance)).collect();
        // The confirmation of an acquire belongs to that acquire. It is not a second claim.
        let confirms = matches!(purpose, Purpose::Confirm { .. });
        if !confirms {
            self.validate(now, call, &names)?;
        }
        for (part, name) in named_parts(call, &names) {
            let lease = self.leases.entry(name.clone()).or_default();
            lease.pending_calls += 1;
            if !matches!(part, Part::Extend(_)) {
                lease.discard_check();
            }
            match part {
                Part::Claim(_) if confirms => {}
                Part::Claim(api::Claim { holder, .. }) | Part::Acquire(api::Acquire { holder, .. }) => {
                    lease.claim_op = Some(id);
                    lease.holder = Some(holder.clone());
                }
                Part::Transfer(_) if api::rules::planted!(BeliefAfterTransfer) => {}
                Part::Release(api::Release { token, .. }) | Part::Transfer(api::Transfer { token, .. }) => {
                    self.begin_release(now, name, *token);
                }
                _ => {}
            }
        }
        Ok(names)
    }

    /// The shortest ttl of the grants that a call claims, extends or ends. `None` for other calls.
    pub(super) fn ttl_of(&self, call: &Call, names: &Names) -> Option<Duration> {
        let default = Duration::from_nanos(api::rules::TTL_DEFAULT.as_nanos());
        let believed = |name: &Option<LeaseName>| Some(self.leases.get(name.as_ref()?)?.belief()?.ttl());
        let ttl = |(part, name): (Part<'_>, &Option<LeaseName>)| match part {
            Part::Claim(api::Claim { ttl_ms: Some(ms), .. })
            | Part::Extend(api::Extend { ttl_ms: Some(ms), .. }) => Some(Duration::from_millis(*ms)),
            Part::Claim(_) | Part::Extend(_) | Part::Release(_) | Part::Transfer(_) => {
                Some(believed(name).unwrap_or(default))
            }
            _ => None,
        };
        parts(call).zip(names).filter_map(ttl).min()
    }

    /// The shortest ttl among the grants that may still exist: grants that the session believes in,
    /// and grants with a pending extend.
    ///
    /// A locally expired grant can survive a long outage, because the cluster does not count its
    /// downtime. A holder that reconnects promptly keeps its grant.
    pub(super) fn ttl_at_stake(&self) -> Option<Duration> {
        let believed = self.leases.values().filter_map(|lease| lease.belief()).map(Belief::ttl);
        let extends = self.ops.values().filter(|op| op.call().is_some_and(has_extend));
        believed.chain(extends.filter_map(|op| op.ttl)).min()
    }

    /// Whether a claim or acquire was answered with a grant that has ended, or that this session
    /// has released since.
    pub(super) fn is_ended_grant(
        &self,
        part: Part<'_>,
        name: Option<&LeaseName>,
        grant: &api::Grant,
    ) -> bool {
        if !matches!(part, Part::Claim(_) | Part::Acquire(_)) {
            return false;
        }
        let lease = name.and_then(|name| self.leases.get(name));
        lease.is_some_and(|lease| grant.token <= lease.last_ended_token)
    }

    /// Records a grant from a response. Returns whether the caller may believe in it.
    pub(super) fn record_grant(
        &mut self,
        now: Instant,
        sent_at: Instant,
        name: Option<&LeaseName>,
        grant: &api::Grant,
    ) -> bool {
        let Some(name) = name else { return false };
        let Some(lease) = self.leases.get_mut(name) else { return false };
        let current_token = lease.belief().map_or(0, Belief::token);
        // A late response must not restore a grant that has ended since.
        if grant.token <= lease.last_ended_token || grant.token < current_token {
            return false;
        }
        // The belief has expired, but its timer has not run yet. The caller already treats the
        // grant as lost and will not release it.
        let expired = lease.belief_ends_at().is_some_and(|end| end <= now);
        if grant.token == current_token && lease.auto_extend && expired {
            self.release_unwanted(now, name, current_token);
            return false;
        }
        match &mut lease.belief {
            Some(belief) if belief.token() == grant.token => belief.extended(sent_at, now, grant),
            belief => {
                if let Some(old) = belief.replace(Belief::begin(sent_at, now, grant)) {
                    self.out.push(Effect::Over { token: old.token(), why: End::Replaced(grant.token) });
                }
                (lease.auto_extend, lease.extend_refusal) = (false, None);
                // A lease has one grant at a time, so a new grant proves that the released grant
                // has ended.
                lease.release_unresolved = false;
            }
        }
        let until = lease.belief().and_then(Belief::safe_until);
        self.out.push(Effect::Held { token: grant.token, until });
        self.arm_lease(name);
        true
    }

    /// Records that an extend, release or transfer was refused. Ends the belief if the refusal
    /// proves that the grant has ended.
    pub(super) fn record_refusal(
        &mut self,
        now: Instant,
        attempt: &Attempt,
        part: Part<'_>,
        name: Option<&LeaseName>,
        problem: &Problem,
    ) {
        let (Part::Extend(api::Extend { token, .. })
        | Part::Release(api::Release { token, .. })
        | Part::Transfer(api::Transfer { token, .. })) = part
        else {
            return;
        };
        if !matches!(problem.code, Code::Lost | Code::StaleToken | Code::NotYours) {
            return;
        }
        let Some(name) = name else { return };
        self.end_belief(now, name, *token, End::Lost(problem.clone()));
        if let Some(lease) = self.leases.get_mut(name)
            && lease.last_ended_token == *token
        {
            lease.release_unresolved = false;
            if problem.code == Code::NotYours {
                lease.late_release_until = lease.late_release_until.max(Some(attempt.not_after));
            }
        }
    }

    /// Records that the release or transfer of `token` was answered: its grant has ended.
    pub(super) fn record_release(&mut self, name: Option<&LeaseName>, token: u64) {
        if let Some(lease) = name.and_then(|name| self.leases.get_mut(name))
            && lease.last_ended_token == token
        {
            lease.release_unresolved = false;
        }
    }

    /// Records that an attempt has no response and may take effect until `not_after`.
    pub(super) fn record_unanswered(&mut self, part: Part<'_>, name: &LeaseName, not_after: Instant) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        match part {
            Part::Claim(api::Claim { holder, .. }) | Part::Acquire(api::Acquire { holder, .. }) => {
                lease.check_at = lease.check_at.max(Some(not_after));
                lease.unanswered_holders.insert(holder.clone());
            }
            Part::Release(_) | Part::Transfer(_) => {
                lease.late_release_until = lease.late_release_until.map(|until| until.max(not_after));
            }
            _ => {}
        }
    }

    /// Ends the belief in `token` and all lower ones, because a release or transfer is about to be
    /// sent.
    pub(super) fn begin_release(&mut self, now: Instant, name: &LeaseName, token: u64) {
        self.end_belief(now, name, token, End::LetGo);
        if let Some(lease) = self.leases.get_mut(name)
            && lease.last_ended_token == token
        {
            lease.release_unresolved = true;
        }
    }

    /// Ends the belief in `token` and all lower ones, and reports why.
    pub(super) fn end_belief(&mut self, now: Instant, name: &LeaseName, token: u64, why: End) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        // A locally expired grant may still exist in the cluster, and a later claim may return it.
        let ends_for_good = why != End::Expired && token > lease.last_ended_token;
        if ends_for_good {
            lease.last_ended_token = token;
        }
        let Some(belief) = lease.belief.take_if(|belief| belief.token() <= token) else {
            // The belief has already expired locally. Report that the grant has now ended
            // permanently.
            if ends_for_good {
                self.out.push(Effect::Over { token, why });
            }
            return;
        };
        let extend_refusal = lease.extend_refusal.take();
        let why = if why == End::Expired { extend_refusal.unwrap_or(why) } else { why };
        lease.auto_extend = false;
        // An unanswered claim could not win another grant while this grant was valid. If all such
        // claims timed out in that period, no check is needed.
        let stood_until = belief.safe_until().map_or(Instant::ZERO, |end| end.min(now));
        lease.check_at = lease.check_at.filter(|check_at| *check_at > stood_until);
        self.out.push(Effect::Over { token: belief.token(), why });
        self.arm_lease(name);
    }

    /// Adds the session's instance and a sequence number to each claim and acquire that has none.
    fn number_claims(&mut self, call: &mut Call) {
        match call {
            Call::Claim(claim) => self.number_claim(claim),
            Call::Acquire(acquire) if acquire.instance.is_none() => {
                acquire.instance = Some(self.config.instance);
                acquire.seq = Some(self.next_seq());
            }
            Call::Bulk(steps) => {
                for step in steps {
                    if let api::Step::Claim(claim) = step {
                        self.number_claim(claim);
                    }
                }
            }
            _ => {}
        }
    }

    fn number_claim(&mut self, claim: &mut api::Claim) {
        if claim.instance.is_none() {
            claim.instance = Some(self.config.instance);
            claim.seq = Some(self.next_seq());
        }
    }

    /// Refuses a frame that has too many steps, that names a lease twice, or that claims a lease
    /// which this session already claims or holds.
    ///
    /// Two guards for one lease would share its grant: releasing one would end both.
    fn validate(&self, now: Instant, call: &Call, names: &Names) -> Result<(), Problem> {
        let limit = api::rules::FRAME_OPERATIONS_MAX;
        if names.len() > limit {
            let message = format!(
                "the frame has {} steps, and the limit is {limit}. Nothing was done; split the frame",
                names.len()
            );
            return Err(Problem::new(Code::TooLarge, message));
        }
        let mut seen = BTreeSet::new();
        for (at, (part, name)) in parts(call).zip(names).enumerate() {
            let Some(name) = name else { continue };
            if !seen.insert(name) {
                let message = format!(
                    "step {at} names lease {name:?}, and so does an earlier step. Nothing was done; use two frames"
                );
                return Err(Problem::new(Code::BadRequest, message).in_field(format!("bulk[{at}].name")));
            }
            if let (Part::Claim(_) | Part::Acquire(_), Some(lease)) = (part, self.leases.get(name)) {
                validate_claim(now, name, lease)?;
            }
        }
        Ok(())
    }
}

fn validate_claim(now: Instant, name: &LeaseName, lease: &LeaseState) -> Result<(), Problem> {
    let refuse = |message: String| {
        let mut problem = Problem::new(Code::Held, message);
        problem.holder = lease.holder.clone();
        problem.by_you = Some(true);
        problem
    };
    if lease.claim_op.is_some() {
        return Err(refuse(format!(
            "this session is already claiming {name:?}. Nothing was done; wait for that claim, or use another session"
        )));
    }
    let Some(belief) = lease.belief().filter(|belief| belief.is_held(now)) else { return Ok(()) };
    let token = belief.token();
    let mut problem = refuse(format!(
        "this session already holds {name:?}, under token {token}. Nothing was done; extend or release that grant, \
         or use another session"
    ));
    problem.token = Some(token);
    Err(problem)
}
