//! The keys workload: clients of etcd's API take locks, write, read and watch, at any member.
//!
//! ```text
//!   locks, observers ──▶ port ──▶ a random member's handle
//!          └─▶ observations ──▶ invariants/keys
//! ```
//!
//! With Raft, a run ends with a `restore`.

mod locks;
mod observers;
mod port;
pub(super) mod restore;
mod watch;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use lease::batches::Command;
use lease::{Change, DEADLINE_DEFAULT, NamespaceSettings};

use super::cluster::Cluster;
use super::conditions::expect;
use super::executor::{Incarnation, now, sleep, spawn_in, with_rng};
use super::{checker, requests};
use crate::rng::SECOND;
use crate::workload::etcd_namespace;

/// How long a client may wait for a lock in a healthy cluster. It covers the turns of all others,
/// and the expiry of a key that a fault has left behind.
const LOCKED_WITHIN: u64 = 30 * SECOND;
/// How long a watch may lag in a healthy cluster.
const WATCHED_WITHIN: u64 = 2 * SECOND;

/// The running clients.
pub(super) struct KeyClients {
    /// One for each lock client.
    pub(super) incarnations: Vec<Incarnation>,
    /// When each lock client last got a lock.
    locked_at: Vec<Arc<AtomicU64>>,
    /// The revision that each watcher needs next.
    positions: Vec<Arc<AtomicI64>>,
}

impl KeyClients {
    pub(super) fn start(cluster: &Cluster) -> KeyClients {
        let (count, locks) = with_rng(|it| (it.between(2, 4) as usize, it.between(1, 2) as usize));
        let clients = KeyClients {
            incarnations: (0..count).map(|_| cluster.new_incarnation()).collect(),
            locked_at: (0..count).map(|_| Arc::default()).collect(),
            positions: (0..observers::WATCHERS).map(|_| Arc::default()).collect(),
        };
        for (incarnation, locked_at) in clients.incarnations.iter().zip(&clients.locked_at) {
            spawn_in(*incarnation, locks::run(cluster.clone(), locks, Arc::clone(locked_at)));
        }
        for (number, position) in clients.positions.iter().enumerate() {
            spawn_in(0, observers::watch(cluster.clone(), number, Arc::clone(position)));
        }
        spawn_in(0, observers::read(cluster.clone()));
        spawn_in(0, configure(cluster.clone()));
        clients
    }

    /// Checks that every client gets a lock, and that every watch catches up.
    pub(super) async fn check_progress(&self) {
        let (began, is_void) = (now(), checker::keys::with_rules(|rules| rules.is_void()));
        let have_locked = || self.locked_at.iter().all(|at| at.load(Ordering::Relaxed) > began);
        expect("every etcd client gets its lock", LOCKED_WITHIN, || is_void || have_locked()).await;
        // The keys of those locks are in the range of every watcher, and newer than this write.
        let written = checker::keys::with_rules(|rules| rules.written_before(began));
        let have_seen = || self.positions.iter().all(|next| next.load(Ordering::Relaxed) > written);
        expect("every watch of keys catches up", WATCHED_WITHIN, || is_void || have_seen()).await;
        checker::keys::check_watches();
    }
}

/// Shortens the history of ended grants: the reference model scans that
/// for each command. It keeps looking, because a failover can lose the change.
async fn configure(cluster: Cluster) {
    let limits = NamespaceSettings { history_max: 4, ..NamespaceSettings::default() };
    loop {
        sleep(with_rng(|it| it.millis(100, 3_000))).await;
        let Some((_, leader)) = cluster.leader().and_then(|id| cluster.handle_of(id)) else { continue };
        let (version, is_done) = leader
            .peek(|table, _| (table.settings().version, table.settings().of(&etcd_namespace()) == limits));
        if !is_done {
            let changes = vec![Change::Namespace(etcd_namespace(), Some(limits))];
            drop(requests::propose(&leader, Command::Set { version, changes }, DEADLINE_DEFAULT));
        }
    }
}
