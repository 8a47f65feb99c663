//! Cuts the leader off from the quorum for 5 s, ten times, cycling through three partitions. No
//! keeper may lose its lease.
//!
//! | partition | clients reach | why leases survive |
//! |---|---|---|
//! | leader from the other members | all three | another endpoint reaches the new leader |
//! | leader from members and clients | the other two | the same |
//! | all members from each other | all three | time without a quorum is not counted |
//!
//! Every keeper knows all endpoints. In the first two cases, a client that knows only the old
//! leader has no guarantee, because it cannot reach a quorum. In the third, beliefs lapse for lack
//! of renewals, but the grants stay.

use std::time::Duration;

use super::Check;
use super::histories::kept;
use super::stage::Stage;
use crate::rig::RunError;
use crate::rig::net::{CLIENTS, Drop, NodeId};

const ROUNDS: usize = 10;
const CUT: Duration = Duration::from_secs(5);

pub(super) fn play(stage: &mut Stage) -> Result<Check, RunError> {
    for round in 0..ROUNDS {
        let (term, leader) = stage.leader()?;
        let all = stage.world.numbers();
        let others = || all.iter().copied().filter(|other| *other != leader);
        let pairs: Vec<(NodeId, NodeId)> = match round % 3 {
            0 => others().map(|other| (leader, other)).collect(),
            1 => others().chain([CLIENTS]).map(|other| (leader, other)).collect(),
            _ => all.iter().flat_map(|a| all.iter().map(|b| (*a, *b))).filter(|(a, b)| a < b).collect(),
        };
        let from = [
            "the others, its clients reach all",
            "the others and the clients",
            "the others, and those from each other",
        ][round % 3];
        let lasting = stage.begin("quorum-cut", format!("member {leader}, the leader, from {from}"));
        let both = |(a, b)| Drop::between(a, b);
        stage.world.network.inject(0, pairs.into_iter().flat_map(both).collect())?;
        stage.rest(CUT)?;
        stage.world.network.heal(0)?;
        stage.end(&lasting);
        // Any lease endangered by the cut has expired after this delay.
        stage.rest(Duration::from_secs(6))?;
        let (now, leads) = stage.leader()?;
        stage.say(&format!("round {}: term {term} to {now}, member {leads} leads", round + 1));
    }
    Ok(Box::new(|records| {
        let kept = kept(records);
        println!(
            "{} keepers with a ttl of 3 s, {ROUNDS} cuts of {CUT:?}: {} lost; belief lapsed {} times, for {:.2} s at most",
            kept.kept,
            kept.lost.len(),
            kept.lapses,
            kept.longest_lapse as f64 / 1e9
        );
        for (target, lapses) in &kept.by_target {
            let some = lapses.iter().take(5).map(|(who, ms)| format!("{who} {ms} ms"));
            println!("          {:>3}: {target}: {} …", lapses.len(), some.collect::<Vec<_>>().join(", "));
        }
        kept.lost.iter().map(|lost| format!("quorum-cut: {lost}")).collect()
    }))
}
