//! Injects faults: crashes of one or all members, power cuts at critical points, pauses and
//! partitions. Disks stall, fill up, fail and corrupt data.

use super::checker;
use super::cluster::Cluster;
use super::disk::{self, CrashPoint};
use super::executor::{self, Incarnation, now, pause, resume, sleep, spawn_in, with_rng};
use super::restarts::CrashKind;
use crate::clock::Seconds;
use crate::counters::Counter;
use crate::rng::{MICRO, MILLI};

/// Calls `inject_one` at random times until `faults_end`.
pub(crate) async fn inject<F: Future<Output = ()>>(
    cluster: &Cluster,
    faults_end: u64,
    inject_one: impl Fn() -> F,
) {
    let (breaks, slow) = with_rng(|it| (it.pick(&[0, 0, 3, 20]), it.pick(&[0, 0, 5, 40]) * MILLI));
    cluster.network.set_faults(breaks, slow);
    let fault_interval_ms = with_rng(|it| it.pick(&[1_500, 4_000, 12_000]));
    loop {
        sleep(with_rng(|it| it.millis(100, fault_interval_ms))).await;
        if now() >= faults_end {
            break;
        }
        inject_one().await;
    }
    cluster.network.heal();
    cluster.network.set_faults(0, 0);
    for id in cluster.ids() {
        cluster.host(id, |host| host.trap.disarm());
    }
    checker::record_disruption(now());
    checker::trace_event(|| "faults stop".to_owned());
}

/// Draws the member and the duration of a fault.
pub(crate) fn pick_target(cluster: &Cluster) -> (u64, u64) {
    let ids = cluster.ids();
    let any = with_rng(|it| it.pick(&ids));
    // Aim half of the faults at the leader.
    let member = cluster.leader().filter(|_| with_rng(|it| it.one_in(2))).unwrap_or(any);
    let length = with_rng(|it| if it.one_in(3) { it.millis(500, 4_000) } else { it.millis(20, 500) });
    (member, length)
}

/// Injects a fault into a Raft cluster.
pub(crate) async fn inject_one(cluster: &Cluster, clients: &[Incarnation]) {
    let (member, length) = pick_target(cluster);
    match with_rng(|it| it.below(14)) {
        0 => crash(cluster, member, CrashKind::Killed),
        1 => crash(cluster, member, CrashKind::PowerCut),
        2 => {
            if until_pending(cluster, member).await {
                checker::count(Counter::CutInSync);
            }
            crash(cluster, member, CrashKind::PowerCut);
        }
        3 => {
            // If possible, cut the power during one member's sync.
            until_pending(cluster, member).await;
            checker::trace_event(|| "all members lose power".to_owned());
            checker::count(Counter::PowerCutOfAll);
            cluster.ids().into_iter().for_each(|id| crash(cluster, id, CrashKind::PowerCut));
        }
        4 => set_trap(cluster, member, CrashPoint::LogSync),
        5 => set_trap(cluster, member, with_rng(|it| it.pick(&[CrashPoint::Rename, CrashPoint::NameSync]))),
        6 => crash_at_vote(cluster),
        7 => pause_for(cluster.incarnation(member), length, Counter::Paused),
        8 => pause_for(with_rng(|it| it.pick(clients)), length, Counter::ClientPaused),
        9 => {
            checker::trace_event(|| format!("m{member}'s disk stalls for {}", Seconds(length)));
            checker::count(Counter::DiskStalled);
            checker::record_disruption(now() + length);
            disk::stall(cluster.incarnation(member), now() + length);
        }
        10 => fill(cluster, member, length + 1_000 * MILLI),
        11 => corrupt(cluster, member),
        _ => cut(cluster, &cluster.ids(), member, length),
    }
}

pub(crate) fn crash(cluster: &Cluster, member: u64, how: CrashKind) {
    let incarnation = cluster.incarnation(member);
    // The member may have been removed since it was chosen.
    if incarnation != 0 && executor::is_alive(incarnation) {
        checker::count(if how == CrashKind::Killed { Counter::Killed } else { Counter::PowerCut });
        cluster.crash(member, how);
        cluster.restart_later(member);
    }
}

/// Waits until a sync is pending. Returns false on timeout.
async fn until_pending(cluster: &Cluster, member: u64) -> bool {
    for _ in 0..200 {
        if disk::is_pending(cluster.incarnation(member)) {
            return true;
        }
        sleep(200 * MICRO).await;
    }
    false
}

fn set_trap(cluster: &Cluster, member: u64, at: CrashPoint) {
    checker::trace_event(|| format!("m{member} will lose power at {at:?}"));
    cluster.host(member, |host| host.trap.set(at));
}

/// Tests that votes are durable. Kills the leader, cuts the first voter's power as it responds, and
/// isolates the candidate. If the vote is lost, the term can have two leaders.
fn crash_at_vote(cluster: &Cluster) {
    let Some(leader) = cluster.leader() else { return };
    let voted = cluster.network.await_vote();
    checker::count(Counter::Killed);
    cluster.crash(leader, CrashKind::Killed);
    // Keep the old leader down until the vote. If it also voted for the candidate, a second
    // candidate could not win that term.
    cluster.restart_after(leader, with_rng(|it| it.millis(2_000, 4_000)));
    let cluster = cluster.clone();
    spawn_in(0, async move {
        let Some((candidate, voter, answer)) = voted.await else { return };
        checker::trace_event(|| format!("m{voter} loses power as it sends its vote for m{candidate}"));
        checker::count(Counter::CutAfterVote);
        cluster.crash(voter, CrashKind::PowerCut);
        cluster.restart_after(voter, with_rng(|it| it.millis(5, 100)));
        if !executor::is_alive(cluster.incarnation(leader)) {
            cluster.restart_after(leader, with_rng(|it| it.millis(50, 300)));
        }
        sleep(answer).await;
        cut_off(&cluster, candidate, with_rng(|it| it.millis(1_500, 3_500)));
    });
}

fn cut_off(cluster: &Cluster, member: u64, length: u64) {
    for id in cluster.ids().into_iter().filter(|id| *id != member) {
        cluster.network.cut(id, member);
        cluster.network.cut(member, id);
    }
    heal_later(cluster, length);
}

pub(crate) fn heal_later(cluster: &Cluster, length: u64) {
    checker::record_disruption(now() + length);
    let network = cluster.network.clone();
    spawn_in(0, async move {
        sleep(length).await;
        network.heal();
    });
}

/// Pauses a process for `length`, like SIGSTOP followed by SIGCONT.
pub(crate) fn pause_for(incarnation: Incarnation, length: u64, what: Counter) {
    if !executor::is_alive(incarnation) {
        return;
    }
    checker::trace_event(|| format!("incarnation {incarnation} is paused for {}", Seconds(length)));
    checker::count(what);
    checker::record_disruption(now() + length);
    pause(incarnation);
    spawn_in(0, async move {
        sleep(length).await;
        resume(incarnation);
    });
}

fn fill(cluster: &Cluster, member: u64, length: u64) {
    let Some(disks) = cluster.host(member, |host| host.disks.clone()) else { return };
    checker::trace_event(|| format!("m{member}'s disks are full for {}", Seconds(length)));
    checker::count(Counter::DiskFull);
    checker::record_disruption(now() + length);
    disks.set_full(true);
    spawn_in(0, async move {
        sleep(length).await;
        disks.set_full(false);
    });
}

/// Kills a member and flips a bit on its disks. At most one member is corrupt at a time, and the
/// others must form a majority.
fn corrupt(cluster: &Cluster, member: u64) {
    // A member that is lost during bootstrap cannot be replaced.
    if cluster.leader().is_none()
        || cluster.voters().len() < 3
        || cluster.is_reconfiguring()
        || !cluster.corrupted_members().is_empty()
        || !executor::is_alive(cluster.incarnation(member))
    {
        return;
    }
    checker::count(Counter::Killed);
    cluster.crash(member, CrashKind::Killed);
    if cluster.host(member, |host| {
        host.corrupted = host.disks.corrupt();
        host.corrupted
    }) == Some(true)
    {
        checker::trace_event(|| format!("a bit flips on m{member}'s disks"));
        checker::count(Counter::DiskCorrupted);
    }
    cluster.restart_later(member);
}

/// Partitions one member: completely, in the outgoing direction, or from all but one other member.
pub(crate) fn cut(cluster: &Cluster, ids: &[u64], member: u64, length: u64) {
    let other = with_rng(|it| it.pick(ids));
    let shape = with_rng(|it| it.below(3));
    checker::trace_event(|| format!("partition of shape {shape} at m{member} for {}", Seconds(length)));
    checker::count(Counter::NetworkCut);
    for id in ids.iter().filter(|id| **id != member) {
        match shape {
            0 => {
                cluster.network.cut(*id, member);
                cluster.network.cut(member, *id);
            }
            1 => cluster.network.cut(member, *id),
            _ if *id != other => {
                cluster.network.cut(*id, member);
                cluster.network.cut(member, *id);
            }
            _ => {}
        }
    }
    heal_later(cluster, length);
}
