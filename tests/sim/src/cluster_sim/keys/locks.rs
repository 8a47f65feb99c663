//! A client that locks with the recipe of Go's `concurrency.Mutex`, and writes under its lock.
//!
//! Unlike Go's, it counts its belief from the request. It also gives up its lease if an unlock has
//! no response, because that delete could still remove its next key.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lease::keys::{Branch, Bytes, Compare, KeyRange, Operation, Relation, Target};
use lease::{GrantInfo, RHO_PER_MILLE, Ttl, surely_within};
use openraft_rt::{AsyncRuntime as _, Select2};

use super::port;
use super::watch::Watch;
use crate::clock::Rate;
use crate::cluster_sim::FAULTS;
use crate::cluster_sim::checker::{self, keys::observe};
use crate::cluster_sim::cluster::Cluster;
use crate::cluster_sim::executor::{now, sleep, sleep_until, spawn, with_rng};
use crate::cluster_sim::runtime::SimRuntime;
use crate::counters::Counter;
use crate::invariants::Observation;

/// A lease, and its client's belief in it.
struct Session {
    cluster: Cluster,
    rate: Rate,
    lease: i64,
    ttl: Ttl,
    /// In true time. Once it has passed, the session is over.
    believed_until: AtomicU64,
}

/// Runs one session after another. Some die without a revoke during the faults.
pub(super) async fn run(cluster: Cluster, locks: usize, locked_at: Arc<AtomicU64>) {
    let rate = with_rng(Rate::any);
    loop {
        let (lease, ttl) = (port::unique_number(), Ttl::from_millis(with_rng(|it| it.between(2_000, 5_000))));
        let session =
            Session { cluster: cluster.clone(), rate, lease, ttl, believed_until: AtomicU64::new(0) };
        let sent = now();
        let Some(grant) = port::grant(&cluster, lease, ttl).await else { continue };
        session.believe(sent, grant);
        let death = Some(now() + with_rng(|it| it.millis(0, 20_000))).filter(|at| *at < FAULTS);
        let life =
            SimRuntime::select2(Box::pin(session.keep_alive()), Box::pin(session.work(locks, &locked_at)));
        let end = SimRuntime::select2(Box::pin(life), sleep_until(death.unwrap_or(u64::MAX))).await;
        match end {
            Select2::First(Select2::Second(Some(()))) => port::revoke(&cluster, lease).await,
            // A holder whose session is lost may go on believing, until its ttl has passed.
            Select2::First(_) => checker::count(Counter::KeySessionLost),
            Select2::Second(()) => checker::count(Counter::KeyClientDied),
        }
    }
}

impl Session {
    fn believe(&self, sent: u64, grant: GrantInfo) {
        let believed_until = self.rate.when(self.rate.reads(sent) + surely_within(grant.ttl).as_nanos());
        self.believed_until.store(believed_until, Ordering::Relaxed);
        let lives_until = sent + grant.ttl.as_nanos() * 1_000 / (1_000 + RHO_PER_MILLE);
        checker::granted(grant.token.as_u64(), sent, grant.ttl.as_nanos());
        observe(Observation::Kept { lease: self.lease, sent, lives_until, believed_until });
    }

    fn is_believed(&self) -> bool {
        now() < self.believed_until.load(Ordering::Relaxed)
    }

    /// Returns when the session is lost.
    async fn keep_alive(&self) {
        while self.is_believed() {
            let sent = now();
            match port::keep_alive(&self.cluster, self.lease).await {
                Some(Some(grant)) if self.is_believed() => {
                    self.believe(sent, grant);
                    sleep(self.ttl.as_nanos() / 3).await;
                }
                Some(_) => return,
                None => {}
            }
        }
    }

    /// Takes one lock a few times. Returns `None` if the session is lost.
    ///
    /// With several locks, two sessions could wait forever for keys that their late puts have left.
    async fn work(&self, locks: usize, locked_at: &AtomicU64) -> Option<()> {
        let lock = with_rng(|it| it.index(locks));
        let key = Bytes::from(format!("lock/{lock}/{:x}", self.lease).as_bytes());
        for _ in 0..with_rng(|it| it.between(1, 6)) {
            let create_revision = self.enqueue(&key).await?;
            self.await_turn(lock, &key, create_revision).await?;
            checker::count(Counter::KeyLocked);
            locked_at.store(now(), Ordering::Relaxed);
            observe(Observation::Locked { lock, lease: self.lease, create_revision });
            self.write_data(&key, create_revision);
            sleep(with_rng(|it| if it.one_in(3) { it.millis(500, 3_000) } else { it.millis(0, 200) })).await;
            observe(Observation::Unlocking { lease: self.lease });
            if with_rng(|it| it.one_in(10)) || port::delete(&self.cluster, key.clone()).await.is_none() {
                break;
            }
        }
        Some(())
    }

    /// Creates the key unless it exists, and returns its `create_revision`.
    async fn enqueue(&self, key: &Bytes) -> Option<i64> {
        let read = Operation::Range { keys: KeyRange::one(key.clone()), revision: 0 };
        let branch = Branch { compares: vec![created_at(key, 0)], success: Vec::new(), failure: vec![read] };
        loop {
            if let Some(response) = port::put(&self.cluster, key.clone(), self.lease, branch.clone()).await {
                let response = response?;
                let existing = port::entries_of(&response.branch).pop();
                return Some(existing.map_or(response.revision, |entry| entry.create_revision));
            }
        }
    }

    /// Waits until `key` is the oldest of its lock.
    async fn await_turn(&self, lock: usize, key: &Bytes, create_revision: i64) -> Option<()> {
        let queue = KeyRange::prefix(format!("lock/{lock}/").as_bytes());
        loop {
            let Some((entries, revision)) = port::range(&self.cluster, queue.clone(), false).await else {
                continue;
            };
            // A failover can bring back an older key of this client, which must not wait for it.
            if !entries.iter().any(|entry| entry.key == *key && entry.create_revision == create_revision) {
                observe(Observation::Denied { lease: self.lease });
                return None;
            }
            let older = entries.iter().filter(|entry| entry.create_revision < create_revision);
            let Some(previous) = older.max_by_key(|entry| entry.create_revision) else {
                return self.is_believed().then_some(());
            };
            checker::count(Counter::KeyLockAwaited);
            let mut watch = Watch::new(KeyRange::one(previous.key.clone()), revision);
            while watch.page(&self.cluster).await.is_some_and(|page| page.iter().all(|it| it.after.is_some()))
            {
            }
        }
    }

    /// Sends a few fenced writes at once, so that they often share a log entry.
    fn write_data(&self, lock_key: &Bytes, create_revision: i64) {
        for _ in 0..with_rng(|it| it.below(4)) {
            let key = Bytes::from(format!("data/{}", with_rng(|it| it.below(3))).as_bytes());
            let read = Operation::Range { keys: KeyRange::prefix(*b"data/"), revision: 0 };
            let compares = vec![created_at(lock_key, create_revision)];
            let branch = Branch { compares, success: vec![read], failure: Vec::new() };
            let (cluster, lease) = (self.cluster.clone(), self.lease);
            spawn(async move { _ = port::put(&cluster, key, lease, branch).await });
        }
    }
}

fn created_at(key: &Bytes, revision: i64) -> Compare {
    Compare { keys: KeyRange::one(key.clone()), relation: Relation::Equal, target: Target::Create(revision) }
}
