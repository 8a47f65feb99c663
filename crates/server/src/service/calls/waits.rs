//! Calls that block: a *wait* completes when a lease is free, and an *acquire* when it is granted.

use std::sync::Arc;
use std::time::Duration;

use api::wire::Problem;
use lease::{Claim, DEADLINE_DEFAULT, Key, Revision};
use replica::shares::Resource;
use replica::{Absence, AcquireOptions, Answer, PoolRequest, WaitId};

use super::timeouts;
use crate::identity::{self, Caller, Scope};
use crate::service::observation::ObservedAcquire;
use crate::service::replies::refusals::{is_pool, lease_named};
use crate::service::responder::AuditedResponder;
use crate::service::{CallResult, LeaseRequest, Responder, Service, parse, prepare, rights, stopping};

/// A handle to a pending wait or acquire.
pub(crate) struct PendingWait {
    service: Arc<Service>,
    id: WaitId,
    key: Key,
    what: WaitKind,
    observed: Option<Arc<ObservedAcquire>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WaitKind {
    /// Completes when the lease is free. If `after` is set, the revision must be at least `after`.
    Wait { after: Option<Revision> },
    /// Completes when the lease is granted to the caller. A caller without an instance of its own
    /// cannot return to its queue position.
    Acquire { can_return: bool, is_direct: bool },
}

/// A validated acquire.
struct PreparedAcquire {
    request: LeaseRequest,
    claim: Claim,
    pool: Option<PoolRequest>,
    timeout: Option<Duration>,
}

impl PreparedAcquire {
    fn of(acquire: api::wire::Acquire) -> Result<PreparedAcquire, Problem> {
        let slots = acquire.slots;
        // A pool cannot be claimed, so an acquire with a timeout of 0 means "try once". That
        // attempt still needs time for a round trip.
        let waits = slots.is_none() || acquire.timeout_ms != Some(0);
        let timeout =
            parse::timeout(if waits { acquire.timeout_ms } else { Some(DEADLINE_DEFAULT.as_millis()) })?;
        let (request, claim) = prepare::acquire(acquire)?;
        let slots = slots.map(|slots| parse::slots(&claim.key, slots)).transpose()?;
        Ok(PreparedAcquire { request, claim, pool: slots.map(|slots| PoolRequest { slots, waits }), timeout })
    }
}

impl Service {
    /// Starts a wait, and returns its handle and timeout. `responder` gets the result unless the
    /// wait is cancelled.
    ///
    /// # Errors
    /// The call was rejected. `responder` gets nothing.
    pub(crate) fn wait(
        self: &Arc<Self>,
        caller: &Caller,
        wait: &api::wire::Wait,
        responder: impl Responder,
    ) -> Result<(PendingWait, Option<Duration>), Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        let scope = Scope::Lease { namespace: &wait.namespace, name: &wait.name, holder: None };
        let slot = self.permit(caller, identity::Operation::Wait, scope)?.share;
        let key = parse::key(&wait.namespace, &wait.name)?;
        let timeout = parse::timeout(wait.timeout_ms)?;
        if let Some(size) = self.size_in_use(&key) {
            return Err(is_pool(&lease_named(&wait.name, &wait.namespace), size));
        }
        let reply = Box::new(move |waited| {
            drop(slot);
            responder.respond(CallResult::Waited(waited));
        });
        let after = wait.after.map(Revision);
        let id = self.backend.wait(key.clone(), after, reply);
        Ok((
            PendingWait {
                service: Arc::clone(self),
                id,
                key,
                what: WaitKind::Wait { after },
                observed: None,
            },
            timeout,
        ))
    }

    /// Starts an acquire, and returns its handle and timeout. `responder` gets the result.
    ///
    /// # Errors
    /// The call was rejected. `responder` gets nothing.
    pub(crate) fn acquire(
        self: &Arc<Self>,
        caller: &Caller,
        acquire: api::wire::Acquire,
        responder: impl Responder,
    ) -> Result<(PendingWait, Option<Duration>), Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        let api::wire::Acquire { namespace, name, holder, .. } = &acquire;
        let scope = Scope::Lease { namespace, name, holder: Some(holder) };
        let mut permit = self.permit(caller, identity::Operation::Claim, scope)?;
        let is_direct = acquire.direct == Some(true);
        let is_standby = acquire.standby == Some(true);
        let what = WaitKind::Acquire { can_return: acquire.instance.is_some(), is_direct };
        let prepared = caller.take(Resource::Acquires).map_err(rights::exhausted).and_then(|slot| {
            permit.share = slot;
            PreparedAcquire::of(acquire)
        });
        let PreparedAcquire { request, claim, pool, timeout } = match prepared {
            Ok(prepared) => prepared,
            Err(problem) => {
                permit.finish(identity::AuditOutcome::of(&problem), None);
                return Err(problem);
            }
        };
        let responder = AuditedResponder::for_acquire(permit, responder);
        let key = claim.key.clone();
        let (service, asks) = (Arc::downgrade(self), key.clone());
        let standby = is_standby.then(|| Box::new(self.standbys.add(&key)));
        let observed = ObservedAcquire::new(self, caller, &claim, is_standby, pool.is_some()).map(Arc::new);
        let observer = observed.clone();
        let reply = move |answer| {
            drop(standby);
            let service = service.upgrade();
            if let (Some(observer), Some(service)) = (observer, &service) {
                observer.finish(service, &asks, Some(&answer));
            }
            match (answer, service) {
                (Answer::NotGranted { at }, Some(service)) => {
                    service.respond_timed_out(asks, pool.map(|pool| pool.slots), at, responder)
                }
                (answer, _) => responder.respond(CallResult::Answered { request, answer }),
            }
        };
        let options = AcquireOptions { pool, is_direct };
        let id = self.backend.acquire(caller.credential(), claim, options, Box::new(reply));
        Ok((PendingWait { service: Arc::clone(self), id, key, what, observed }, timeout))
    }
}

impl PendingWait {
    /// Lets an acquire keep its queue position for a while, however it ends. Call it directly before
    /// ending the call.
    pub(crate) fn keep_place(&self, absence: Absence) {
        if matches!(self.what, WaitKind::Acquire { can_return: true, .. }) {
            self.service.backend.keep_place(self.id, absence);
        }
    }

    /// Cancels the call. An acquire loses its queue position unless that is kept, and its responder
    /// still gets a result.
    pub(crate) fn cancel(&self) {
        if self.is_acquire() {
            self.service.backend.give_up(self.id);
        } else {
            self.service.backend.cancel(self.id);
        }
    }

    /// Ends the call because its connection closed. An acquire keeps its queue position for a
    /// while, so that the client can resume.
    pub(crate) fn leave(&self) {
        if self.is_acquire() {
            self.service.backend.leave(self.id);
        } else {
            self.service.backend.cancel(self.id);
        }
        if let Some(observed) = &self.observed {
            observed.finish(&self.service, &self.key, None);
        }
    }

    /// Cancels the call at its timeout. For a wait, returns the error to send.
    ///
    /// Returns `None` for an acquire, because its responder gets the result. If no result arrives
    /// within [`crate::service::CANCEL_SLACK`], the outcome is unknown.
    pub(crate) fn time_out(&self) -> Option<Problem> {
        self.cancel();
        let WaitKind::Wait { after } = self.what else { return None };
        let trouble = self.service.backend.status().trouble;
        let mut problem = None;
        self.service.backend.peek(&mut |table, at| {
            let paused = timeouts::during_pause(&self.key, table, at).filter(|_| trouble.is_none());
            problem =
                paused.or_else(|| Some(timeouts::wait(&self.key, after, trouble, table.get(&self.key), at)));
        });
        problem
    }

    /// Whether this is an acquire with the field `direct`.
    pub(crate) fn is_direct(&self) -> bool {
        matches!(self.what, WaitKind::Acquire { is_direct: true, .. })
    }

    /// Whether this is an acquire rather than a wait.
    pub(crate) fn is_acquire(&self) -> bool {
        matches!(self.what, WaitKind::Acquire { .. })
    }
}
