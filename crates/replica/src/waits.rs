//! A *wait* is a request to be notified once a lease is free. Unlike an acquire, it does not claim
//! the lease.
//!
//! ```text
//! register ──▶ pending ──barrier passed, or revision reached──▶ lease free? ──yes──▶ answered
//!                 │                                                 │ no                ▲
//!                 └─ the revision does not exist: rejected       watching ──freed───────┘
//! ```
//!
//! Waits are level-triggered: a wait is answered if the lease *is* free at the end of a batch. A
//! lease that is freed and granted again in one batch triggers none. Checking and registering
//! happen together under the table's lock, so no release is missed.
//!
//! Each wait is answered at most once, and never after [`Waits::cancel`] has returned true.

use std::collections::{BTreeMap, BTreeSet};

use lease::{Key, Revision, WAITS_MAX};

use crate::response::{Reading, ReplyFn, WaitOutcome};
use crate::shares::with_reserve;

/// All waits of one member. The caller supplies the table lookups.
pub(crate) struct Waits {
    /// The most waits allowed.
    capacity: usize,
    waits: BTreeMap<u64, Wait>,
    by_key: BTreeMap<Key, BTreeSet<u64>>,
    by_revision: BTreeSet<(Revision, u64)>,
}

impl Default for Waits {
    fn default() -> Waits {
        Waits {
            capacity: with_reserve(WAITS_MAX),
            waits: BTreeMap::new(),
            by_key: BTreeMap::new(),
            by_revision: BTreeSet::new(),
        }
    }
}

struct Wait {
    key: Key,
    /// The minimum revision. If the request names none, it is set when the barrier passes.
    after: Option<Revision>,
    reply: ReplyFn<WaitOutcome>,
}

/// The waits to answer once the lock is released.
pub(crate) type DueWaits = Vec<ReplyFn<WaitOutcome>>;

impl Waits {
    /// The number of waits.
    pub(crate) fn len(&self) -> usize {
        self.waits.len()
    }

    /// Whether wait `id` is still registered.
    pub(crate) fn contains(&self, id: u64) -> bool {
        self.waits.contains_key(&id)
    }

    /// Whether the limit is reached.
    pub(crate) fn is_full(&self) -> bool {
        self.len() >= self.capacity
    }

    #[cfg(test)]
    pub(crate) fn set_capacity(&mut self, capacity: usize) {
        self.capacity = capacity;
    }

    /// Registers a wait without checking it. It becomes active at revision `after`, or by default
    /// when its barrier passes.
    pub(crate) fn register(
        &mut self,
        id: u64,
        key: Key,
        after: Option<Revision>,
        reply: ReplyFn<WaitOutcome>,
    ) {
        self.by_revision.extend(after.map(|after| (after, id)));
        self.waits.insert(id, Wait { key, after, reply });
    }

    /// Activates a wait after its barrier has passed at `at`. Returns its answer if the lease is
    /// free, or if its revision does not exist yet.
    pub(crate) fn admit(
        &mut self,
        id: u64,
        at: Reading,
        is_free: impl Fn(&Key) -> bool,
    ) -> Option<(ReplyFn<WaitOutcome>, WaitOutcome)> {
        let wait = self.waits.get_mut(&id)?;
        match wait.after {
            Some(after) if after > at.revision => {
                self.take(id).map(|reply| (reply, WaitOutcome::Ahead { after, newest: at.revision }))
            }
            // The revision was applied before the barrier passed, so the wait is already active.
            Some(_) => None,
            None => {
                wait.after = Some(at.revision);
                self.watch_or_answer(id, is_free).map(|reply| (reply, WaitOutcome::Free(at)))
            }
        }
    }

    /// Returns the waits that are due after a batch. A wait is due if its key is free, and either
    /// the key is in `freed` or the wait's revision has just been reached.
    pub(crate) fn batch_applied(
        &mut self,
        freed: &[Key],
        revision: Revision,
        is_free: impl Fn(&Key) -> bool,
    ) -> DueWaits {
        let mut due = DueWaits::new();
        for key in freed.iter().filter(|key| is_free(key)) {
            let ids = self.by_key.remove(key).unwrap_or_default();
            due.extend(ids.into_iter().filter_map(|id| self.waits.remove(&id)).map(|wait| wait.reply));
        }
        while let Some(&(after, id)) = self.by_revision.first().filter(|(after, _)| *after <= revision) {
            self.by_revision.remove(&(after, id));
            due.extend(self.watch_or_answer(id, &is_free));
        }
        due
    }

    /// Checks every wait again after a snapshot has replaced the state.
    pub(crate) fn recheck(&mut self, revision: Revision, is_free: impl Fn(&Key) -> bool) -> DueWaits {
        let mut keys: Vec<Key> = self.by_key.keys().cloned().collect();
        lease::planted!(WaitsNotRechecked => keys = Vec::new());
        self.batch_applied(&keys, revision, is_free)
    }

    /// Cancels a wait. Returns false if it is no longer registered.
    pub(crate) fn cancel(&mut self, id: u64) -> bool {
        self.take(id).is_some()
    }

    /// Removes all waits. The caller must answer them.
    pub(crate) fn drain(&mut self) -> DueWaits {
        let waits = std::mem::take(self);
        waits.waits.into_values().map(|wait| wait.reply).collect()
    }

    /// Removes one wait. The caller must answer it.
    pub(crate) fn take(&mut self, id: u64) -> Option<ReplyFn<WaitOutcome>> {
        let wait = self.waits.remove(&id)?;
        if let Some(after) = wait.after {
            self.by_revision.remove(&(after, id));
        }
        if let Some(ids) = self.by_key.get_mut(&wait.key) {
            ids.remove(&id);
            if ids.is_empty() {
                self.by_key.remove(&wait.key);
            }
        }
        Some(wait.reply)
    }

    fn watch_or_answer(&mut self, id: u64, is_free: impl Fn(&Key) -> bool) -> Option<ReplyFn<WaitOutcome>> {
        let wait = self.waits.get(&id)?;
        if is_free(&wait.key) && !lease::planted!(WaitAfterRead) {
            return self.waits.remove(&id).map(|wait| wait.reply);
        }
        self.by_key.entry(wait.key.clone()).or_default().insert(id);
        None
    }
}

/// Notifies the due waits that their lease is free.
pub(crate) fn notify_free(due: DueWaits, reading: Reading) {
    for reply in due {
        reply(WaitOutcome::Free(reading));
    }
}

// promise:waiting-in-order
#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use lease::{Name, Namespace};

    use super::*;

    type Notifications = Arc<Mutex<Vec<u64>>>;

    fn key(name: &str) -> Key {
        let namespace = Namespace::parse("n").unwrap_or_else(|error| panic!("{error}"));
        let name = Name::parse(name).unwrap_or_else(|error| panic!("{error}"));
        Key { namespace, name }
    }

    fn wait(waits: &mut Waits, told: &Notifications, id: u64, name: &str, after: Option<u64>) {
        let told = Arc::clone(told);
        waits.register(
            id,
            key(name),
            after.map(Revision),
            Box::new(move |_| told.lock().unwrap_or_else(|e| e.into_inner()).push(id)),
        );
    }

    fn told(due: DueWaits, told: &Notifications) -> Vec<u64> {
        notify_free(due, Reading::default());
        std::mem::take(&mut *told.lock().unwrap_or_else(|e| e.into_inner()))
    }

    fn at(revision: u64) -> Reading {
        Reading { revision: Revision(revision), ..Reading::default() }
    }

    #[test]
    fn freeing_batch_answers_the_wait() {
        let (mut waits, list) = (Waits::default(), Notifications::default());
        wait(&mut waits, &list, 1, "a", None);
        assert!(waits.admit(1, at(5), |_| false).is_none());
        assert!(told(waits.batch_applied(&[key("b")], Revision(6), |_| true), &list).is_empty());
        assert_eq!(told(waits.batch_applied(&[key("a")], Revision(7), |_| true), &list), [1]);
        assert_eq!(waits.len(), 0);
    }

    #[test]
    fn lease_regranted_in_the_same_batch_triggers_no_wait() {
        let (mut waits, list) = (Waits::default(), Notifications::default());
        wait(&mut waits, &list, 1, "a", None);
        assert!(waits.admit(1, at(5), |_| false).is_none());
        assert!(told(waits.batch_applied(&[key("a")], Revision(7), |_| false), &list).is_empty());
        assert_eq!(waits.len(), 1);
    }

    #[test]
    fn wait_is_checked_once_its_revision_is_applied() {
        let (mut waits, list) = (Waits::default(), Notifications::default());
        wait(&mut waits, &list, 1, "a", Some(9));
        assert!(
            told(waits.batch_applied(&[], Revision(8), |_| true), &list).is_empty(),
            "the state is too old"
        );
        assert_eq!(told(waits.batch_applied(&[], Revision(9), |_| true), &list), [1]);
    }

    #[test]
    fn wait_for_a_future_revision_is_rejected() {
        let (mut waits, list) = (Waits::default(), Notifications::default());
        for id in [1, 2] {
            wait(&mut waits, &list, id, "a", Some(9));
        }
        let (_, said) =
            waits.admit(1, at(8), |_| true).unwrap_or_else(|| panic!("the future revision was accepted"));
        assert_eq!(said, WaitOutcome::Ahead { after: Revision(9), newest: Revision(8) });
        // The second wait's revision is applied before its barrier passes.
        assert!(told(waits.batch_applied(&[], Revision(9), |_| false), &list).is_empty());
        assert!(waits.admit(2, at(9), |_| false).is_none());
        assert_eq!(told(waits.batch_applied(&[key("a")], Revision(10), |_| true), &list), [2]);
        assert!(waits.by_key.is_empty() && waits.by_revision.is_empty(), "nothing is left behind");
    }

    #[test]
    fn cancelled_wait_is_never_answered() {
        let (mut waits, list) = (Waits::default(), Notifications::default());
        wait(&mut waits, &list, 1, "a", Some(9));
        wait(&mut waits, &list, 2, "a", None);
        assert!(waits.admit(2, at(3), |_| false).is_none());
        assert!(waits.cancel(1) && waits.cancel(2) && !waits.cancel(2));
        assert!(told(waits.batch_applied(&[key("a")], Revision(9), |_| true), &list).is_empty());
        assert!(waits.by_key.is_empty() && waits.by_revision.is_empty(), "nothing is left behind");
    }
}
