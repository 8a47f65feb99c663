//! The queue behind a lock or an election. It follows the recipe of etcd's Go client, so that both
//! kinds of client can share a lock.
//!
//! Each contender has the key `NAME/LEASE`. The key with the lowest `create_revision` is first, and
//! holds the lock. Every other contender watches the key just before its own.

use std::sync::Arc;
use std::time::Duration;

use lease::keys::{Branch, Bytes, Compare, Entry, KeyRange, Operation, Relation, Response, Target};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::call::Call;
use crate::error::Error;
use crate::key_watch::Changes;
use crate::kv::execute::{Executed, execute};
use crate::kv::translate::unresolved;
use crate::leases::grants;
use crate::service::Service;

/// The TTL of the lease that a contender without one gets, as in etcd.
const DEFAULT_LEASE_SECONDS: i64 = 60;
/// How long a waiter pauses if it cannot read the queue.
const PAUSE: Duration = Duration::from_millis(100);
/// How long a contender that has given up tries to delete its key.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long that may delay the response of a stopping member.
const STOP_DELAY_MAX: Duration = Duration::from_secs(2);

/// A contender's key in a queue.
#[derive(Clone)]
pub(super) struct Place {
    queue: KeyRange,
    pub(super) key: Bytes,
    pub(super) lease: i64,
    pub(super) create_revision: i64,
    /// The revision at which this call wrote the key. It is above `create_revision` if an earlier call
    /// created the key.
    pub(super) joined: i64,
}

/// The keys of a queue at one revision.
pub(super) struct Contenders {
    pub(super) revision: i64,
    pub(super) entries: Vec<Arc<Entry>>,
}

impl Contenders {
    /// Reads them linearizably.
    pub(super) async fn read<S: Service>(call: &Call<S>, queue: &KeyRange) -> Result<Contenders, Error> {
        let branch = Branch { success: vec![range(queue)], ..Branch::default() };
        execute(call, branch, None).await.map(Contenders::of_last_range)
    }

    /// Like [`Contenders::read`], for a call without a deadline. It outlasts elections and overload.
    pub(super) async fn read_with_retries<S: Service>(
        call: &Call<S>,
        queue: &KeyRange,
    ) -> Result<Contenders, Error> {
        loop {
            match Contenders::read(&call.next_step(), queue).await {
                Err(Error::NoLeader | Error::TooManyRequests) => {}
                result => return result,
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    pub(super) fn first(&self) -> Option<&Arc<Entry>> {
        self.entries.iter().min_by_key(|entry| entry.create_revision)
    }

    fn of_last_range(mut executed: Executed) -> Contenders {
        let entries = match executed.branch.responses.pop() {
            Some(Response::Range { entries, .. }) => entries,
            _ => Vec::new(),
        };
        Contenders { revision: executed.revision, entries }
    }

    fn get(&self, key: &[u8]) -> Option<&Arc<Entry>> {
        self.entries.iter().find(|entry| *entry.key == *key)
    }
}

/// The keys of the queue `name`.
pub(super) fn keys_of(name: &[u8]) -> KeyRange {
    KeyRange::prefix([name, b"/"].concat())
}

/// Joins the queue, and waits until the caller is first. Returns its place, and the revision at which
/// it was first. If the call fails or is dropped after it has joined, the caller leaves the queue.
pub(super) async fn acquire<S: Service>(
    call: &Call<S>,
    name: &[u8],
    lease: i64,
    value: Vec<u8>,
) -> Result<(Place, i64), Error> {
    let (call, queue) = (call.next_step(), keys_of(name));
    let (mut sender, receiver) = oneshot::channel();
    // The task outlives a dropped call, so that it learns of its key and can delete it.
    tokio::spawn(async move {
        let (place, contenders) = match join(&call, queue, lease, value).await {
            Ok(joined) => joined,
            Err(error) => return drop(sender.send(Err(error))),
        };
        call.charge.release();
        let result = tokio::select! {
            biased;
            () = sender.closed() => Err(Error::Timeout),
            result = wait(&call, &place, contenders) => result,
            error = call.interrupted(call.tolerated_contact()) => Err(error),
        };
        let mut leaving = Box::pin(leave_with_retries(&call, &place));
        // A stopping member waits for pending responses, but not for this task.
        let has_left = result == Err(Error::Stopped) && timeout(STOP_DELAY_MAX, &mut leaving).await.is_ok();
        let is_first = result.is_ok();
        let is_delivered = sender.send(result.map(|revision| (place.clone(), revision))).is_ok();
        let holds_lock = is_first && is_delivered;
        if !holds_lock && !has_left {
            leaving.await;
        }
    });
    receiver.await.unwrap_or(Err(Error::Timeout))
}

/// Puts the caller's key. An existing key keeps its place, but gets a new `mod_revision`, which
/// protects it from the [`leave`] of an earlier call.
async fn join<S: Service>(
    call: &Call<S>,
    queue: KeyRange,
    lease: i64,
    value: Vec<u8>,
) -> Result<(Place, Contenders), Error> {
    let lease = if lease == 0 { grants::claim(call, 0, DEFAULT_LEASE_SECONDS).await?.id } else { lease };
    // Go writes a negative number with a sign.
    let id = format!("{}{:x}", if lease < 0 { "-" } else { "" }, lease.unsigned_abs());
    let key: Bytes = [&*queue.key, id.as_bytes()].concat().into();
    let put = Operation::Put { key: key.clone(), value: Some(value.into()), lease: unresolved(lease) };
    let branch = Branch { success: vec![put, range(&queue)], ..Branch::default() };
    let contenders = Contenders::of_last_range(execute(call, branch, None).await?);
    let create_revision = contenders.get(&key).ok_or(Error::Timeout)?.create_revision;
    Ok((Place { queue, key, lease, create_revision, joined: contenders.revision }, contenders))
}

/// Waits until a linearizable read shows that `place` exists and is first. Returns its revision.
async fn wait<S: Service>(call: &Call<S>, place: &Place, mut contenders: Contenders) -> Result<i64, Error> {
    loop {
        if contenders.get(&place.key).is_none_or(|own| own.create_revision != place.create_revision) {
            return Err(Error::SessionExpired);
        }
        let Contenders { revision, entries } = contenders;
        let earlier = entries.into_iter().filter(|entry| entry.create_revision < place.create_revision);
        let Some(previous) = earlier.max_by_key(|entry| entry.create_revision) else { return Ok(revision) };
        tokio::select! {
            deleted = deletion(call, &previous.key, revision) => deleted?,
            deleted = deletion(call, &place.key, revision) => deleted?,
        }
        contenders = Contenders::read_with_retries(call, &place.queue).await?;
    }
}

/// Waits until `key` may have been deleted after `revision`.
async fn deletion<S: Service>(call: &Call<S>, key: &Bytes, revision: i64) -> Result<(), Error> {
    let changes = Changes::after(call, KeyRange::one(key.clone()), revision)?;
    while changes.next().await?.is_some_and(|page| page.iter().all(|change| change.after.is_some())) {}
    Ok(())
}

/// Repeats [`leave`] through elections and overload. If that fails too, the key ends with its lease.
async fn leave_with_retries<S: Service>(call: &Call<S>, place: &Place) {
    let deadline = Instant::now() + LEAVE_TIMEOUT;
    while let Err(Error::NoLeader | Error::TooManyRequests | Error::Timeout) =
        execute(&call.next_step(), leave(place), None).await
        && Instant::now() < deadline
    {
        tokio::time::sleep(PAUSE).await;
    }
}

/// Deletes the key of a call that did not get the lock. Clients repeat such calls with the same lease,
/// so this must spare a key that another call may have reported as first:
///
/// * a later call has changed the key's `mod_revision`;
/// * an earlier call may hold the lock, if it created the key and the key is first.
fn leave(place: &Place) -> Branch {
    let own = KeyRange::one(place.key.clone());
    let mut delete = Operation::Delete(own.clone());
    if place.joined != place.create_revision {
        let target = Target::Create(place.create_revision - 1);
        let is_first = Compare { keys: place.queue.clone(), relation: Relation::Greater, target };
        delete = Operation::Branch(Branch {
            compares: vec![is_first],
            success: Vec::new(),
            failure: vec![delete],
        });
    }
    let is_unchanged = Compare { keys: own, relation: Relation::Equal, target: Target::Mod(place.joined) };
    Branch { compares: vec![is_unchanged], success: vec![delete], failure: Vec::new() }
}

fn range(queue: &KeyRange) -> Operation {
    Operation::Range { keys: queue.clone(), revision: 0 }
}

#[cfg(test)]
mod tests;
