//! A scenario in which nothing fails, but everything is slow: far members, pauses of all members
//! together, or slow writes.
//!
//! | phase | checks |
//! |---|---|
//! | the round trip grows at once | a read at the leader takes at most two round trips |
//! | the condition lasts a minute | no needless election, no lost lease, and the rate of the lease clock |
//! | the leader is killed, if the members are far apart | another leads within the stated time |
//! | the leadership is transferred, if the writes are slow | it has moved when the call returns |
//! | after pauses, the leader's disk hangs, and it reaches only a bare quorum | another voter takes over |
//! | random crashes, pauses and partitions are added | the rules of safety |
//! | the condition ends | within two minutes, a killed leader is replaced as fast as before |
// promise:late-expiry promise:leader-changes

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use lease::Ttl;
use replica::{Handle, MemberChange, MemberChangeError};

use super::checker::{self, POLL_INTERVAL};
use super::cluster::{Cluster, Parameters};
use super::database::SimDatabase;
use super::executor::{now, sleep, spawn_in, with_rng};
use super::restarts::CrashKind;
use super::{ClusterGuard, ENTRIES_KEPT, Store, clients, disk, faults, monitor};
use crate::caller::QueueUse;
use crate::clock::{Rate, Seconds};
use crate::counters::Counter;
use crate::rng::{MILLI, SECOND};
use crate::workload::Workload;

const MINUTE: u64 = 60 * SECOND;
/// Longer than all phases together.
pub(super) const END: u64 = 10 * MINUTE;

/// All values are nanoseconds.
#[derive(Clone, Copy, Debug)]
enum Condition {
    /// Between any two members, and to the database.
    RoundTrip(u64),
    /// All members pause together, again and again.
    Pauses(u64),
    /// Each sync or commit takes this long.
    Writes(u64),
    /// Only the leader's syncs do.
    LeaderWrites(u64),
}

impl Condition {
    fn pick(store: Store) -> Condition {
        with_rng(|it| match it.below(if store == Store::Raft { 7 } else { 6 }) {
            0..3 => Condition::RoundTrip(it.pick(&[20, 60, 200, 400]) * MILLI),
            3 => Condition::Pauses(it.pick(&[700, 2_000]) * MILLI),
            4..6 => Condition::Writes(it.pick(&[400, 1_200, 3_000]) * MILLI),
            _ => Condition::LeaderWrites(it.pick(&[1_200, 5_000]) * MILLI),
        })
    }

    /// The shortest ttl that must survive.
    fn ttl_ms(self) -> u64 {
        if matches!(self, Condition::Writes(time) if time > 2 * SECOND) { 60_000 } else { 15_000 }
    }

    /// The longest time from the sealing of a batch to its commit. A write may wait for another.
    fn commit_time(self) -> Option<u64> {
        match self {
            Condition::RoundTrip(time) => Some(time),
            Condition::Writes(time) => Some(2 * time),
            Condition::Pauses(_) | Condition::LeaderWrites(_) => None,
        }
    }

    /// Whether the condition lasts from the cluster's start in some runs.
    fn may_be_initial(self) -> bool {
        matches!(self, Condition::RoundTrip(_) | Condition::Writes(_))
    }

    fn begin(self, cluster: &Cluster) {
        checker::trace_event(|| format!("{self:?} begins"));
        checker::record_disruption(END);
        match self {
            Condition::RoundTrip(time) => cluster.network.set_delay(time / 2),
            Condition::Pauses(length) => spawn_in(0, pause_all(cluster.clone(), length, now() + MINUTE)),
            Condition::Writes(time) => disk::set_slow(None, time),
            Condition::LeaderWrites(time) => {
                disk::set_slow(cluster.leader().map(|id| cluster.incarnation(id)), time)
            }
        }
    }
}

pub(super) async fn run(store: Store) {
    ENTRIES_KEPT.set(100);
    let (condition, is_initial, load) = (Condition::pick(store), with_rng(|it| it.one_in(2)), pick_load());
    let is_initial = is_initial && condition.may_be_initial();
    let cluster = new_cluster(store, pick_voters(store));
    let _over = ClusterGuard(cluster.clone());
    if is_initial {
        condition.begin(&cluster);
    }
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    spawn_in(0, monitor::run(cluster.clone()));
    expect("the cluster starts", MINUTE, || cluster.health_problem().is_none()).await;
    if load > 0 {
        let number = with_rng(|it| it.between(2, 4)) as usize;
        spawn_in(cluster.new_incarnation(), clients::hold(number, cluster.clone(), condition.ttl_ms()));
        expect("a free lease is acquired", MINUTE, || checker::counted(Counter::SteadyGranted) > 0).await;
    }
    for number in 0..load.saturating_sub(1) {
        spawn_in(cluster.new_incarnation(), clients::run(number, with_rng(Rate::any), cluster.clone(), None));
    }
    sleep(with_rng(|it| it.millis(1_000, 6_000))).await;
    if !is_initial {
        condition.begin(&cluster);
        if let (Store::Raft, Condition::RoundTrip(time)) = (store, condition)
            && time <= 200 * MILLI
        {
            spawn_in(0, check_read(cluster.clone(), time));
        }
    }
    check_steadiness(&cluster, condition).await;
    let has_rivals = cluster.ids().len() > 1;
    if has_rivals && matches!(condition, Condition::RoundTrip(time) if time <= 200 * MILLI) {
        // With PostgreSQL, a candidate needs six round trips to the database.
        check_failover(&cluster, if store == Store::Raft { 3_500 * MILLI } else { 5_000 * MILLI }).await;
    }
    // With Raft, pending writes can turn a transfer into a failover, which takes longer.
    let can_transfer = has_rivals && (store == Store::Postgres || load == 0);
    if can_transfer && matches!(condition, Condition::Writes(time) if time < 2 * SECOND) {
        check_transfer(&cluster).await;
    }
    if store == Store::Raft && load > 0 && matches!(condition, Condition::Pauses(_)) {
        check_hung_disk(&cluster).await;
    }
    inject_faults(&cluster).await;
    cluster.network.set_delay(0);
    disk::set_slow(None, 0);
    checker::trace_event(|| "the condition ends".to_owned());
    let floor = if store == Store::Raft { 760 } else { 1_010 };
    let is_fast = |id| {
        cluster.handle_of(id).is_some_and(|(_, it)| it.metrics().timing.election_timeout.as_millis() <= floor)
    };
    sleep(10 * SECOND).await;
    let has_recovered = || cluster.health_problem().is_none() && cluster.ids().into_iter().all(is_fast);
    expect("fast failover returns", 2 * MINUTE - 10 * SECOND, has_recovered).await;
    if has_rivals {
        check_failover(&cluster, if store == Store::Raft { 1_500 * MILLI } else { 2_500 * MILLI }).await;
    }
    checker::close();
    std::future::pending::<()>().await;
}

/// The number of clients. The first holds one lease, and the others make random calls.
fn pick_load() -> usize {
    with_rng(|it| it.pick(&[0, 1, 3, 3]))
}

fn pick_voters(store: Store) -> u64 {
    with_rng(|it| it.pick(if store == Store::Raft { &[3, 3, 3, 5] } else { &[1, 2, 3, 3] }))
}

pub(super) fn new_cluster(store: Store, voters: u64) -> Cluster {
    let parameters = Parameters {
        voters,
        segment_bytes: 64 * 1_024,
        snapshot_log_bytes: 4_000,
        queue_use: QueueUse::Often,
        workload: Workload::Basic,
    };
    checker::voters(parameters.voters);
    let database = (store == Store::Postgres).then(|| {
        checker::postgres::begin();
        SimDatabase::new(false)
    });
    let cluster = Cluster::new(parameters, database);
    checker::set_waits(cluster.waits.clone());
    cluster.network.set_read_timeout(MINUTE);
    // A member whose clocks disagree gives up its leadership at any time.
    cluster.ids().into_iter().for_each(|id| _ = cluster.host(id, |host| host.strays = false));
    cluster
}

async fn pause_all(cluster: Cluster, length: u64, until: u64) {
    while now() + length < until {
        for id in cluster.ids() {
            faults::pause_for(cluster.incarnation(id), length, Counter::Paused);
        }
        sleep(length + with_rng(|it| it.millis(1_000, 3_000))).await;
    }
}

/// Counts the elections, the lost leases and the lease time of one minute.
async fn check_steadiness(cluster: &Cluster, condition: Condition) {
    let (first_leader, until) = (cluster.leader(), now() + MINUTE);
    let (mut terms, lease_time_before) = (BTreeSet::new(), lease_time(cluster));
    while now() < until {
        let handles = cluster.ids().into_iter().filter_map(|id| cluster.handle_of(id));
        terms.extend(handles.map(|(_, handle)| handle.status().term).max());
        sleep(POLL_INTERVAL).await;
    }
    let elections = terms.len().saturating_sub(1);
    let needed = usize::from(matches!(condition, Condition::LeaderWrites(_)));
    require("no needless election", elections <= needed, || format!("{elections} under {condition:?}"));
    let has_moved =
        needed == 0 || checker::counted(Counter::SteadyGranted) == 0 || cluster.leader() != first_leader;
    require("one slow disk moves the leadership", has_moved, || format!("it stayed under {condition:?}"));
    let is_kept = checker::counted(Counter::SteadyLost) == 0;
    require("a holder keeps its lease", is_kept, || format!("it was lost under {condition:?}"));
    // Promise 5. The lease clock runs only while a lease is held.
    if let Some(commit_time) =
        condition.commit_time().filter(|_| checker::counted(Counter::SteadyGranted) > 0)
    {
        let counted = lease_time(cluster) - lease_time_before;
        let least = (MINUTE - 2 * commit_time - SECOND) / (2 * commit_time + SECOND / 2).max(SECOND) * SECOND;
        require("the lease clock keeps its rate", counted >= least, || {
            format!("it counted {} under {condition:?}, not {}", Seconds(counted), Seconds(least))
        });
    }
}

/// The most advanced lease clock.
fn lease_time(cluster: &Cluster) -> u64 {
    let handles = cluster.ids().into_iter().filter_map(|id| cluster.handle_of(id));
    handles.map(|(_, handle)| handle.peek(|table, _| table.now().as_nanos())).max().unwrap_or(0)
}

/// Kills the leader, and checks that another member leads within `limit`.
async fn check_failover(cluster: &Cluster, limit: u64) {
    let Some(leader) = required_leader(cluster) else { return };
    checker::count(Counter::Killed);
    cluster.crash(leader, CrashKind::Killed);
    expect("a killed leader is replaced in time", limit, || cluster.leader().is_some()).await;
    cluster.restart_later(leader);
}

/// The read's heartbeat may wait for the reply to an earlier one.
async fn check_read(cluster: Cluster, round_trip: u64) {
    let Some((_, handle)) = required_leader(&cluster).and_then(|id| cluster.handle_of(id)) else { return };
    let result = change_members(&handle, MemberChange::List);
    let is_done = || matches!(result.get(), Some(Ok(())));
    expect("a late reply confirms a read", 2 * round_trip + 100 * MILLI, is_done).await;
}

fn change_members(handle: &Handle, change: MemberChange) -> Arc<OnceLock<Result<(), MemberChangeError>>> {
    let result = Arc::new(OnceLock::new());
    let sender = Arc::clone(&result);
    let reply = Box::new(move |result: Result<_, _>| _ = sender.set(result.map(drop)));
    handle.change_members(change, Ttl::from_nanos(MINUTE), reply);
    result
}

async fn check_transfer(cluster: &Cluster) {
    let Some(leader) = required_leader(cluster) else { return };
    let Some((_, handle)) = cluster.handle_of(leader) else { return };
    let result = change_members(&handle, MemberChange::Lead(None));
    expect("a transfer is answered", MINUTE, || result.get().is_some()).await;
    // Another voter than the named one may have won.
    let has_moved = matches!(result.get(), Some(Ok(()))) || cluster.leader().is_some_and(|id| id != leader);
    require("a slow transfer is not given up early", has_moved, || format!("{result:?}"));
}

async fn check_hung_disk(cluster: &Cluster) {
    const LIMIT: u64 = 10 * SECOND;
    sleep(3 * SECOND).await;
    let Some(leader) = required_leader(cluster) else { return };
    for id in cluster.ids().into_iter().filter(|id| *id != leader).take(cluster.ids().len() / 2) {
        cluster.network.cut(leader, id);
        cluster.network.cut(id, leader);
    }
    disk::stall(cluster.incarnation(leader), now() + LIMIT + SECOND);
    let has_moved = || cluster.leading().iter().any(|id| *id != leader);
    expect("a hung disk moves the leadership", LIMIT, has_moved).await;
    cluster.network.heal();
}

fn required_leader(cluster: &Cluster) -> Option<u64> {
    let leader = cluster.leader();
    require("a healthy cluster has a leader", leader.is_some(), || "no member leads".to_owned());
    leader
}

async fn inject_faults(cluster: &Cluster) {
    for _ in 0..6 {
        let (member, length) = faults::pick_target(cluster);
        match with_rng(|it| it.below(3)) {
            0 => faults::crash(cluster, member, CrashKind::PowerCut),
            1 => faults::pause_for(cluster.incarnation(member), length, Counter::Paused),
            _ => faults::cut(cluster, &cluster.ids(), member, length),
        }
        sleep(with_rng(|it| it.millis(500, 6_000))).await;
    }
}

/// Waits until `holds`, and reports a violation of `rule` if that takes longer than `limit`.
pub(super) async fn expect(rule: &'static str, limit: u64, holds: impl Fn() -> bool) {
    let until = now() + limit;
    while !holds() && now() < until {
        sleep(POLL_INTERVAL).await;
    }
    require(rule, holds(), || format!("not within {}", Seconds(limit)));
}

pub(super) fn require(rule: &'static str, holds: bool, problem: impl FnOnce() -> String) {
    checker::record_check(rule, if holds { Ok(()) } else { Err(problem()) });
}
