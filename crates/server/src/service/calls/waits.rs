//! Calls that block: a *wait* completes when a lease is free, and an *acquire* when it is granted.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use api::wire::{Code, Problem};
use auth::identity::{self, Caller, Scope};
use lease::{Claim, DEADLINE_DEFAULT, Key, LeaseView, Quoted, Revision, Table, Ttl};
use replica::shares::Resource;
use replica::{Absence, AcquireOptions, Answer, PoolRequest, Read, Reading, Unavailable, WaitId};

use crate::service::observation::ObservedAcquire;
use crate::service::replies::refusals::{is_pool, lease_named, paused};
use crate::service::replies::unavailable::unavailable;
use crate::service::responder::AuditedResponder;
use crate::service::{
    CallResult, LeaseRequest, Responder, Service, parse, prepare, retry_after_ms, rights, stopping,
};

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
            let paused = during_pause(&self.key, table, at).filter(|_| trouble.is_none());
            problem =
                paused.or_else(|| Some(wait_timeout(&self.key, after, trouble, table.get(&self.key), at)));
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

// The errors for a wait or an acquire that timed out.
//
// | state | code | kind |
// |---|---|---|
// | the lease is held | `still_held`, with the holder | refused |
// | new grants are paused, or the pool has another size | `still_held` | refused |
// | the lease is free, or there is no leader | `no_leader` or similar | unavailable |
// | this member is behind the requested revision | `behind` | unavailable |
//
// A client that gets `still_held` assumes that the holder is doing the work. A free lease must
// therefore never be reported as held.

/// The deadline for reading the lease after an acquire has timed out.
const READ_WITHIN: Ttl = Ttl::from_millis(500);

/// The error for a timed-out wait. `trouble` is set if this member is unavailable, and gives the
/// reason.
pub(in crate::service) fn wait_timeout(
    key: &Key,
    after: Option<Revision>,
    trouble: Option<Unavailable>,
    view: Option<LeaseView>,
    at: Reading,
) -> Problem {
    if let Some(after) = after.filter(|after| *after > at.revision) {
        return behind_revision(after, at);
    }
    if is_free(view.as_ref()) {
        return undecided(key, at);
    }
    if let Some(why) = trouble {
        return unavailable(why, rand::random());
    }
    still_held(key, view, at, |lease, by| {
        format!("{lease} was not free within the wait's timeout_ms; it is held{by}: wait again")
    })
}

/// The error for a timed-out acquire.
fn acquire_timeout(key: &Key, view: Option<LeaseView>, at: Reading) -> Problem {
    if is_free(view.as_ref()) {
        return undecided(key, at);
    }
    still_held(key, view, at, |lease, by| {
        let holder = if by.is_empty() { by } else { format!("; it is held{by}") };
        format!("it was not this call's turn for {lease} within its timeout_ms{holder}: acquire it again")
    })
}

/// The error for a timed-out acquire of a slot.
fn pool_timeout(key: &Key, slots: u32, table: &Table, at: Reading) -> Problem {
    if let Some(size) = table.pool_size(key).filter(|size| *size != slots) {
        let problem = still_held(key, None, at, |lease, _| {
            format!(
                "{lease} is in use as a pool of {size}, so a caller with the size {slots} gets no slot until \
                 those callers have stopped: give every caller the same size"
            )
        });
        return problem.in_field("slots");
    }
    let mut keys = (0..slots).filter_map(|slot| key.pool_slot(slot));
    if let Some(free) = keys.find(|slot| table.is_free(slot)) {
        return undecided(&free, at);
    }
    still_held(key, None, at, |lease, _| {
        format!("{lease} had no free slot (of {slots}) within the call's timeout_ms: acquire it again")
    })
}

/// The error for a call that has timed out because new grants are paused, if they are.
pub(in crate::service) fn during_pause(key: &Key, table: &Table, at: Reading) -> Option<Problem> {
    let remaining = table.pause_left().filter(|_| is_free(table.get(key).as_ref()))?;
    let problem = paused(Code::StillHeld, &lease_named(key.name.as_str(), key.namespace.as_str()), remaining);
    Some(Problem { revision: Some(at.revision.0), ..problem })
}

impl Service {
    /// Responds to a timed-out acquire, which the leader cancelled at the revision in `at`. Older
    /// local state may show the wrong holder, so in that case the lease is read after a read
    /// barrier.
    pub(in crate::service) fn respond_timed_out(
        &self,
        key: Key,
        slots: Option<u32>,
        at: Reading,
        responder: impl Responder,
    ) {
        let explain = move |table: &Table, at| {
            during_pause(&key, table, at).unwrap_or_else(|| match slots {
                Some(slots) => pool_timeout(&key, slots, table, at),
                None => acquire_timeout(&key, table.get(&key), at),
            })
        };
        let mut problem = None;
        self.backend
            .peek(&mut |table, own| problem = (at.revision <= own.revision).then(|| explain(table, own)));
        if let Some(problem) = problem {
            return responder.reject(problem);
        }
        self.backend.read(Read {
            stale: false,
            deadline: READ_WITHIN,
            reply: Box::new(move |read| {
                responder.respond(match read {
                    Ok((table, at)) => CallResult::refused(explain(table, at)),
                    Err(why) => CallResult::Unavailable(why),
                });
            }),
        });
    }
}

fn is_free(view: Option<&LeaseView>) -> bool {
    view.is_none_or(|view| view.grant.is_none() && view.cooldown.is_none())
}

/// The error for a free lease that the cluster could not grant in time.
fn undecided(key: &Key, at: Reading) -> Problem {
    let lease = lease_named(key.name.as_str(), key.namespace.as_str());
    let message = format!(
        "{lease} is free, but the cluster could not grant it in time, which can happen just after a \
         start or a leader change. Nothing was done; retry, or allow more time"
    );
    let after = retry_after_ms(Ttl::from_millis(300), rand::random());
    let problem = Problem::new(Code::NoLeader, message).retry_after_ms(after);
    Problem { revision: Some(at.revision.0), ..problem }
}

fn still_held(
    key: &Key,
    view: Option<LeaseView>,
    at: Reading,
    say: impl FnOnce(String, String) -> String,
) -> Problem {
    let grant = view.and_then(|view| view.grant);
    let by = grant.as_ref().map(|grant| format!(" by {}", Quoted(grant.holder.as_str()))).unwrap_or_default();
    let message = say(lease_named(key.name.as_str(), key.namespace.as_str()), by);
    Problem {
        holder: grant.as_ref().map(|grant| grant.holder.as_str().to_owned()),
        token: grant.as_ref().map(|grant| grant.token.as_u64()),
        remaining_ms: grant.as_ref().map(|grant| at.now.until(grant.deadline).as_millis()),
        revision: Some(at.revision.0),
        ..Problem::new(Code::StillHeld, message)
    }
}

/// The error for a member that has not reached the requested revision. That revision may or may not
/// exist elsewhere.
fn behind_revision(after: Revision, at: Reading) -> Problem {
    let (wanted, own) = (after.0, at.revision.0);
    let message = format!(
        "this member is at revision {own}, but the wait needs revision {wanted}: wait again, or use another \
         member"
    );
    let problem = Problem::new(Code::Behind, message);
    let problem = problem.retry_after_ms(retry_after_ms(Ttl::from_millis(300), rand::random()));
    Problem { revision: Some(own), ..problem }
}
