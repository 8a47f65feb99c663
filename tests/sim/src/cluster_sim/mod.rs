//! The cluster simulation: real members and real Raft, over simulated time, network and disks.
//!
//! ```text
//!   seed ─▶ faults: crashes, power cuts, pauses, partitions; slow, full and corrupt disks
//!                                        │
//!   client::Machine ─▶ front end ─▶ replica::Member ─▶ openraft ─▶ log ─▶ in-memory disk
//!                                        ▲    └── frames ──▶ network ──▶ other members
//!                                        └─ executor: tasks, timers and randomness
//! ```
//!
//! Everything from the replica's handle down to the bytes of logs, snapshots and peer frames is
//! real. So is the client's state machine. Sockets, the log thread and the server's front ends are
//! simulated. Faults are injected for one minute. The cluster must then recover within a time
//! limit.
//!
//! * Environment: `executor`, its adapter for openraft in `runtime`, `network` and `disk`.
//! * Members: `cluster` and `restarts`.
//! * Load: `clients`, `jobs`, `keys`, `requests`, `sessions`, `operator`, `membership_operator`,
//!   `faults` and `catch_up`. `stops`, `outage`, `conditions`, `failovers`, `hung_commits` and
//!   `early_handover` are scenarios of their own.
//! * Checks: `monitor` polls the members, and `checker` evaluates the invariants.
//!
//! With the PostgreSQL store, `servers` run the real engine over a simulated `database`.
//! `database_faults` and `attempts` then replace the disk faults and the membership operator.

mod attempts;
mod catch_up;
mod checker;
mod clients;
mod cluster;
mod conditions;
mod database;
mod database_faults;
mod disk;
mod early_handover;
mod executor;
mod failovers;
mod faults;
mod hung_commits;
mod jobs;
mod keys;
mod membership_operator;
mod monitor;
mod network;
mod operator;
mod outage;
mod requests;
mod responder;
mod restarts;
mod runtime;
mod servers;
mod sessions;
mod stops;
mod waiters;

use std::cell::Cell;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use replica::World;
use replica::log::{Log, LogId, OnFatal, OpenError, Writer};

use self::cluster::{Cluster, Parameters};
use self::database::SimDatabase;
use self::executor::Incarnation;
use self::keys::KeyClients;
use crate::caller::QueueUse;
use crate::clock::Rate;
use crate::counters::Counter;
use crate::rng::SECOND;
use crate::workload::{self, NIGHTLY_LEASES, Schedule, Workload};
use crate::{RunSummary, Trace, Violation};

/// The environment of a simulated member.
pub(crate) struct SimWorld;

impl World for SimWorld {
    type Runtime = runtime::SimRuntime;
    type Network = network::Port;

    fn start_log(writer: Writer, on_fatal: OnFatal) -> Result<Log, OpenError> {
        Ok(disk::start_log(writer, on_fatal))
    }

    fn applied(
        member: u64,
        id: LogId,
        batch: &lease::batches::Batch,
        applied: &lease::BatchResult,
        table: &lease::Table,
    ) {
        checker::applied(member, id, batch, applied, table);
    }

    fn installed(member: u64, last: Option<LogId>, table: &lease::Table) {
        checker::count(Counter::SnapshotInstalled);
        checker::trace_event(|| format!("m{member} installs a snapshot up to {last:?}"));
        checker::installed(member, last, table);
        checker::count_waits_at_snapshot(executor::incarnation(), table);
    }

    fn term_begun(member: u64, id: LogId, _lost: bool, table: &lease::Table) {
        checker::postgres::term_begun(member, id, table);
    }

    fn first_cluster_version() -> u32 {
        FIRST_VERSION.get()
    }

    fn first_token() -> Option<lease::Token> {
        Some(lease::Token::new(1, 1_000))
    }

    // Like the real one, it outlasts every ttl. A minute would cover most of a run.
    fn grant_pause() -> lease::Ttl {
        lease::Ttl::from_nanos(GRANT_PAUSE)
    }

    fn entries_kept() -> u64 {
        ENTRIES_KEPT.get()
    }
}

thread_local! {
    static ENTRIES_KEPT: Cell<u64> = const { Cell::new(0) };
    static FIRST_VERSION: Cell<u32> = const { Cell::new(lease::CLUSTER_VERSION_KNOWN) };
}

/// Longer than any simulated ttl.
const GRANT_PAUSE: u64 = 4_500_000_000;
/// How long faults are injected.
const FAULTS: u64 = 60 * SECOND;
/// Time limit of a run: the faults, the recovery, and the phase `catch_up`.
const END: u64 = FAULTS + 5 * cluster::RECOVERY_TIMEOUT;
/// The same for the keys workload, which checks its progress before and after a restore.
const KEYS_END: u64 = END + 70 * SECOND;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Store {
    Raft,
    Postgres,
}

/// Runs one seed with Raft, on a new thread.
pub fn run(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(Store::Raft, Workload::Basic)))
}

/// Runs one seed with the PostgreSQL store, on a new thread.
pub fn run_postgres(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(Store::Postgres, Workload::Basic)))
}

/// Like [`run`], with pools, sets and cooldowns.
pub fn run_locks(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(Store::Raft, Workload::Locks)))
}

/// Like [`run_locks`], with direct acquires. Odd seeds use PostgreSQL.
pub fn run_direct(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    let store = if seed.is_multiple_of(2) { Store::Raft } else { Store::Postgres };
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(store, Workload::Direct)))
}

/// Like [`run_postgres`], with pools, sets and cooldowns.
pub fn run_postgres_locks(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(Store::Postgres, Workload::Locks)))
}

/// Like [`run`], with a job that has named occurrences.
pub fn run_jobs(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(Store::Raft, Workload::Jobs)))
}

/// Like [`run_postgres`], with a job that has named occurrences.
pub fn run_postgres_jobs(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, END, random_scenario(Store::Postgres, Workload::Jobs)))
}

/// Like [`run`], with clients that lock through etcd's API. It ends with a restore.
pub fn run_keys(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, KEYS_END, random_scenario(Store::Raft, Workload::Keys)))
}

/// Like [`run_postgres`], with clients that lock through etcd's API.
pub fn run_postgres_keys(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, KEYS_END, random_scenario(Store::Postgres, Workload::Keys)))
}

/// Runs one seed with Raft, in which members only stop cleanly and requests are only closed.
pub fn run_stops(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, stops::END, stops::run(Store::Raft)))
}

/// Like [`run_stops`], with the PostgreSQL store.
pub fn run_postgres_stops(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, stops::END, stops::run(Store::Postgres)))
}

/// Runs one seed with Raft, in which the network or the disks are slow, or all members pause.
pub fn run_slow(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, conditions::END, conditions::run(Store::Raft)))
}

/// Like [`run_slow`], with the PostgreSQL store.
pub fn run_postgres_slow(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, conditions::END, conditions::run(Store::Postgres)))
}

/// Runs one seed in which the only fault is a complete partition of three members for 75 s.
pub fn run_outage(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, outage::END, outage::run()))
}

/// Runs one seed with Raft, in which the leader reaches only a minority.
pub fn run_partial_cut(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, failovers::END, failovers::run_partial_cut()))
}

/// Runs one seed with Raft, in which the leader dies while all disks are slow.
pub fn run_slow_votes(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, failovers::END, failovers::run_slow_votes()))
}

/// Runs one seed with the PostgreSQL store, in which servers are paused and commits hang.
pub fn run_hung_commits(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, hung_commits::END, hung_commits::run()))
}

/// Runs one seed with the PostgreSQL store, in which a handover reaches a leader too early.
pub fn run_early_handover(seed: u64, trace: Trace) -> (RunSummary, Result<(), Violation>) {
    on_a_thread(seed, || run_here(seed, trace, early_handover::END, early_handover::run()))
}

fn on_a_thread<T: Send>(seed: u64, run: impl FnOnce() -> T + Send) -> T {
    let summary = std::thread::scope(|scope| scope.spawn(run).join());
    summary.unwrap_or_else(|_| panic!("seed {seed}: panic during cleanup"))
}

fn run_here(
    seed: u64,
    trace: Trace,
    end: u64,
    scenario: impl Future<Output = ()> + Send + 'static,
) -> (RunSummary, Result<(), Violation>) {
    checker::begin(seed, trace);
    disk::clear();
    let outcome = catch_unwind(AssertUnwindSafe(|| executor::run(seed, end, scenario, checker::is_over)));
    if let Err(panic) = outcome {
        let what = panic.downcast_ref::<String>().cloned();
        let what = what.or_else(|| panic.downcast_ref::<&str>().map(|it| (*it).to_owned()));
        checker::record_check(
            "nothing panics",
            Err(what.unwrap_or_else(|| "a panic without a message".to_owned())),
        );
    }
    let polls = executor::polls();
    checker::trace_event(|| format!("the end, after {polls} polls"));
    let simulated_time = Duration::from_nanos(executor::now());
    executor::clear();
    let (mut summary, checked) = checker::end();
    // The thread has run only this seed.
    (summary.simulated_time, summary.took) = (simulated_time, crate::thread_cpu_time());
    (summary, checked)
}

async fn random_scenario(store: Store, workload: Workload) {
    ENTRIES_KEPT.set(executor::with_rng(|it| it.pick(&[0, 10, 100, 1_000])));
    let parameters = executor::with_rng(|it| Parameters {
        voters: it.pick(if store == Store::Raft { &[1, 3, 3, 3, 5] } else { &[1, 2, 2, 3, 4] }),
        segment_bytes: it.pick(&[16, 64]) * 1_024,
        snapshot_log_bytes: it.pick(&[1_000, 4_000, 20_000]),
        queue_use: it.pick(&[QueueUse::Often, QueueUse::Often, QueueUse::Never]),
        workload,
    });
    checker::voters(parameters.voters);
    let database = (store == Store::Postgres).then(|| {
        let is_synchronous = executor::with_rng(|it| it.one_in(2));
        checker::postgres::begin();
        checker::trace_event(|| format!("{parameters:?}, synchronous standby: {is_synchronous}"));
        SimDatabase::new(is_synchronous)
    });
    let lock_keys = workload.has_locks().then(|| {
        FIRST_VERSION.set(executor::with_rng(workload::pick_version));
        executor::with_rng(workload::pick_leases)
    });
    let schedule = (workload == Workload::Jobs).then(|| {
        FIRST_VERSION.set(executor::with_rng(workload::pick_version));
        executor::with_rng(|it| Schedule::pick(it, 1_000, FAULTS + 5 * SECOND))
    });
    let cluster = Cluster::new(parameters, database);
    let _over = ClusterGuard(cluster.clone());
    checker::set_waits(cluster.waits.clone());
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    let count = executor::with_rng(|it| it.between(2, clients::CLIENTS_MAX as u64)) as usize;
    // Two basic clients run beside the lock users, the job users or etcd's clients.
    let count = match workload {
        Workload::Basic => count,
        Workload::Locks | Workload::Direct | Workload::Jobs => count + 3,
        Workload::Keys => 2,
    };
    let mut clients: Vec<_> = (0..count)
        .map(|number| match schedule.filter(|_| number >= 2) {
            Some(schedule) => begin_job_users(number, &cluster, schedule),
            None => begin_client(number, &cluster, lock_keys.clone().filter(|_| number >= 2)),
        })
        .collect();
    let key_clients = (workload == Workload::Keys).then(|| KeyClients::start(&cluster));
    clients.extend(key_clients.iter().flat_map(|it| &it.incarnations));
    // A restore must be able to end these tasks.
    let tasks = if key_clients.is_some() { cluster.new_incarnation() } else { 0 };
    executor::spawn_in(tasks, requests::read(cluster.clone()));
    executor::spawn_in(tasks, requests::keep_waits_pending(cluster.clone()));
    executor::spawn_in(tasks, monitor::run(cluster.clone()));
    executor::spawn_in(
        tasks,
        operator::run(cluster.clone(), FAULTS, lock_keys.or(schedule.map(|_| NIGHTLY_LEASES))),
    );
    if let Some(database) = &cluster.database {
        executor::spawn_in(0, attempts::run(cluster.clone()));
        faults::inject(&cluster, FAULTS, || database_faults::inject_one(&cluster, database, &clients)).await;
    } else {
        executor::spawn_in(tasks, membership_operator::run(cluster.clone(), FAULTS));
        faults::inject(&cluster, FAULTS, || faults::inject_one(&cluster, &clients)).await;
    }
    check_recovery(&cluster).await;
    if let Some(schedule) = schedule {
        jobs::check(schedule).await;
    }
    if let Some(key_clients) = &key_clients {
        key_clients.check_progress().await;
    }
    catch_up::run(&cluster, ENTRIES_KEPT.get()).await;
    if let Some(key_clients) = key_clients {
        if store == Store::Raft {
            clients[..count].iter().chain([&tasks]).for_each(|incarnation| executor::kill(*incarnation));
            keys::restore::run(&cluster).await;
        }
        key_clients.check_progress().await;
    }
    checker::close();
    // Keep the cluster alive until the executor is cleared.
    std::future::pending::<()>().await;
}

/// Frees the cluster when dropped, however the run ends.
struct ClusterGuard(Cluster);

impl Drop for ClusterGuard {
    fn drop(&mut self) {
        self.0.end();
    }
}

fn begin_client(number: usize, cluster: &Cluster, lock_keys: Option<Range<usize>>) -> Incarnation {
    let incarnation = cluster.new_incarnation();
    let rate = if executor::with_rng(|it| it.one_in(40)) {
        checker::client_strays(number);
        executor::with_rng(Rate::stray)
    } else {
        executor::with_rng(Rate::any)
    };
    executor::spawn_in(incarnation, clients::run(number, rate, cluster.clone(), lock_keys));
    incarnation
}

fn begin_job_users(number: usize, cluster: &Cluster, schedule: Schedule) -> Incarnation {
    let incarnation = cluster.new_incarnation();
    executor::spawn_in(incarnation, clients::call_jobs(number, cluster.clone(), schedule));
    incarnation
}

/// Checks that the cluster recovers in time after faults stop. Only the membership operator may
/// help it.
async fn check_recovery(cluster: &Cluster) {
    executor::sleep(cluster::RECOVERY_TIMEOUT).await;
    if let Some(problem) = cluster.lasting_health_problem().await {
        checker::record_check("the cluster heals", Err(problem));
    }
    let before = checker::grants();
    executor::sleep(5 * SECOND).await;
    if checker::grants() == before {
        checker::record_check(
            "the cluster heals",
            Err("no claim and no extend was answered for 5 s".to_owned()),
        );
    }
}
