//! Waits for several leases without deadlock.
//!
//! ```text
//!     claim all ──granted──────────────────────────────────────▶ all held ──▶ outcome
//!         └──not granted──▶ acquire the next name ──granted──────────┘
//!                             ▲          │
//!                             └──────────┘ more names; or a lease was lost, so all are released
//! ```
//!
//! Every client acquires in the order of the names' UTF-8 bytes. A client waits only for a name
//! that sorts after those that it holds, so clients cannot wait for each other in a cycle.
//!
//! An outcome or a loss only sets the request's timer, which runs later in the same step. So the
//! request never starts a call while the state machine is in the middle of another change.

use std::collections::BTreeMap;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Code};

use super::lease_name::LeaseName;
use super::leases::validate_names;
use super::op::Purpose;
use super::steps::{Effect, Request, Response};
use super::{Instance, Machine, OpId, Timer, spelling};
use crate::clock::millis;
use crate::{Error, Instant};

/// How long the claim may take if the request can wait in the queues instead.
const CLAIM_DEADLINE: Duration = Duration::from_nanos(api::rules::DEADLINE_DEFAULT.as_nanos());

/// A [`Request::HoldAll`] that has no outcome yet.
#[derive(Debug)]
pub(super) struct HoldAll {
    /// The leases, with normalized names in the caller's order.
    claim: wire::ClaimAll,
    /// The instance that was drawn for the request.
    drawn: Option<Instance>,
    /// Whether the request ends with the outcome of its claim.
    tries_once: bool,
    /// When to stop waiting in the queues.
    timeout_at: Option<Instant>,
    /// The caller's deadline.
    ends: Option<Instant>,
    /// The grants won so far. The session extends them.
    grants: BTreeMap<LeaseName, wire::Grant>,
    /// The claim or acquire that has no outcome yet.
    pub(super) call: Option<OpId>,
    /// The name in the latest acquire. `None` during the claim.
    acquiring: Option<String>,
    /// The result to report, once the request has failed.
    failure: Option<Result<Response, Error>>,
}

impl HoldAll {
    fn grant(&self, name: &str) -> Option<(&LeaseName, &wire::Grant)> {
        self.grants.iter().find(|(_, grant)| grant.name == name)
    }

    fn claim_call(&self) -> Call {
        let [name] = self.claim.names.as_slice() else { return Call::ClaimAll(self.claim.clone()) };
        let wire::ClaimAll { namespace, holder, ttl_ms, value, .. } = self.claim.clone();
        Call::Claim(wire::Claim {
            namespace,
            name: name.clone(),
            holder,
            ttl_ms,
            value,
            ..wire::Claim::default()
        })
    }

    /// The acquire of the lowest name that is still missing.
    fn next_acquire(&self, now: Instant) -> Option<wire::Acquire> {
        let wire::ClaimAll { namespace, mut names, holder, ttl_ms, value, .. } = self.claim.clone();
        if !api::rules::planted!(NamesNotSorted) {
            names.sort();
        }
        let name = names.into_iter().find(|name| self.grant(name).is_none())?;
        let timeout_ms = self.timeout_at.map(|at| millis(now.until(at)));
        Some(wire::Acquire { namespace, name, holder, ttl_ms, value, timeout_ms, ..wire::Acquire::default() })
    }

    fn record(&mut self, now: Instant, result: &Result<Response, Error>) {
        match (result, &self.acquiring) {
            (Ok(Response::Granted { grant, instance, .. }), _) => {
                self.grants.insert(LeaseName::new(&grant.namespace, &grant.name, *instance), grant.clone());
            }
            (Ok(Response::Bulk(grants)), _) => grants.iter().for_each(|grant| self.record(now, grant)),
            (_, None) if self.waits_after_claim(now, result) => {}
            (Err(Error::Refused(problem)), Some(name)) => {
                self.failure = Some(Ok(Response::blocked(name.clone(), problem.clone())));
            }
            _ => self.failure = Some(result.clone()),
        }
    }

    /// Whether the request continues in the queues after its claim has failed.
    fn waits_after_claim(&self, now: Instant, result: &Result<Response, Error>) -> bool {
        let can_help = match result {
            Ok(Response::Reply(Reply::Blocked(wire::Blocked { problem, .. })))
            | Err(Error::Refused(problem)) => {
                matches!(problem.code, Code::Held | Code::Queued | Code::Cooldown | Code::Ending)
            }
            _ => self.timeout_at.is_none_or(|at| now < at),
        };
        can_help && !self.tries_once
    }
}

impl Machine {
    pub(super) fn begin_hold_all(
        &mut self,
        now: Instant,
        id: OpId,
        mut claim: wire::ClaimAll,
        timeout: Option<Duration>,
        ends: Option<Instant>,
    ) {
        spelling::compose_claim_all(&mut claim);
        if let Err(problem) = validate_names(&claim.names) {
            return self.out.push(Effect::Done { op: id, result: Err(Error::Refused(problem)) });
        }
        let op = self.next_own_op();
        let request = HoldAll {
            claim: wire::ClaimAll { instance: None, seq: None, ..claim },
            drawn: self.instances.drawn,
            tries_once: timeout == Some(Duration::ZERO),
            timeout_at: timeout.map(|timeout| now.after(timeout)),
            ends,
            grants: BTreeMap::new(),
            call: Some(op),
            acquiring: None,
            failure: None,
        };
        let limit = (!request.tries_once).then(|| now.after(CLAIM_DEADLINE));
        let (call, ends) = (request.claim_call(), [ends, limit].into_iter().flatten().min());
        self.hold_alls.insert(id, Box::new(request));
        self.begin(now, op, Request::Call(call), ends, Purpose::HoldAll(id));
    }

    /// Records the outcome of the claim or acquire `op`, which was made for the request `id`.
    pub(super) fn record_hold_all_call(
        &mut self,
        now: Instant,
        id: OpId,
        op: OpId,
        result: &Result<Response, Error>,
    ) {
        let Some(request) = self.hold_alls.get_mut(&id).filter(|request| request.call == Some(op)) else {
            return;
        };
        request.call = None;
        request.record(now, result);
        self.timers.set(Timer::HoldAll(id), Some(now));
    }

    /// Continues a request after an outcome or a loss.
    pub(super) fn hold_all_due(&mut self, now: Instant, id: OpId) {
        if let Some(failure) = self.hold_alls.get_mut(&id).and_then(|request| request.failure.take()) {
            return self.fail_hold_all(now, id, failure);
        }
        let Some(mut request) = self.hold_alls.remove(&id) else { return };
        if request.grants.iter().any(|(name, grant)| self.held_until(now, name, grant).is_none()) {
            // Keeping the other leases would mean waiting for a name that sorts before them, which
            // can deadlock.
            self.release_all(now, &mut request);
        }
        for (name, grant) in &request.grants {
            if let Some(lease) = self.leases.get_mut(name) {
                lease.hold_all = Some(id);
            }
            self.keep(now, name, grant.token);
        }
        if request.call.is_some() {
            self.hold_alls.insert(id, request);
            return;
        }
        let Some(acquire) = request.next_acquire(now) else {
            return self.complete_hold_all(now, id, &request);
        };
        let (op, ends) = (self.next_own_op(), request.ends);
        (request.call, request.acquiring) = (Some(op), Some(acquire.name.clone()));
        self.instances.drawn = request.drawn;
        self.hold_alls.insert(id, request);
        self.begin(now, op, Request::Call(Call::Acquire(acquire)), ends, Purpose::HoldAll(id));
    }

    /// Releases the grants of a request, and reports its failure.
    pub(super) fn fail_hold_all(&mut self, now: Instant, id: OpId, result: Result<Response, Error>) {
        self.abandon_hold_all(now, id);
        self.out.push(Effect::Done { op: id, result });
    }

    pub(super) fn abandon_hold_all(&mut self, now: Instant, id: OpId) {
        if let Some(mut request) = self.hold_alls.remove(&id) {
            self.release_all(now, &mut request);
        }
    }

    fn complete_hold_all(&mut self, now: Instant, id: OpId, request: &HoldAll) {
        let grants =
            request.claim.names.iter().filter_map(|name| request.grant(name)).map(|(name, grant)| {
                Ok(Response::Granted {
                    safe_until: self.held_until(now, name, grant),
                    grant: grant.clone(),
                    instance: name.instance(),
                })
            });
        let result = Ok(Response::Bulk(grants.collect()));
        self.out.push(Effect::Done { op: id, result });
    }

    fn release_all(&mut self, now: Instant, request: &mut HoldAll) {
        if let Some(op) = request.call.take() {
            self.abandon(now, op);
        }
        for (name, grant) in std::mem::take(&mut request.grants) {
            self.release_unwanted(now, &name, grant.token);
        }
    }

    /// The grant's `safe_until`, if it is held and can still be extended.
    fn held_until(&self, now: Instant, name: &LeaseName, grant: &wire::Grant) -> Option<Instant> {
        let lease = self.leases.get(name).filter(|lease| lease.extend_refusal.is_none())?;
        lease.belief().filter(|belief| belief.token() == grant.token && belief.is_held(now))?.safe_until()
    }
}
