//! Faults of the leader. Each lasts until another server leads and serves the clients.

use std::time::Instant;

use nix::sys::signal::Signal;

use super::cluster::Cluster;
use crate::rig::RunError;
use crate::rig::net::{Drop, NodeId};
use crate::rig::readiness::leads;
use crate::rig::world::World;

pub(super) fn kill(cluster: &mut Cluster) -> Result<(), RunError> {
    depose(
        cluster,
        "kill-leader",
        |world, leader| Ok(world.member(leader)?.kill()?),
        |world, leader| Ok(world.member(leader)?.start()?),
    )
}

pub(super) fn stop(cluster: &mut Cluster) -> Result<(), RunError> {
    depose(
        cluster,
        "stop-leader",
        |world, leader| Ok(world.member(leader)?.signal(Signal::SIGSTOP)?),
        |world, leader| Ok(world.member(leader)?.signal(Signal::SIGCONT)?),
    )
}

/// Drops packets between the leader and the primary. TCP may deliver an old append after the cut.
pub(super) fn cut(cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
    let primary = cluster.database.primary.node;
    let (kind, directions) = match variant % 3 {
        0 => ("cut-leader", 0..2),
        1 => ("cut-leader-requests", 0..1),
        _ => ("cut-leader-responses", 1..2),
    };
    depose(
        cluster,
        kind,
        |world, leader| Ok(world.network.inject(0, Drop::between(leader, primary)[directions].to_vec())?),
        |world, _| Ok(world.network.heal(0)?),
    )
}

fn depose(
    cluster: &mut Cluster,
    kind: &'static str,
    inject: impl FnOnce(&mut World, NodeId) -> Result<(), RunError>,
    heal: impl FnOnce(&mut World, NodeId) -> Result<(), RunError>,
) -> Result<(), RunError> {
    let (term, leader) = cluster.leader()?;
    let fault = cluster.stage.begin(kind, format!("server {leader}"));
    inject(&mut cluster.stage.world, leader)?;
    let start = Instant::now();
    let (_, successor) = cluster.sample("another server to lead", |sample| {
        leads(sample).filter(|(newer, node)| *newer > term && *node != leader)
    })?;
    cluster.stage.say(&format!("server {successor} leads after {} ms", start.elapsed().as_millis()));
    cluster.until_progress()?;
    heal(&mut cluster.stage.world, leader)?;
    cluster.stage.end(&fault);
    cluster.until_caught_up()
}
