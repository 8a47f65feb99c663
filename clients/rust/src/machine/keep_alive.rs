//! The calls that the session makes in the background:
//!
//! * It extends a grant automatically once the caller has enabled that.
//! * After an unanswered claim or release, it reads the lease (a *check*) and releases any unwanted
//!   grant.
//! * It reads why an operator revoked a grant.
//!
//! `leases` defines the other terms. `lease_state` has the state that these calls change.

use std::time::Duration;

use api::calls::{Call, Reply, ServerFrame};
use api::wire::{self, Code, Kind, Problem};

use super::lease_name::LeaseName;
use super::lease_state::Cleanup;
use super::op::{Op, Purpose};
use super::part::parts;
use super::steps::{Effect, Input, Request, Response};
use super::{End, Instance, Machine, OpId};
use crate::belief::Belief;
use crate::clock::millis;
use crate::{EndpointError, Error, Instant};

/// How long a check, or the release of an unwanted grant, may take.
pub(super) const CLEANUP_DEADLINE: Duration = Duration::from_secs(5);
/// How long after a failed check or release the next check starts.
const CHECK_RETRY: Duration = Duration::from_secs(2);

impl Machine {
    /// Extends the grant automatically from now on.
    pub(super) fn keep(&mut self, now: Instant, name: &LeaseName, token: u64) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        if lease.belief().is_some_and(|belief| belief.token() == token) {
            lease.auto_extend = true;
            self.lease_due(now, name);
        }
    }

    /// Leaves the release of a grant to its caller, even after the belief has ended, until
    /// `Input::Disown`. A plain release by the session's cleanup would overtake a release
    /// with a cooldown.
    pub fn reserve(&mut self, namespace: &str, name: &str, token: u64, instance: Option<Instance>) {
        if let Some(lease) = self.leases.get_mut(&LeaseName::new(namespace, name, instance)) {
            lease.reserved_token = Some(token);
        }
    }

    /// Releases a grant that its caller has given up.
    pub(super) fn disown(&mut self, now: Instant, name: &LeaseName, token: u64) {
        if let Some(lease) = self.leases.get_mut(name) {
            lease.reserved_token.take_if(|reserved| *reserved == token);
        }
        self.release_unwanted(now, name, token);
    }

    /// Releases a grant that no caller uses.
    pub(super) fn release_unwanted(&mut self, now: Instant, name: &LeaseName, token: u64) {
        let lease = self.leases.entry(name.clone()).or_default();
        if lease.reserved_token == Some(token) && lease.last_ended_token < token {
            return;
        }
        let cooldown_ms = lease.release_cooldown_ms.filter(|_| lease.last_ended_token == token);
        if lease.cleanup == Cleanup::Releasing {
            // Only one release runs at a time. The check after the pending release will find this
            // grant.
            self.begin_release(now, name, token, cooldown_ms);
            return;
        }
        lease.cleanup = Cleanup::Releasing;
        let id = self.next_own_op();
        let call = Call::Release(wire::Release {
            namespace: name.namespace(),
            name: name.name(),
            token,
            instance: Some(self.instances.number(name.instance())),
            cooldown_ms,
            deadline_ms: None,
        });
        let ends = Some(now.after(CLEANUP_DEADLINE));
        self.begin(now, id, Request::Call(call), ends, Purpose::ReleaseUnwanted(name.clone()));
    }

    /// Runs when the timer of a lease is due: ends an expired belief, extends the grant, or starts
    /// a check.
    pub(super) fn lease_due(&mut self, now: Instant, name: &LeaseName) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        lease.late_release_until = lease.late_release_until.filter(|until| *until > now);
        let expired = lease.belief_ends_at().is_some_and(|end| end <= now);
        match lease.belief() {
            Some(belief) if expired => {
                let token = belief.token();
                self.end_belief(now, name, token, End::Expired);
            }
            Some(belief) if lease.auto_extend && lease.extend_op.is_none() && belief.extend_at() <= now => {
                self.start_auto_extend(now, name);
            }
            None if lease.can_check() && lease.check_at.is_none_or(|check_at| check_at <= now) => {
                self.start_check(now, name);
            }
            _ => {}
        }
        self.settle(name);
    }

    /// Updates the leases that a call names once the call has its outcome.
    pub(super) fn settle_op(&mut self, now: Instant, id: OpId, op: &Op, result: &Result<Response, Error>) {
        let parts = op.call().into_iter().flat_map(parts).zip(&op.names);
        for (at, (part, name)) in parts.enumerate() {
            let Some(name) = name else { continue };
            let mut ends_claim = false;
            if let Some(lease) = self.leases.get_mut(name) {
                lease.pending_calls = lease.pending_calls.saturating_sub(1);
                ends_claim = lease.claim_op.take_if(|claim_op| *claim_op == id).is_some();
            }
            for attempt in &op.attempts {
                self.record_unanswered(part, name, attempt.not_after);
            }
            if let (Some(_), true, Some(token)) = (part.claimant(), op.abandoned, granted(result, at)) {
                self.release_unwanted(now, name, token);
            }
            if ends_claim {
                self.release_late_grant(now, name);
            }
            self.settle(name);
        }
        if let (Some(slot), true, Some(token)) = (&op.slot, op.abandoned, granted(result, 0)) {
            self.release_unwanted(now, slot, token);
        }
        match &op.purpose {
            Purpose::Caller | Purpose::FinishUnwanted => {}
            Purpose::HoldAll(request) => self.record_hold_all_call(now, *request, id, result),
            Purpose::AutoExtend(name) => self.finish_auto_extend(now, name, result),
            Purpose::Check(name) => self.finish_check(now, id, name, result),
            Purpose::ReleaseUnwanted(name) => self.finish_release(now, name, result),
            Purpose::RevocationReason(name, token) => self.record_revocation_reason(name, *token, result),
            Purpose::Confirm { acquire, .. } => self.confirmed(now, id, *acquire, result),
        }
    }

    fn start_auto_extend(&mut self, now: Instant, name: &LeaseName) {
        let id = self.next_own_op();
        let Some(lease) = self.leases.get_mut(name) else { return };
        let Some(belief) = lease.belief() else { return };
        self.out.push(Effect::Extending { token: belief.token() });
        let call = Call::Extend(wire::Extend {
            namespace: name.namespace(),
            name: name.name(),
            token: belief.token(),
            instance: Some(self.instances.number(name.instance())),
            ttl_ms: Some(millis(belief.ttl())),
            value: None,
            deadline_ms: None,
            patience_ms: None,
        });
        // Stop trying when the belief ends. A later extend would restore a grant that the caller
        // already treats as lost.
        let ends = lease.belief_ends_at();
        lease.extend_op = Some(id);
        self.begin(now, id, Request::Call(call), ends, Purpose::AutoExtend(name.clone()));
    }

    fn finish_auto_extend(&mut self, now: Instant, name: &LeaseName, result: &Result<Response, Error>) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        lease.extend_op = None;
        let expired = lease.belief_ends_at().is_some_and(|end| end <= now);
        let token = lease.belief().map(Belief::token);
        match (result, token) {
            (Err(_), Some(token)) if expired => self.end_belief(now, name, token, End::Expired),
            (Err(failure), Some(token)) => match refusal(failure) {
                // `unauthenticated` says nothing about the grant. One member has rejected the
                // caller, and that member's clock may be wrong.
                Some(problem) if problem.code != Code::Unauthenticated => {
                    self.stop_auto_extend(now, name, token, problem)
                }
                // The extend did not succeed in time. The belief is still valid, so retry after a
                // delay.
                _ => lease.delay_extend(now),
            },
            _ => {}
        }
        self.settle(name);
    }

    /// Stops extending a grant after the cluster has refused an extend, for example because the
    /// grant was revoked. The belief stays valid until it expires. `extend_refusal` is then
    /// reported as the cause.
    fn stop_auto_extend(&mut self, now: Instant, name: &LeaseName, token: u64, problem: &Problem) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        lease.auto_extend = false;
        let revoked = problem.code == Code::Ending;
        let why = if revoked { End::Revoked(None) } else { End::Lost(problem.clone()) };
        lease.extend_refusal = Some(Box::new(why.clone()));
        self.out.push(Effect::Doomed { token, why });
        if revoked {
            self.read_revocation_reason(now, name, token);
        }
    }

    fn read_revocation_reason(&mut self, now: Instant, name: &LeaseName, token: u64) {
        let id = self.next_own_op();
        let ends = self.leases.get(name).and_then(|lease| lease.belief_ends_at());
        let call = Call::Get(wire::Get { namespace: name.namespace(), name: name.name(), stale: false });
        self.begin(now, id, Request::Call(call), ends, Purpose::RevocationReason(name.clone(), token));
    }

    fn record_revocation_reason(&mut self, name: &LeaseName, token: u64, result: &Result<Response, Error>) {
        let Ok(Response::Reply(Reply::Lease(reported))) = result else { return };
        let Some(reason) = reason_of(reported, token) else { return };
        let Some(lease) = self.leases.get_mut(name) else { return };
        let is_current = lease.belief().is_some_and(|belief| belief.token() == token);
        if is_current && lease.extend_refusal.is_some() {
            let why = End::Revoked(Some(reason));
            lease.extend_refusal = Some(Box::new(why.clone()));
            self.out.push(Effect::Doomed { token, why });
        }
    }

    fn start_check(&mut self, now: Instant, name: &LeaseName) {
        let id = self.next_own_op();
        let Some(lease) = self.leases.get_mut(name) else { return };
        lease.cleanup = Cleanup::Checking(id);
        let call = Call::Get(wire::Get { namespace: name.namespace(), name: name.name(), stale: false });
        let ends = Some(now.after(CLEANUP_DEADLINE));
        self.begin(now, id, Request::Call(call), ends, Purpose::Check(name.clone()));
    }

    fn finish_check(&mut self, now: Instant, id: OpId, name: &LeaseName, result: &Result<Response, Error>) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        if lease.cleanup != Cleanup::Checking(id) {
            return;
        }
        lease.cleanup = Cleanup::Idle;
        let claimed_since = lease.claim_op.is_some() || lease.belief.is_some();
        match result {
            // The check may have read the grant of the newer claim. If a check is still needed when
            // that claim has its outcome, the timer starts another one.
            _ if claimed_since => {}
            Ok(Response::Reply(Reply::Lease(reported))) => {
                (lease.check_at, lease.release_unresolved) = (None, false);
                let holders = std::mem::take(&mut lease.unanswered_holders);
                let last_ended_token = lease.last_ended_token;
                // The grant may belong to another incarnation of the same holder. The cluster then
                // refuses the release, because it carries this session's instance.
                if let Some(held) = &reported.held
                    && (holders.contains(&held.holder) || held.token == last_ended_token)
                    && !self.believes_in(held.token, name)
                {
                    self.release_unwanted(now, name, held.token);
                }
            }
            Err(Error::Refused(_)) => (lease.check_at, lease.release_unresolved) = (None, false),
            _ => lease.check_at = Some(now.after(CHECK_RETRY)),
        }
        self.settle(name);
    }

    /// Whether any instance of this session believes in the grant. Its tasks share a holder name, so
    /// one task's check can find another task's grant. Releasing that would end the belief in it.
    fn believes_in(&self, token: u64, name: &LeaseName) -> bool {
        let (namespace, name) = name.parts();
        self.beliefs_in(namespace, name).any(|belief| belief.token() == token)
    }

    fn finish_release(&mut self, now: Instant, name: &LeaseName, result: &Result<Response, Error>) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        debug_assert_eq!(lease.cleanup, Cleanup::Releasing, "one release of an unwanted grant at a time");
        lease.cleanup = Cleanup::Idle;
        match result {
            Ok(_) | Err(Error::Refused(_)) => {
                // A claim that returned the unwanted grant has been backing off during this
                // release. Resume it.
                if let Some(claim_op) = lease.claim_op {
                    self.end_backoff(now, claim_op);
                }
            }
            Err(_) => lease.check_at = lease.check_at.max(Some(now.after(CHECK_RETRY))),
        }
        self.settle(name);
    }

    /// Forgets a lease that is not used any more; otherwise sets its timer.
    pub(super) fn settle(&mut self, name: &LeaseName) {
        let Some(lease) = self.leases.get_mut(name) else { return };
        // An unused lease has no work, so this cancels its timer.
        lease.arm(name, &mut self.timers);
        if lease.is_unused() {
            self.leases.remove(name);
        }
    }
}

/// The refusal in a failure, if there is one. An extend with unanswered attempts counts as refused
/// if a later attempt was refused, because that still proves that the grant cannot be extended.
fn refusal(failure: &Error) -> Option<&Problem> {
    match failure {
        Error::Refused(problem) => Some(problem),
        Error::Unknown(doubt) => doubt.last.as_ref().filter(|problem| problem.code.kind() == Kind::Refused),
        Error::Unavailable(_) => None,
    }
}

/// The operator's reason for revoking the grant with this token.
fn reason_of(lease: &wire::Lease, token: u64) -> Option<String> {
    let ending = lease.held.as_ref().filter(|held| held.token == token).and_then(|held| held.ending.clone());
    let ended = lease.last_end.as_ref().filter(|end| end.token == token);
    ending.or_else(|| ended.and_then(|end| end.reason.clone()))
}

fn granted(result: &Result<Response, Error>, at: usize) -> Option<u64> {
    match result {
        Ok(Response::Granted { grant, .. }) => Some(grant.token),
        Ok(Response::Bulk(parts)) => parts.get(at).and_then(|part| granted(part, 0)),
        _ => None,
    }
}

impl Machine {
    /// The grants whose extends fail because of `input`: each token, and the cause. Call this
    /// before the step.
    pub(crate) fn extend_failures(&self, input: &Input) -> Vec<(u64, String)> {
        match input {
            Input::Answer {
                frame: ServerFrame { id: Some(id), reply: Some(Reply::Error(problem)), .. },
                ..
            } if !is_reason_of_loss(problem) => {
                let token = self.frames.get(id).and_then(|(op, _)| extended_token(self.ops.get(op)?));
                Vec::from_iter(token.map(|token| (token, problem.to_string())))
            }
            Input::Lost { link, cause } => {
                let Some(endpoint) = self.endpoint_of(*link) else { return Vec::new() };
                let mut tries = self.tries();
                tries.retain(|it| it.endpoint != endpoint);
                tries.push(EndpointError { endpoint: endpoint.to_owned(), cause: cause.clone() });
                self.ops.values().filter_map(|op| Some((extended_token(op)?, describe(op, &tries)))).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Whether the loss reports this refusal anyway.
fn is_reason_of_loss(problem: &Problem) -> bool {
    matches!(problem.code, Code::Lost | Code::StaleToken | Code::NotYours | Code::Ending)
}

fn extended_token(op: &Op) -> Option<u64> {
    match (&op.purpose, op.call()?) {
        (Purpose::AutoExtend(_), Call::Extend(extend)) => Some(extend.token),
        _ => None,
    }
}

/// Lists every cause, so that one member that is down does not hide the refusals of the others.
fn describe(op: &Op, tries: &[EndpointError]) -> String {
    let response = op.last.iter().map(ToString::to_string);
    let connections = tries.iter().map(|it| format!("{} ({})", it.endpoint, it.cause));
    response.chain(connections).collect::<Vec<_>>().join(", ")
}
