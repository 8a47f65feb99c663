//! The leader's fsync hangs for 30 s while the others elect a new leader, as in etcd #15247.

use std::time::Duration;

use torture::history::Nanos;

use super::Check;
use super::histories::{CompletedCall, through_one};
use super::stage::Stage;
use crate::clock;
use crate::rig::RunError;
use crate::rig::net::NodeId;
use crate::rig::readiness::{Readiness, Sample, leads};

const HANGS: Duration = Duration::from_secs(30);

/// Checks that the deposed leader acknowledges nothing while it still considers itself leader.
/// Afterwards it may forward requests. The checker's rules already cover stale expiries, stale grants
/// and lost acknowledgements.
pub(super) fn play(stage: &mut Stage) -> Result<Check, RunError> {
    let (term, old) = stage.leader()?;
    let from = clock::now();
    let lasting = stage.begin("fsync-stuck", format!("member {old}, the leader in term {term}"));
    stage.world.member(old)?.set_disk("hang")?;
    stage.rest(HANGS)?;
    stage.world.member(old)?.set_disk("")?;
    let to = clock::now();
    stage.end(&lasting);
    stage.rest(Duration::from_secs(5))?;
    let samples = stage.readiness.since(from);
    let Some((elected, new, newer)) = elected(&samples, term, old) else {
        stage.fail(format!(
            "no other member was elected in the {HANGS:?} in which the leader's fsync hung: {}",
            if samples.iter().any(|sample| sample.node == old && leads(sample).is_some()) {
                "it kept leading"
            } else {
                "there was no leader"
            }
        ));
        return Ok(Box::new(|_| Vec::new()));
    };
    // The last time that it reported itself as leader of the old term.
    let last = samples.iter().rev().find(|sample| leads(sample) == Some((term, old)));
    let deposed = last.map_or(from, |sample| sample.at);
    let ms = |at: Nanos, since: Nanos| at.saturating_sub(since) / 1_000_000;
    stage.say(&format!(
        "member {new} was seen to lead in term {newer} {} ms into the hang; the old leader last said that it leads {} ms into it",
        ms(elected, from),
        ms(deposed, from)
    ));
    for sample in distinct(&samples, old) {
        println!("          {:>6} ms  member {old}: {:?}", ms(sample.asked, from), sample.response);
    }
    Ok(Box::new(move |records| {
        let calls = through_one(records);
        let during: Vec<&CompletedCall<'_>> = calls
            .iter()
            .filter(|call| call.through == old && call.returned > elected && call.returned < to)
            .collect();
        let acknowledged = during.iter().filter(|call| call.is_acknowledged());
        let stale: Vec<_> =
            acknowledged.clone().filter(|call| call.invoked > elected && call.returned < deposed).collect();
        println!(
            "through the old leader, from the election to the end of the hang: {} responses, {} \
             acknowledged after forwarding, {} acknowledged as leader",
            during.len(),
            acknowledged.count() - stale.len(),
            stale.len()
        );
        let failure = |call: &&&CompletedCall<'_>| {
            format!(
                "member {old} acknowledged {:?} as the leader {} ms after the election",
                call.call,
                ms(call.returned, elected)
            )
        };
        stale.iter().take(1).map(failure).collect()
    }))
}

/// The time, member and term of the first observed leader of a newer term.
fn elected(samples: &[Sample], term: u64, old: NodeId) -> Option<(Nanos, NodeId, u64)> {
    samples.iter().find_map(|sample| {
        let (newer, node) = leads(sample)?;
        (newer > term && node != old).then_some((sample.at, node, newer))
    })
}

/// One member's samples, without consecutive repetitions of the same state.
fn distinct(samples: &[Sample], node: NodeId) -> Vec<&Sample> {
    let kind = |response: &Readiness| match response {
        Readiness::Ready { leader, term, .. } => format!("ready {leader:?} {term}"),
        response => format!("{response:?}"),
    };
    let mut distinct: Vec<&Sample> = Vec::new();
    for sample in samples.iter().filter(|sample| sample.node == node) {
        if distinct.last().is_none_or(|last| kind(&last.response) != kind(&sample.response)) {
            distinct.push(sample);
        }
    }
    distinct
}
