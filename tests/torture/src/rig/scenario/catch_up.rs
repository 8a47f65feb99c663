//! Scenarios in which a member returns after a fault. It must catch up within 30 s of the fault's
//! end, without manual steps other than `replace`. Until then, `/readyz` must give a reason.
//!
//! A member has *caught up* if it reports ready in the leader's term, has applied what the leader
//! had applied before the poll, and is listed as a voter. Even seeds target the leader, and odd
//! seeds a follower.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde_json::Value;
use torture::history::Nanos;

use super::Check;
use super::stage::Stage;
use crate::clock;
use crate::rig::member::log_tail;
use crate::rig::net::{Drop, NodeId};
use crate::rig::readiness::{Readiness, Sample, leads};
use crate::rig::{RunError, pause};

/// The time limit for catching up.
const BACK: Duration = Duration::from_secs(30);
/// How long a member may take to report a partition or a full disk.
const NOTICED: Nanos = 4_000_000_000;
/// A follower learns of a commit about one heartbeat after its leader.
const LAGS: Nanos = 250_000_000;
/// A wiped member's replacement has the old number plus this as its id.
const NEW_IDS: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Kill,
    Stop,
    Partition,
    Wiped,
    FullDisk,
}

impl Fault {
    fn word(self) -> &'static str {
        match self {
            Fault::Kill => "kill",
            Fault::Stop => "stop",
            Fault::Partition => "partition",
            Fault::Wiped => "wiped",
            Fault::FullDisk => "full-disk",
        }
    }

    fn lasts(self) -> Duration {
        Duration::from_secs(match self {
            Fault::Kill => 3,
            Fault::Stop => 30,
            Fault::Partition => 60,
            Fault::Wiped => 3,
            Fault::FullDisk => 20,
        })
    }

    /// A word that the reason in `/readyz` must contain, if the member responds during this fault.
    fn reason(self) -> Option<&'static str> {
        match self {
            Fault::Partition => Some("behind"),
            Fault::FullDisk => Some("disk"),
            Fault::Kill | Fault::Stop | Fault::Wiped => None,
        }
    }
}

pub(super) fn play(stage: &mut Stage, fault: Fault) -> Result<Check, RunError> {
    let (_, leader) = stage.leader()?;
    let node = if stage.seed.is_multiple_of(2) { leader } else { leader % stage.world.setup.members + 1 };
    let who = if node == leader { "the leader" } else { "not the leader" };
    let from = clock::now();
    let lasting = stage.begin(fault.word(), format!("member {node} ({who})"));
    inject(stage, fault, node)?;
    stage.rest(fault.lasts())?;
    heal(stage, fault, node)?;
    let to = clock::now();
    stage.end(&lasting);
    if fault == Fault::Wiped {
        replace(stage, node)?;
    }
    let back = until_in_step(stage, node, from, to)?;
    match back {
        Some(back) => {
            let early = ready_early(&stage.readiness.since(from), node);
            stage.say(&format!(
                "member {node} caught up as a voter after {:.2} s; it reported ready too early \
                 {early} times",
                back.as_secs_f64()
            ));
        }
        None => {
            let last = stage.readiness.since(to).into_iter().rev().find(|sample| sample.node == node);
            let last = last.map_or("nothing".to_owned(), |sample| format!("{:?}", sample.response));
            stage.fail(format!(
                "member {node} did not catch up as a voter within {BACK:?} of the fault's end; its \
                 last response was {last}"
            ));
        }
    }
    let samples = stage.readiness.since(from);
    let own: Vec<&Sample> = samples.iter().filter(|sample| sample.node == node).collect();
    tell(stage, &own, from, to);
    if let Some(word) = fault.reason() {
        for sample in own.iter().filter(|sample| sample.asked > from + NOTICED && sample.at < to) {
            let truthful = matches!(&sample.response, Readiness::NotReady(reason) if reason.contains(word));
            if !truthful {
                let after = (sample.asked - from) / 1_000_000;
                stage.fail(format!(
                    "member {node} reported {:?} {after} ms into its fault; expected a reason with \
                     {word:?}",
                    sample.response
                ));
                break;
            }
        }
    }
    Ok(Box::new(|_| Vec::new()))
}

fn inject(stage: &mut Stage, fault: Fault, node: NodeId) -> Result<(), RunError> {
    let others: Vec<NodeId> = stage.world.numbers().into_iter().filter(|other| *other != node).collect();
    match fault {
        Fault::Kill => stage.world.member(node)?.kill()?,
        Fault::Stop => stage.world.member(node)?.signal(Signal::SIGSTOP)?,
        // Keep the clients connected, so that they can read `/readyz`.
        Fault::Partition => {
            let both = |other| {
                [Drop { from: node, to: other, percent: 100 }, Drop { from: other, to: node, percent: 100 }]
            };
            stage.world.network.inject(0, others.into_iter().flat_map(both).collect())?;
        }
        Fault::Wiped => {
            let member = stage.world.member(node)?;
            member.kill()?;
            member.wipe()?;
            member.start()?;
            let refused = member.ends_with(3, Duration::from_secs(10));
            let words = log_tail(&stage.world.setup.folder, node, 1);
            stage.say(&format!("with an empty folder it says: {words}"));
            if let Err(why) = refused {
                stage.fail(format!("member {node} did not refuse to start with an empty folder: {why}"));
            }
        }
        Fault::FullDisk => {
            let member = stage.world.member(node)?;
            member.disk.fill()?;
            member.set_disk("full")?;
        }
    }
    Ok(())
}

fn heal(stage: &mut Stage, fault: Fault, node: NodeId) -> Result<(), RunError> {
    let member = stage.world.member(node)?;
    match fault {
        Fault::Kill => member.start()?,
        Fault::Stop => member.signal(Signal::SIGCONT)?,
        Fault::Partition => stage.world.network.heal(0)?,
        Fault::Wiped => {
            // Remove whatever the refused start left behind.
            let _ = member.wipe();
            member.be_new(node + NEW_IDS)?;
            member.start()?;
        }
        Fault::FullDisk => {
            member.disk.free()?;
            member.set_disk("")?;
        }
    }
    Ok(())
}

/// Follows the documented procedure: adds the new member, then gives it the lost member's vote once
/// it has caught up.
fn replace(stage: &mut Stage, node: NodeId) -> Result<(), RunError> {
    let (old, new) = (node.to_string(), (node + NEW_IDS).to_string());
    let peer = stage.world.member(node)?.peer();
    let until = Instant::now() + BACK;
    for words in [vec!["members", "add", &new, &peer], vec!["members", "replace", &old, &new]] {
        loop {
            match stage.tenure(&words) {
                Ok(_) => break,
                Err(why) if Instant::now() > until => {
                    stage.fail(format!("`tenure {}` kept failing for {BACK:?}: {why}", words.join(" ")));
                    return Ok(());
                }
                Err(RunError::Interrupted) => return Err(RunError::Interrupted),
                Err(why) => {
                    stage.say(&format!("not yet: {why}"));
                    pause(Duration::from_millis(500))?;
                }
            }
        }
        stage.say(&format!("manual step: tenure {}", words.join(" ")));
    }
    Ok(())
}

/// Waits for the member to catch up. Returns the time since `to`, the fault's end, or `None` on a
/// timeout.
fn until_in_step(
    stage: &mut Stage,
    node: NodeId,
    from: Nanos,
    to: Nanos,
) -> Result<Option<Duration>, RunError> {
    while clock::now().saturating_sub(to) < BACK.as_nanos() as u64 {
        let samples = stage.readiness.since(from);
        if is_in_step(&samples, node, to) {
            let took = Duration::from_nanos(clock::now().saturating_sub(to));
            let id = stage.world.member(node)?.id();
            match is_voter(stage, id) {
                Ok(true) => return Ok(Some(took)),
                Ok(false) => {}
                Err(RunError::Interrupted) => return Err(RunError::Interrupted),
                Err(why) => stage.say(&format!("members list: {why}")),
            }
        }
        pause(Duration::from_millis(20))?;
    }
    Ok(None)
}

/// Whether the member has caught up. Uses only samples from after the fault and the newest term's
/// leader, because a deposed leader briefly still reports itself.
fn is_in_step(samples: &[Sample], node: NodeId, healed: Nanos) -> bool {
    let newest = samples.iter().filter_map(leads).map(|(term, _)| term).max();
    let since = samples.iter().filter(|sample| sample.asked >= healed);
    let leader =
        since.clone().rev().find(|sample| leads(sample).is_some_and(|(term, _)| Some(term) == newest));
    let Some((leader, wanted)) = leader.and_then(|leader| Some((leader, applied(leader)?))) else {
        return false;
    };
    let is_there = |sample: &Sample| {
        let term = match sample.response {
            Readiness::Ready { term, .. } => Some(term),
            Readiness::NotReady(_) | Readiness::Silent => None,
        };
        term == newest && applied(sample).is_some_and(|applied| applied >= wanted)
    };
    node == leader.node
        || since.clone().any(|sample| sample.node == node && sample.asked >= leader.at && is_there(sample))
}

/// Counts the samples in which the member reports ready although it lags the leader by over 250 ms.
/// This is safe, because refusals and reads wait for the leader, but should be rare.
fn ready_early(samples: &[Sample], node: NodeId) -> usize {
    let leader = |sample: &Sample| leads(sample).and(applied(sample)).map(|applied| (sample.at, applied));
    let known: Vec<(Nanos, u64)> = samples.iter().filter_map(leader).collect();
    let own = samples.iter().filter(|sample| sample.node == node);
    let is_early = |sample: &&Sample| {
        let before = known.iter().filter(|(at, _)| at + LAGS <= sample.asked).map(|(_, applied)| *applied);
        applied(sample).is_some_and(|applied| before.max().is_some_and(|wanted| applied < wanted))
    };
    own.filter(is_early).count()
}

fn applied(sample: &Sample) -> Option<u64> {
    match sample.response {
        Readiness::Ready { applied, .. } => Some(applied),
        Readiness::NotReady(_) | Readiness::Silent => None,
    }
}

fn is_voter(stage: &Stage, id: u64) -> Result<bool, RunError> {
    let text = stage.tenure(&["members", "list", "--json"])?;
    let list: Value =
        serde_json::from_str(&text).map_err(|error| RunError::Rig(format!("{error}: {text}")))?;
    let members = list["members"].as_array().into_iter().flatten();
    Ok(members.into_iter().any(|member| {
        member["id"].as_str() == Some(&id.to_string()) && member["voter"].as_bool() == Some(true)
    }))
}

/// Prints each distinct response of the member, with its times and count.
fn tell(stage: &mut Stage, own: &[&Sample], from: Nanos, to: Nanos) {
    let mut told: BTreeMap<String, (Nanos, Nanos, usize)> = BTreeMap::new();
    for sample in own {
        let words = match &sample.response {
            Readiness::Ready { .. } => "ready".to_owned(),
            Readiness::Silent => "(no answer)".to_owned(),
            Readiness::NotReady(reason) => reason.clone(),
        };
        let seen = told.entry(words).or_insert((sample.asked, sample.at, 0));
        (seen.1, seen.2) = (sample.at, seen.2 + 1);
    }
    let mut told: Vec<_> = told.into_iter().collect();
    told.sort_by_key(|(_, (first, ..))| *first);
    let seconds = |at: Nanos| (at.saturating_sub(from)) as f64 / 1e9;
    stage.say(&format!("its /readyz since the fault started (the fault ended at {:.1} s):", seconds(to)));
    for (words, (first, last, count)) in told {
        println!("          {:>5.1} .. {:>5.1} s {count:>5} times  {words}", seconds(first), seconds(last));
        if words.starts_with(':') || words.ends_with(": ") {
            stage.fail(format!("a member that is not ready gave no reason: {words:?}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(at: Nanos, node: NodeId, leader: u64, term: u64, applied: u64) -> Sample {
        let response = Readiness::Ready { member: node, leader: Some(leader), term, applied };
        Sample { asked: at, at: at + 1, node, response }
    }

    #[test]
    fn catching_up_needs_the_newest_term_and_all_entries() {
        let before = [sample(1, 1, 1, 4, 10), sample(5, 2, 2, 5, 20)];
        let healed = 10;
        let with = |more: &[Sample]| is_in_step(&[&before[..], more].concat(), 1, healed);
        assert!(!with(&[sample(11, 1, 1, 4, 12)]), "it is a deposed leader");
        let leader = sample(12, 2, 2, 5, 40);
        assert!(!with(&[leader.clone(), sample(14, 1, 2, 5, 39)]), "it lacks an entry");
        assert!(!with(&[sample(11, 1, 2, 5, 40), leader.clone()]), "it was polled before the leader");
        assert!(with(&[leader, sample(14, 1, 2, 5, 40)]));
        assert!(with(&[sample(15, 1, 1, 6, 41)]), "it was re-elected");
    }

    #[test]
    fn ready_counts_as_early_only_beyond_the_lag() {
        let leader = sample(0, 2, 2, 5, 40);
        assert_eq!(ready_early(&[leader.clone(), sample(LAGS, 1, 2, 5, 39)], 1), 0);
        assert_eq!(ready_early(&[leader.clone(), sample(LAGS + 1, 1, 2, 5, 39)], 1), 1);
        assert_eq!(ready_early(&[leader, sample(LAGS + 1, 1, 2, 5, 40)], 1), 0);
    }
}
