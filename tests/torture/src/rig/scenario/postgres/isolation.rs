//! Partitions in which every server still reaches the database. No command of `tenure run` may be
//! terminated, and the leader must change only if clients cannot reach it.

use std::collections::BTreeSet;

use super::POLL_INTERVAL;
use super::cluster::Cluster;
use crate::clock;
use crate::rig::foreign::Commands;
use crate::rig::net::{CLIENTS, Drop, NodeId};
use crate::rig::readiness::{Readiness, ReadinessPoller, leads};
use crate::rig::{RunError, wait_for};

/// Cuts the leader off from the other servers and the clients. In every other variant, one follower
/// is down, so the successor has no peer either.
pub(super) fn isolate_leader(cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
    if variant.is_multiple_of(2) {
        return partition(cluster, "isolate-leader", |leader, a, b| a == leader || b == leader);
    }
    let follower = cluster.leader()?.1 % super::SERVERS + 1;
    let fault = cluster.stage.begin("kill-follower", format!("server {follower}"));
    cluster.stage.world.member(follower)?.kill()?;
    isolate_leader(cluster, 0)?;
    cluster.stage.world.member(follower)?.start()?;
    cluster.stage.end(&fault);
    Ok(())
}

/// Cuts all servers off from each other.
pub(super) fn cut_peers(cluster: &mut Cluster) -> Result<(), RunError> {
    partition(cluster, "cut-peers", |_, _, b| b != CLIENTS)
}

/// `is_cut` gets the leader and two nodes in ascending order.
fn partition(
    cluster: &mut Cluster,
    kind: &'static str,
    is_cut: fn(NodeId, NodeId, NodeId) -> bool,
) -> Result<(), RunError> {
    let commands = Commands::start(&cluster.stage.world.foreign)?;
    let (term, leader) = cluster.leader()?;
    let stage = &mut cluster.stage;
    let nodes = || (1..=super::SERVERS).chain([CLIENTS]);
    let pairs = nodes().flat_map(|a| nodes().map(move |b| (a, b)));
    let drops = pairs.filter(|(a, b)| a < b && is_cut(leader, *a, *b)).flat_map(|(a, b)| Drop::between(a, b));
    let local = ReadinessPoller::start(&stage.world.network.namespace(leader), &[leader], POLL_INTERVAL)?;
    let fault = stage.begin(kind, format!("server {leader} leads"));
    stage.world.network.inject(0, drops.collect())?;
    let from = clock::now();
    stage.rest(Commands::TTL)?;

    let mut terms = BTreeSet::from([term]);
    for sample in stage.readiness.since(from).iter().chain(&local.since(from)) {
        if leads(sample).is_some_and(|(term, _)| terms.insert(term)) {
            stage.say(&format!("server {} led after {} ms", sample.node, (sample.at - from) / 1_000_000));
        }
    }
    let is_isolated = is_cut(leader, leader, CLIENTS);
    if terms.len() != 1 + usize::from(is_isolated) {
        stage.fail(format!("{kind}: the terms were {terms:?}"));
    }
    let response = wait_for("the first leader's readiness", || {
        Ok(local.since(from).pop().map(|sample| sample.response).filter(|it| *it != Readiness::Silent))
    })?;
    if matches!(response, Readiness::NotReady(_)) != is_isolated {
        stage.fail(format!("{kind}: server {leader} says {response:?}"));
    }
    stage.expect_survival(commands)?;
    stage.world.network.heal(0)?;
    stage.end(&fault);
    Ok(())
}
