//! Injects the faults of the PostgreSQL store: those of its servers, of their connections, and of
//! the database.

use replica::MemberChange;

use super::checker;
use super::cluster::Cluster;
use super::database::{DATABASE_HOST, Failover, SimDatabase};
use super::executor::{Incarnation, now, sleep, with_rng};
use super::faults::{crash, cut, heal_later, pause_for, pick_target};
use super::restarts::CrashKind;
use crate::clock::Seconds;
use crate::counters::Counter;
use crate::rng::{MILLI, SECOND};

pub(crate) async fn inject_one(cluster: &Cluster, database: &SimDatabase, clients: &[Incarnation]) {
    let (host, length) = pick_target(cluster);
    match with_rng(|it| it.below(19)) {
        0 => crash(cluster, host, CrashKind::Killed),
        1 => cluster.stop_server(host),
        2 => pause_for(cluster.incarnation(host), 2 * length, Counter::Paused),
        // The pause is long enough for most grants to expire.
        3 => pause_for(with_rng(|it| it.pick(clients)), length + 3 * SECOND, Counter::ClientPaused),
        4 => cut(cluster, &cluster.ids(), host, length),
        5 | 6 => cut_from_database(cluster, host, length + with_rng(|it| it.pick(&[0, SECOND]))),
        7 => move_leadership(cluster, host),
        8 | 9 => {
            database.state().faults.unreliable_until = begin(Counter::ConnectionsUnreliable, length + SECOND)
        }
        10 => database.state().faults.disk_full_until = begin(Counter::DiskFull, length),
        11 => database.state().faults.disk_stalled_until = begin(Counter::DiskStalled, length),
        12 => {
            begin(Counter::SyncDelayed, 0);
            database.state().faults.sync_delay = Some(with_rng(|it| it.pick(&[length, u64::MAX])));
        }
        13 => crash_database(database, length),
        14 | 15 => stall_standby(database, length + 300 * MILLI).await,
        16 => lose_term(cluster, database).await,
        _ => {
            stall_standby(database, 2 * length).await;
            fail_over(database);
        }
    }
}

/// Records a fault that lasts for `length`, and returns its end.
fn begin(fault: Counter, length: u64) -> u64 {
    checker::trace_event(|| format!("database fault {fault:?} for {}", Seconds(length)));
    checker::count(fault);
    checker::record_disruption(now() + length);
    now() + length
}

/// Blocks a server's statements, or only their responses.
fn cut_from_database(cluster: &Cluster, host: u64, length: u64) {
    checker::trace_event(|| format!("m{host} is cut off from the database for {}", Seconds(length)));
    checker::count(Counter::DatabaseCut);
    cluster.network.cut(DATABASE_HOST, host);
    if with_rng(|it| it.one_in(2)) {
        cluster.network.cut(host, DATABASE_HOST);
    }
    heal_later(cluster, length);
}

/// Asks a follower to lead, or changes whether a server is draining.
fn move_leadership(cluster: &Cluster, host: u64) {
    let Some((_, handle)) = cluster.handle_of(host) else { return };
    let status = handle.status();
    let (change, counter) = if status.drains {
        (MemberChange::Drain { id: status.member, on: false }, Counter::DrainEnded)
    } else if status.leads {
        (MemberChange::Drain { id: status.member, on: true }, Counter::MemberDrained)
    } else {
        (MemberChange::Lead(Some(status.member)), Counter::LeadershipTransferred)
    };
    checker::trace_event(|| format!("membership request to m{host}: {change:?}"));
    checker::record_disruption(now());
    handle.change_members(
        change,
        lease::DEADLINE_DEFAULT,
        Box::new(move |result| checker::add(counter, result.is_ok().into())),
    );
}

fn crash_database(database: &SimDatabase, downtime: u64) {
    begin(Counter::DatabaseCrashed, downtime);
    database.state().crash(downtime);
}

/// Stops replication for `length`, and returns halfway through. Commits that wait for a synchronous
/// standby may become visible meanwhile, through a cancellation or a crash.
async fn stall_standby(database: &SimDatabase, length: u64) {
    let is_synchronous = database.state().is_synchronous;
    // The lag of an asynchronous standby must disturb nothing.
    let until = if is_synchronous { begin(Counter::StandbyStalled, length) } else { now() + length };
    database.state().faults.standby_stalled_until = until;
    sleep(length / 4).await;
    match with_rng(|it| it.below(5)) {
        0 | 1 => database.state().faults.waits_cancelled_until = until,
        2 | 3 if is_synchronous => crash_database(database, with_rng(|it| it.millis(1, 50))),
        _ => {}
    }
    sleep(length / 4).await;
}

fn fail_over(database: &SimDatabase) {
    let failover = with_rng(|it| Failover {
        downtime: if it.one_in(2) { it.millis(0, 100) } else { it.millis(100, 2_000) },
        old_primary_lasts: if it.one_in(2) { it.millis(500, 6_000) } else { 0 },
        clock_behind: if it.one_in(6) { it.millis(0, 20_000) } else { 0 },
    });
    begin(Counter::Failover, failover.downtime.max(failover.old_primary_lasts));
    checker::trace_event(|| format!("{failover:?}"));
    database.state().fail_over(failover);
}

/// Loses a leader change in a failover. The old leader is paused meanwhile, so it finds its own
/// entry at the end of the log. Often no server that has seen the lost term survives.
async fn lose_term(cluster: &Cluster, database: &SimDatabase) {
    let Some(leader) = cluster.leader() else { return };
    let length = with_rng(|it| it.millis(2_000, 4_000));
    pause_for(cluster.incarnation(leader), length + with_rng(|it| it.millis(0, 1_000)), Counter::Paused);
    let until = begin(Counter::StandbyStalled, length + 1);
    database.state().faults.standby_stalled_until = until;
    database.state().faults.waits_cancelled_until = until;
    sleep(length).await;
    if !with_rng(|it| it.one_in(3)) {
        for host in cluster.ids().into_iter().filter(|host| *host != leader) {
            crash(cluster, host, CrashKind::Killed);
        }
    }
    fail_over(database);
}
