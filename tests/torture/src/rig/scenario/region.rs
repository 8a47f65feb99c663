//! Five voters are in three regions, and the leader's region goes dark, ten times. No command of
//! `tenure run` may be terminated.
//!
//! The dark region has two members that are neighbours in every list of endpoints, which is the
//! worst case for a client. All members are equally far apart, and the clients are near to all.

use std::time::Duration;

use super::Check;
use super::histories::kept;
use super::slow::Condition;
use super::stage::Stage;
use crate::rig::RunError;
use crate::rig::delay::Delay;
use crate::rig::foreign::Commands;
use crate::rig::net::{CLIENTS, Drop};

pub(super) const VOTERS: u64 = 5;
pub(super) const DISTANCE: Condition = Condition::RoundTrip(150);
const ROUNDS: usize = 10;

pub(super) fn play(stage: &mut Stage, delay: Option<&Delay>) -> Result<Check, RunError> {
    let distance = stage.begin_at_start("delay", "the distance between the regions".to_owned());
    for _ in 0..ROUNDS {
        let commands = Commands::start(&stage.world.foreign)?;
        let (_, leader) = stage.leader()?;
        let region = [leader, leader % VOTERS + 1];
        let outside = (1..=VOTERS).chain([CLIENTS]).filter(|node| !region.contains(node));
        let drops = outside.flat_map(|node| region.map(|member| Drop::between(member, node))).flatten();
        let fault = stage.begin("lost-region", format!("members {region:?}"));
        stage.world.network.inject(0, drops.collect())?;
        stage.rest(Commands::TTL)?;
        stage.expect_survival(commands)?;
        stage.world.network.heal(0)?;
        stage.end(&fault);
        stage.world.until_ready(Duration::from_secs(30))?;
    }
    if let Some(delay) = delay {
        delay.end();
    }
    stage.end(&distance);
    Ok(Box::new(|records| kept(records).lost))
}
