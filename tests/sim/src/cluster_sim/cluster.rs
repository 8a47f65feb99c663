//! The state of the simulated cluster: its members, its leader and its health.
//!
//! ```text
//!   host ── disks ──▶ incarnation ── kill, power cut ──▶ disks ──▶ next incarnation ...
//!     │                  └── corrupt disks are rejected: the member must be replaced
//!     └── deleted once the cluster has removed the member
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use replica::{BootstrapMode, Handle, Peer, Status};

use super::checker;
use super::database::SimDatabase;
use super::disk::{Disks, Trap};
use super::executor::{self, Incarnation, with_rng};
use super::network::SimNetwork;
use super::sessions::Sessions;
use super::waiters::Waiters;
use crate::caller::QueueUse;
use crate::clock::Rate;
use crate::disruption::RECOVERY_TIME;
use crate::rng::MILLI;
use crate::workload::{JOB, NIGHTLY_LEASES, PLAIN, POOL, Workload};

/// Time allowed for the cluster to recover after faults stop.
pub(crate) const RECOVERY_TIMEOUT: u64 = 15_000 * MILLI;

/// A member's machine: the state that outlasts its incarnations.
pub(crate) struct Host {
    pub(crate) disks: Disks,
    pub(crate) trap: Trap,
    pub(crate) incarnation: Incarnation,
    pub(crate) handle: Option<Handle>,
    /// Asks the current incarnation to stop gracefully.
    pub(crate) stop: Option<tokio::sync::oneshot::Sender<()>>,
    /// When the current incarnation finished starting.
    pub(crate) up_at: u64,
    pub(crate) first: BootstrapMode,
    pub(crate) begun: bool,
    /// A bit on its disks has flipped since its last successful start.
    pub(crate) corrupted: bool,
    /// It has rejected its corrupt disks and will not restart.
    pub(crate) unbootable: bool,
    /// It may have been removed.
    pub(crate) leaving: bool,
    /// Its clocks run at a rate outside rho.
    pub(crate) strays: bool,
}

/// The parameters of a run, drawn from the seed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parameters {
    pub(crate) voters: u64,
    pub(crate) segment_bytes: u64,
    pub(crate) snapshot_log_bytes: u64,
    pub(crate) queue_use: QueueUse,
    pub(crate) workload: Workload,
}

impl Parameters {
    /// The leases that clients may use.
    pub(crate) fn keys(self) -> impl Iterator<Item = usize> {
        PLAIN.chain(match self.workload {
            Workload::Basic | Workload::Keys => 0..0,
            Workload::Locks | Workload::Direct => JOB..POOL,
            Workload::Jobs => NIGHTLY_LEASES,
        })
    }
}

/// The simulated cluster. Clones share its state.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) network: SimNetwork,
    /// `Some` with the PostgreSQL store. All its servers count as voters, and use no disks.
    pub(crate) database: Option<SimDatabase>,
    /// Pending acquires, and pending waits.
    pub(crate) acquires: Waiters,
    pub(crate) waits: Waiters,
    /// Pending acquires of the pool, under their size.
    pub(crate) pool_acquires: Waiters,
    pub(crate) sessions: Sessions,
    pub(crate) parameters: Parameters,
    hosts: Arc<Mutex<BTreeMap<u64, Host>>>,
    ids_last: Arc<Mutex<u64>>,
    last_incarnation: Arc<Mutex<Incarnation>>,
    /// The membership as last listed. The value is true for voters.
    members: Arc<Mutex<BTreeMap<u64, bool>>>,
    /// A change of voters may be in progress.
    reconfiguring: Arc<AtomicBool>,
}

impl Cluster {
    /// Creates the initial voters without starting them.
    pub(crate) fn new(parameters: Parameters, database: Option<SimDatabase>) -> Cluster {
        let cluster = Cluster {
            network: SimNetwork::default(),
            database,
            acquires: Waiters::default(),
            waits: Waiters::default(),
            pool_acquires: Waiters::default(),
            sessions: Sessions::default(),
            parameters,
            hosts: Arc::default(),
            ids_last: Arc::default(),
            last_incarnation: Arc::default(),
            members: Arc::new(Mutex::new((1..=parameters.voters).map(|id| (id, true)).collect())),
            reconfiguring: Arc::default(),
        };
        let peer = |id| (id, Peer::at(address(id)));
        let voters: BTreeMap<u64, Peer> = (1..=parameters.voters).map(peer).collect();
        for _ in 0..parameters.voters {
            cluster.add(BootstrapMode::With(voters.clone()));
        }
        if with_rng(|it| it.one_in(12)) {
            let stray = with_rng(|it| it.between(1, parameters.voters));
            cluster.host(stray, |host| host.strays = true);
            checker::member_strays();
        }
        cluster
    }

    /// Adds a host with empty disks, and returns its new member id.
    pub(crate) fn add(&self, first: BootstrapMode) -> u64 {
        let id = next(&self.ids_last);
        let host = Host {
            disks: Disks::default(),
            trap: Trap::default(),
            incarnation: 0,
            handle: None,
            stop: None,
            up_at: 0,
            first,
            begun: false,
            corrupted: false,
            unbootable: false,
            leaving: false,
            strays: false,
        };
        self.hosts().insert(id, host);
        self.network.listen(id, address(id));
        id
    }

    pub(crate) fn new_incarnation(&self) -> Incarnation {
        next(&self.last_incarnation)
    }

    fn hosts(&self) -> MutexGuard<'_, BTreeMap<u64, Host>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `act` on a member's host. Returns `None` if the host has been deleted.
    pub(crate) fn host<T>(&self, member: u64, act: impl FnOnce(&mut Host) -> T) -> Option<T> {
        self.hosts().get_mut(&member).map(act)
    }

    /// Breaks reference cycles at the end of a run, so that its memory is freed.
    pub(crate) fn end(&self) {
        self.hosts().values().for_each(|host| host.disks.clear_hooks());
        let hosts = std::mem::take(&mut *self.hosts());
        drop(hosts);
        self.sessions.end();
        self.network.end();
    }

    /// Deletes a member's host.
    pub(crate) fn leave(&self, member: u64) {
        let gone = self.hosts().remove(&member);
        drop(gone);
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.hosts().keys().copied().collect()
    }

    fn members(&self) -> MutexGuard<'_, BTreeMap<u64, bool>> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn voters(&self) -> BTreeSet<u64> {
        self.members().iter().filter(|(_, votes)| **votes).map(|(id, _)| *id).collect()
    }

    /// Whether a member belongs to the cluster, and is not about to leave it.
    pub(crate) fn stays(&self, member: u64) -> bool {
        self.members().contains_key(&member) && self.host(member, |host| !host.leaving) == Some(true)
    }

    /// Whether a member has been up for long enough to have heard of its leader.
    pub(crate) fn is_settled(&self, member: u64) -> bool {
        self.host(member, |host| host.up_at + RECOVERY_TIME < executor::now()) == Some(true)
    }

    /// Records the membership. The value is true for voters.
    pub(crate) fn note_members(&self, members: BTreeMap<u64, bool>) {
        *self.members() = members;
    }

    /// Whether the cluster may be in joint consensus, which also needs a majority of the old
    /// voters.
    pub(crate) fn is_reconfiguring(&self) -> bool {
        self.reconfiguring.load(Ordering::Relaxed)
    }

    pub(crate) fn set_reconfiguring(&self, reconfiguring: bool) {
        self.reconfiguring.store(reconfiguring, Ordering::Relaxed);
    }

    /// Whether a majority of the voters runs. With the PostgreSQL store, one server is enough.
    pub(crate) fn has_quorum(&self) -> bool {
        let voters = self.voters();
        let runs = |id: &&u64| {
            self.handle_of(**id).is_some_and(|(incarnation, _)| executor::runs_since(incarnation).is_some())
        };
        let needed = if self.database.is_some() { 1 } else { voters.len() / 2 + 1 };
        voters.iter().filter(runs).count() >= needed
    }

    /// The members with corrupt disks, rejected or not yet read.
    pub(crate) fn corrupted_members(&self) -> BTreeSet<u64> {
        self.hosts().iter().filter(|(_, host)| host.unbootable || host.corrupted).map(|(id, _)| *id).collect()
    }

    /// The incarnation and handle of a member, if it is up.
    pub(crate) fn handle_of(&self, member: u64) -> Option<(Incarnation, Handle)> {
        let hosts = self.hosts();
        let host = hosts.get(&member)?;
        host.handle.as_ref().map(|handle| (host.incarnation, handle.clone()))
    }

    pub(crate) fn incarnation(&self, member: u64) -> Incarnation {
        self.hosts().get(&member).map_or(0, |host| host.incarnation)
    }

    /// The leader with the highest term.
    pub(crate) fn leader(&self) -> Option<u64> {
        let status = self.status().into_iter().filter_map(|(id, status)| Some((id, status?)));
        status.filter(|(_, it)| it.leads).max_by_key(|(_, it)| it.term).map(|(id, _)| id)
    }

    /// All members that consider themselves leader.
    pub(crate) fn leading(&self) -> Vec<u64> {
        let status = self.status().into_iter();
        status.filter(|(_, it)| it.as_ref().is_some_and(|it| it.leads)).map(|(id, _)| id).collect()
    }

    fn status(&self) -> BTreeMap<u64, Option<Status>> {
        let ids = self.ids().into_iter();
        ids.map(|id| (id, self.handle_of(id).map(|(_, handle)| handle.status()))).collect()
    }

    /// Explains why the cluster is unhealthy. Returns `None` if all members serve and have caught
    /// up.
    pub(crate) fn health_problem(&self) -> Option<String> {
        self.problem_at(self.newest_applied())
    }

    /// Like `health_problem`, for a check that looks only once. An idle follower reads the database
    /// every 100 ms, so it gets two such reads to apply the entries that exist now.
    pub(crate) async fn lasting_health_problem(&self) -> Option<String> {
        let newest = self.newest_applied();
        let only_lags = self.problem_at(0).is_none() && self.problem_at(newest).is_some();
        if only_lags && self.database.is_some() {
            executor::sleep(200 * MILLI).await;
        }
        self.problem_at(newest)
    }

    fn newest_applied(&self) -> u64 {
        self.status().values().flatten().map(|it| it.applied).max().unwrap_or(0)
    }

    /// A member has caught up if it is near the entry `newest`.
    fn problem_at(&self, newest: u64) -> Option<String> {
        let status = self.status();
        if self.leader().is_none() {
            return Some("no member leads".to_owned());
        }
        let voters = self.voters();
        let other = |leader: &u64| voters.iter().any(|id| id != leader && !self.drains(*id));
        // With the PostgreSQL store, a draining server that wins an election leads for 30 s.
        if let Some(id) = self.leader().filter(|id| self.database.is_none() && self.drains(*id) && other(id))
        {
            return Some(format!("m{id} leads while it is draining"));
        }
        let lags = status
            .iter()
            .find(|(_, it)| it.as_ref().is_none_or(|it| !it.serving || it.applied + 20 < newest));
        lags.map(|(id, it)| match it {
            None => format!("m{id} is not up"),
            Some(it) => {
                format!("m{id} has applied {} of {newest}, and reports {:?}", it.applied, it.trouble)
            }
        })
    }

    /// Whether a member knows that it is draining.
    pub(crate) fn drains(&self, member: u64) -> bool {
        self.handle_of(member).is_some_and(|(_, handle)| handle.status().drains)
    }

    pub(crate) fn clock_rate(&self, member: u64) -> (Rate, bool) {
        let strays = self.host(member, |host| host.strays).unwrap_or(false);
        (with_rng(if strays { Rate::stray } else { Rate::any }), strays)
    }
}

/// The initial peer address of a member.
pub(crate) fn address(id: u64) -> String {
    format!("m{id}:7401")
}

fn next(last: &Mutex<u64>) -> u64 {
    let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
    *last += 1;
    *last
}
