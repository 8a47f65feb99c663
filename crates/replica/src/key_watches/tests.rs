use std::sync::atomic::{AtomicUsize, Ordering};

use lease::batches::{Batch, Command, Request};
use lease::keys::{Branch, Operation, PutLease, Txn};
use lease::{CLUSTER_VERSION_KNOWN, KEY_HISTORY_BYTES_MAX, Recovery, Time};

use super::*;

/// A table with its watches, and the number of wake-ups so far.
struct Rig {
    table: Table,
    watches: KeyWatches,
    woken: Arc<AtomicUsize>,
}

fn namespace() -> Namespace {
    Namespace::parse("etcd").unwrap()
}

impl Rig {
    fn new() -> Rig {
        let mut rig = Rig { table: Table::new(0), watches: KeyWatches::default(), woken: Arc::default() };
        rig.apply(Command::initialize(CLUSTER_VERSION_KNOWN, None));
        rig
    }

    fn apply(&mut self, command: Command) {
        let requests = vec![Request::new(None, command)];
        let applied = self.table.apply_batch(1, &Batch::new(1, Time::ZERO, 0, requests));
        self.watches.on_applied(&applied.changed_keys, &self.table).iter().for_each(|wake| wake());
    }

    /// Returns the put's revision.
    fn put(&mut self, key: &str, bytes: usize) -> i64 {
        let (key, value) = (key.as_bytes().into(), Some(vec![0; bytes].into()));
        let success = vec![Operation::Put { key, value, lease: PutLease::None }];
        self.apply(Command::Txn(Txn::new(namespace(), Branch { success, ..Branch::default() }).unwrap()));
        self.table.keyspace(&namespace()).revision()
    }

    /// Writes another key until the history has dropped everything earlier.
    fn flood(&mut self) {
        (0..=KEY_HISTORY_BYTES_MAX / 50_000).for_each(|_| _ = self.put("other", 50_000));
    }

    fn watch(&mut self, id: u64, keys: KeyRange, start: i64) {
        let woken = Arc::clone(&self.woken);
        let wake = Arc::new(move || _ = woken.fetch_add(1, Ordering::Relaxed));
        self.watches.watch(id, namespace(), keys, start, self.table.keyspace(&namespace()).revision(), wake);
    }

    /// Pulls until the watch is idle, and returns the revisions of its changes.
    fn drain(&mut self, id: u64) -> Result<Vec<i64>, KeyWatchError> {
        let mut revisions = Vec::new();
        loop {
            let page = self.watches.pull(id, &self.table, 1)?;
            revisions.extend(page.changes.iter().map(|change| change.revision));
            if !page.more {
                return Ok(revisions);
            }
        }
    }

    /// Applies the first entry after a promotion of the database.
    fn promote(&mut self, term: u32) {
        self.watches.rouse_all(&self.table);
        self.watches.carry_over_recovery(&self.table);
        self.table.begin_term(term, true);
    }

    fn wakes(&self) -> usize {
        self.woken.swap(0, Ordering::Relaxed)
    }
}

fn both() -> [KeyRange; 2] {
    [KeyRange::one(*b"lock/1"), KeyRange::prefix(*b"lock/")]
}

#[test]
fn idle_watch_is_woken_once_and_only_by_its_keys() {
    for keys in both() {
        let mut rig = Rig::new();
        rig.watch(1, keys, 2);
        assert_eq!(rig.drain(1), Ok(vec![]));
        rig.put("lock", 0);
        rig.put("lock0", 0);
        rig.flood();
        assert_eq!((rig.wakes(), rig.drain(1)), (0, Ok(vec![])));
        let revisions = vec![rig.put("lock/1", 0), rig.put("lock/1", 0)];
        assert_eq!((rig.wakes(), rig.drain(1)), (1, Ok(revisions)));
    }
}

#[test]
fn watch_of_a_future_revision_skips_earlier_changes() {
    for keys in both() {
        let mut rig = Rig::new();
        rig.watch(1, keys, 3);
        assert_eq!(rig.drain(1), Ok(vec![]));
        assert_eq!((rig.put("lock/1", 0), rig.wakes()), (2, 0));
        assert_eq!((rig.put("lock/1", 0), rig.wakes(), rig.drain(1)), (3, 1, Ok(vec![3])));
    }
}

#[test]
fn only_an_unchanged_key_can_be_watched_from_before_the_history() {
    let mut rig = Rig::new();
    let written = rig.put("lock/1", 0);
    rig.flood();
    let again = rig.put("lock/1", 0);
    let [one, range] = both();
    rig.watch(1, one.clone(), written + 1);
    assert_eq!(rig.drain(1), Ok(vec![again]));
    for (keys, start) in [(one, written), (range, written + 1), (KeyRange::one(*b"none"), written + 1)] {
        rig.watch(2, keys, start);
        assert!(matches!(rig.drain(2), Err(KeyWatchError::Compacted { .. })));
        assert_eq!(rig.watches.len(), 1);
    }
}

#[test]
fn idle_watch_continues_after_a_snapshot() {
    let (mut follower, mut leader) = (Rig::new(), Rig::new());
    follower.watch(1, KeyRange::prefix(*b"lock/"), 2);
    assert_eq!(follower.drain(1), Ok(vec![]));
    follower.flood();
    leader.flood();
    let missed = leader.put("lock/1", 0);
    assert_eq!(follower.watches.rouse_all(&follower.table).len(), 1);
    follower.table = Table::thaw(leader.table.freeze().sections().map(Ok)).unwrap();
    assert_eq!(follower.drain(1), Ok(vec![missed]));
}

#[test]
fn recovery_ends_an_idle_watch_as_compacted() {
    for keys in both() {
        let mut rig = Rig::new();
        let written = rig.put("lock/1", 0);
        rig.watch(1, keys, written + 1);
        assert_eq!(rig.drain(1), Ok(vec![]));
        rig.watches.rouse_all(&rig.table);
        rig.table.recover(5, Recovery::SoleSurvivor);
        assert_eq!(rig.drain(1), Err(KeyWatchError::Compacted { first: 5 << 22, revision: 5 << 22 }));
    }
}

#[test]
fn open_watch_of_one_key_outlasts_lossless_promotions() {
    let mut rig = Rig::new();
    rig.put("lock/1", 0);
    for (id, keys) in (1..).zip(both()) {
        rig.watch(id, keys, 0);
        assert_eq!(rig.drain(id), Ok(vec![]));
    }
    rig.promote(5);
    rig.promote(6);
    let changed = rig.put("lock/1", 0);
    assert_eq!((rig.wakes(), rig.drain(1)), (1, Ok(vec![changed])));
    assert!(matches!(rig.drain(2), Err(KeyWatchError::Compacted { .. })));
}

#[test]
fn promotion_ends_a_watch_that_knows_a_lost_revision() {
    for lost_key in ["lock/1", "lock/2"] {
        let (mut rig, mut standby) = (Rig::new(), Rig::new());
        let key = || KeyRange::one(*b"lock/1");
        assert_eq!(rig.put("lock/1", 0), standby.put("lock/1", 0));
        rig.watch(1, key(), 0);
        let lost = rig.put(lost_key, 0);
        rig.drain(1).unwrap();
        rig.watches.rouse_all(&rig.table);
        rig.table = standby.table;
        rig.watch(2, key(), lost);
        assert_eq!((rig.drain(1), rig.drain(2)), (Ok(vec![]), Ok(vec![])));
        rig.promote(5);
        // A key of a later epoch proves nothing about the lost revision.
        rig.put("later", 0);
        rig.promote(6);
        rig.watch(3, key(), lost);
        for id in 1..=3 {
            assert!(matches!(rig.drain(id), Err(KeyWatchError::Compacted { .. })), "{lost_key}: {id}");
        }
    }
}

#[test]
fn watch_resumes_after_a_promotion_only_if_its_key_is_unchanged() {
    let mut rig = Rig::new();
    rig.put("lock/1", 0);
    let joined = rig.put("lock/2", 0);
    rig.watch(2, KeyRange::one(*b"lock/2"), joined);
    rig.promote(5);
    let changed = rig.put("lock/1", 0);
    rig.watch(1, KeyRange::one(*b"lock/1"), joined);
    assert_eq!(rig.drain(1), Ok(vec![changed]));
    assert!(matches!(rig.drain(2), Err(KeyWatchError::Compacted { .. })));
}

#[test]
fn wait_for_a_revision_ends_when_it_is_applied_or_the_member_is_behind() {
    let mut rig = Rig::new();
    let [mut second, mut third] = [2, 3].map(|revision| {
        let (arrival, arrived) = oneshot::channel();
        rig.watches.await_revision(namespace(), revision, arrival);
        arrived
    });
    rig.put("a", 0);
    assert_eq!((second.try_recv(), third.try_recv()), (Ok(Some(Ok(()))), Ok(None)));
    rig.watches.end_arrivals(Unavailable::Behind);
    assert_eq!(third.try_recv(), Ok(Some(Err(Unavailable::Behind))));
}

#[test]
fn range_watches_are_limited() {
    let (mut rig, [one, range]) = (Rig::new(), both());
    (0..with_reserve(RANGE_WATCHES_MAX) as u64).for_each(|id| rig.watch(id, range.clone(), 1));
    assert!(rig.watches.has_room(&one) && !rig.watches.has_room(&range));
    rig.watches.unwatch(0);
    assert!(rig.watches.has_room(&range));
}
