//! Two scenarios of Raft, in which a failover depends on the heartbeats.

use lease::Ttl;
use replica::{MemberChange, Unavailable};

use super::checker::{self, POLL_INTERVAL};
use super::cluster::Cluster;
use super::conditions::{expect, new_cluster, require};
use super::executor::{now, sleep};
use super::restarts::CrashKind;
use super::{ClusterGuard, Store, disk};
use crate::rng::{MILLI, SECOND};

/// Longer than each scenario.
pub(super) const END: u64 = 120 * SECOND;

/// One of five voters is down, and the leader reaches only one other. Its read barriers must not
/// keep that voter from electing another leader.
pub(super) async fn run_partial_cut() {
    let cluster = new_cluster(Store::Raft, 5);
    let _over = ClusterGuard(cluster.clone());
    let (leader, followers) = start(&cluster).await;
    cluster.crash(followers[0], CrashKind::Killed);
    sleep(3 * SECOND).await;
    for &id in &followers[1..3] {
        cluster.network.cut(leader, id);
        cluster.network.cut(id, leader);
    }
    for _ in 0..25 {
        if let Some((_, handle)) = cluster.handle_of(leader) {
            handle.change_members(MemberChange::List, Ttl::from_nanos(SECOND), Box::new(drop));
        }
        sleep(100 * MILLI).await;
    }
    let has_moved = cluster.leader().is_some_and(|id| id != leader);
    require("a connected majority elects a leader", has_moved, || "not within 2.5 s".to_owned());
    checker::close();
    std::future::pending::<()>().await;
}

/// The leader is killed while each sync takes 4 s. The next one must keep its quorum while the
/// followers sync their votes.
pub(super) async fn run_slow_votes() {
    let cluster = new_cluster(Store::Raft, 3);
    let _over = ClusterGuard(cluster.clone());
    let (leader, followers) = start(&cluster).await;
    disk::set_slow(None, 4 * SECOND);
    cluster.crash(leader, CrashKind::Killed);
    let statuses = || followers.iter().filter_map(|id| Some(cluster.handle_of(*id)?.1.status()));
    let successor = || statuses().find(|it| it.leader == Some(it.member));
    expect("another voter is elected", 60 * SECOND, || successor().is_some()).await;
    let until = now() + 20 * SECOND;
    while now() < until {
        let has_quorum = successor().is_some_and(|it| it.trouble != Some(Unavailable::Behind));
        require("a new leader keeps its quorum", has_quorum, || format!("{:?}", Vec::from_iter(statuses())));
        sleep(POLL_INTERVAL).await;
    }
    checker::close();
    std::future::pending::<()>().await;
}

/// Returns the leader and the followers.
async fn start(cluster: &Cluster) -> (u64, Vec<u64>) {
    checker::record_disruption(END);
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    sleep(10 * SECOND).await;
    expect("the cluster starts", 10 * SECOND, || cluster.health_problem().is_none()).await;
    let leader = cluster.leader().unwrap_or_default();
    (leader, cluster.ids().into_iter().filter(|id| *id != leader).collect())
}
