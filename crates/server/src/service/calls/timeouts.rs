//! The errors for a wait or an acquire that timed out.
//!
//! | state | code | kind |
//! |---|---|---|
//! | the lease is held | `still_held`, with the holder | refused |
//! | new grants are paused, or the pool has another size | `still_held` | refused |
//! | the lease is free, or there is no leader | `no_leader` or similar | unavailable |
//! | this member is behind the requested revision | `behind` | unavailable |
//!
//! A client that gets `still_held` assumes that the holder is doing the work. A free lease must
//! therefore never be reported as held.

use api::wire::{Code, Problem};
use lease::{Key, LeaseView, Quoted, Revision, Table, Ttl};
use replica::{Read, Reading, Unavailable};

use crate::service::replies::refusals::{lease_named, paused};
use crate::service::replies::unavailable::unavailable;
use crate::service::{CallResult, Responder, Service, retry_after_ms};

/// The deadline for reading the lease after an acquire has timed out.
const READ_WITHIN: Ttl = Ttl::from_millis(500);

/// The error for a timed-out wait. `trouble` is set if this member is unavailable, and gives the
/// reason.
pub(in crate::service) fn wait(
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
fn acquire(key: &Key, view: Option<LeaseView>, at: Reading) -> Problem {
    if is_free(view.as_ref()) {
        return undecided(key, at);
    }
    still_held(key, view, at, |lease, by| {
        let holder = if by.is_empty() { by } else { format!("; it is held{by}") };
        format!("it was not this call's turn for {lease} within its timeout_ms{holder}: acquire it again")
    })
}

/// The error for a timed-out acquire of a slot.
fn pool(key: &Key, slots: u32, table: &Table, at: Reading) -> Problem {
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
                Some(slots) => pool(&key, slots, table, at),
                None => acquire(&key, table.get(&key), at),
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

#[cfg(test)]
mod tests;
