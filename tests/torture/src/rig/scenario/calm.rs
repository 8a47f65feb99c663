//! Load without member faults: 300 leases with one holder and two waiters each, and waves in which
//! all clients must reconnect. The term must not change.

use std::time::{Duration, Instant};

use super::Check;
use super::histories::kept;
use super::stage::Stage;
use crate::rig::RunError;
use crate::rig::command::{run_with, try_run};
use crate::rig::net::CLIENTS;

const WAVE_EVERY: Duration = Duration::from_secs(10);
/// How long the clients' packets are answered with resets, which breaks all their connections.
const WAVE: Duration = Duration::from_millis(300);

pub(super) fn play(stage: &mut Stage, length: Duration) -> Result<Check, RunError> {
    stage.rest(Duration::from_secs(5))?;
    let (term, leader) = stage.leader()?;
    let start = Instant::now();
    let mut waves = 0;
    while start.elapsed() < length {
        // A wave is recorded as a fault, although it affects only the clients.
        let lasting = stage.begin("wave", "all clients".to_owned());
        wave(stage)?;
        stage.end(&lasting);
        waves += 1;
        stage.rest(WAVE_EVERY.min(length.saturating_sub(start.elapsed())))?;
    }
    let (now, leads) = stage.leader()?;
    stage.say(&format!(
        "{waves} waves in {length:?}: term {term} to {now}, member {leader} led and {leads} leads"
    ));
    if now != term {
        stage.fail(format!("calm: the term went from {term} to {now} without a fault"));
    }
    Ok(Box::new(move |records| {
        let kept = kept(records);
        println!("{} leases kept: {} lost; belief lapsed {} times", kept.kept, kept.lost.len(), kept.lapses);
        kept.lost.iter().map(|lost| format!("calm: {lost}")).collect()
    }))
}

fn wave(stage: &Stage) -> Result<(), RunError> {
    let namespace = format!("--net=/run/netns/{}", stage.world.network.namespace(CLIENTS));
    let within = ["nsenter", &namespace, "nft"];
    let rules = "add table inet wave\n\
                 add chain inet wave out { type filter hook output priority 0; }\n\
                 add rule inet wave out tcp dport 7400 reject with tcp reset\n";
    run_with(&[&within[..], &["-f", "-"]].concat(), rules)?;
    let waited = stage.rest(WAVE);
    try_run(&[&within[..], &["delete", "table", "inet", "wave"]].concat());
    waited
}
