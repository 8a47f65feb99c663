//! Failure detector: finds out whether this server's clients would be better off at another server.
//!
//! A follower probes the leader in every round. A server that sees no new entries, or misses its
//! peers, probes all members.
//!
//! | observation | conclusion |
//! |---|---|
//! | the leader answers no probes | it is *silent*: nothing is forwarded to it |
//! | a silent leader keeps appending | this server is *cut off* from the leader |
//! | that leader registers as draining | this server is ready again: a request would make it the leader (`isolation`) |
//! | no new entries arrive, but a leader has applied some | this server is *cut off* from the database |
//!
//! If the database is down, no server is cut off. Waiters then keep their positions through a short
//! outage.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use openraft_rt::AsyncRuntime;

use super::context::Context;
use super::registry;
use super::remotes::Remotes;
use super::wire::ServerStatus;
use crate::World;
use crate::clock::duration;
use crate::membership::contact::{Contact, ROUND, SILENT_ROUNDS};
use crate::timing::{Quorum, RoundMerger};

/// A server is cut off from the database once it has missed new entries in this many rounds. A
/// single round may only show the last entries before an outage, or the first after it.
const MISSED_ROUNDS: u32 = 3;

/// All servers are probed in one of this many rounds.
const MEASURE_ROUNDS: u64 = 10;
/// A leader counts as alive until it has missed this many rounds.
const LIVE_ROUNDS: u32 = 3;
/// A follower of a silent leader is cut off for at least this many rounds with new entries. That
/// sends its waiting clients away, and only their return shows that they still reach it.
const CUT_OFF_ROUNDS: u32 = 5;

/// Probes until the engine ends.
pub(super) async fn probe_servers<W: World>(remotes: Arc<Remotes<W>>) {
    let context = &remotes.context;
    let (mut detector, mut probes) = (Detector::default(), FuturesUnordered::new());
    let (timing, mut merger) = (&context.shared.timing, RoundMerger::default());
    while !context.shared.engine_has_ended() {
        let leader = context.leadership().leader.filter(|leader| *leader != context.me.id);
        let mut responses = BTreeMap::new();
        loop {
            let members = remotes.member_ids();
            // Each round trip is measured now and then, because any server may lead next.
            let probes_all = context.control().misses_peers
                || detector.is_stale()
                || detector.rounds.is_multiple_of(MEASURE_ROUNDS);
            let sent = context.now();
            for id in members.iter().copied().filter(|id| probes_all || Some(*id) == leader) {
                probes.push(remotes.probe(id).map(move |status| Some((id, status?, sent))));
            }
            let mut round_trips = BTreeMap::new();
            let collect = async {
                while let Some(response) = probes.next().await {
                    let Some((id, status, sent)) = response else { continue };
                    responses.insert(id, status);
                    round_trips.insert(id, duration(context.now().since(sent)));
                }
                std::future::pending::<()>().await;
            };
            _ = W::Runtime::timeout(ROUND, collect).await;
            let quorum =
                Quorum::of_servers(context.me.id, context.leadership().leader, members.iter().copied());
            timing.end_round(&round_trips, &quorum);
            timing.retain_members(|id| id != context.me.id && members.contains(&id));
            if merger.ends_round(timing.slowdown()) {
                break;
            }
        }
        let applied = context.shared.state().applied.map_or(0, |id| id.index);
        // The new entries of a round in which the leader changed say nothing about the old leader.
        let leader = leader.filter(|_| leader == context.leadership().leader);
        let drains = |id| context.shared.state().roster.peers.get(&id).is_some_and(|peer| peer.drains);
        detector.may_succeed = leader.is_some_and(drains) && !context.is_reluctant();
        let contact = detector.end_round(leader, applied, &responses);
        update_isolation(context, &remotes.member_ids(), &detector, &responses);
        context.control().live_leader = detector.live_leader();
        if let Some(leader) =
            contact.silent.first().filter(|_| contact.is_cut_off && !context.shared.is_cut_off())
        {
            let address = registry::address(context, *leader).unwrap_or_default();
            tracing::warn!(
                leader,
                address,
                "the leader's peer port does not respond: check its address and the firewall"
            );
        }
        context.shared.set_contact(contact);
        remotes.close_unused();
    }
}

/// Records whether peers or clients have reached this server in the round that has just ended.
fn update_isolation(
    context: &Context,
    members: &[u64],
    detector: &Detector,
    responses: &BTreeMap<u64, ServerStatus>,
) {
    let has_request = std::mem::take(&mut context.shared.inbox().has_client_request);
    let reaches_leader = detector.leader.is_some_and(|leader| responses.contains_key(&leader));
    let mut control = context.control();
    let has_contact = std::mem::take(&mut control.has_peer_frame) || reaches_leader || members.len() == 1;
    control.isolation.end_round(has_contact, has_request);
    control.misses_peers = control.isolation.lacks_peers() || detector.unanswered >= LIVE_ROUNDS;
}

/// The history of the rounds. It counts rounds instead of time, so a pause of this server is
/// harmless.
#[derive(Debug, Default)]
struct Detector {
    rounds: u64,
    /// Whether the last response of `leader` said that it leads.
    leads: bool,
    /// The other server that led in the last round.
    leader: Option<u64>,
    /// Whether `leader` wants to hand over, and this server is willing to lead.
    may_succeed: bool,
    /// The consecutive rounds without a response from `leader`.
    unanswered: u32,
    /// The rounds with new entries since `leader` became silent.
    silent_appends: u32,
    /// The applied index after the last round.
    applied: u64,
    /// The consecutive rounds in which `applied` did not change.
    unchanged: u32,
    /// The rounds among those in which a leader reported a new highest index.
    missed: u32,
    /// That index. It is at least `applied`.
    highest: u64,
}

impl Detector {
    /// Whether several heartbeats are missing.
    fn is_stale(&self) -> bool {
        self.unchanged >= SILENT_ROUNDS
    }

    /// The leader, if it has lately said that it still leads.
    fn live_leader(&self) -> Option<u64> {
        self.leader.filter(|_| self.leads && self.unanswered < LIVE_ROUNDS)
    }

    fn end_round(
        &mut self,
        leader: Option<u64>,
        applied: u64,
        responses: &BTreeMap<u64, ServerStatus>,
    ) -> Contact {
        let has_grown = std::mem::replace(&mut self.applied, applied) != applied;
        let is_new = std::mem::replace(&mut self.leader, leader) != leader;
        let is_unanswered = !is_new && leader.is_some_and(|leader| !responses.contains_key(&leader));
        self.rounds += 1;
        let response = leader.and_then(|leader| responses.get(&leader));
        self.leads = response.map_or(self.leads && !is_new, |status| status.leads);
        let reported = responses.values().filter(|status| status.leads).map(|status| status.applied).max();
        let count = |rounds: u32, goes_on| if goes_on { rounds.saturating_add(1) } else { 0 };
        self.unanswered = count(self.unanswered, is_unanswered);
        self.unchanged = count(self.unchanged, !has_grown);
        if has_grown {
            (self.missed, self.highest) = (0, applied);
        } else if let Some(reported) = reported.filter(|reported| *reported > self.highest) {
            (self.missed, self.highest) = (self.missed.saturating_add(1), reported);
        }
        let is_silent = self.unanswered >= SILENT_ROUNDS;
        if has_grown || !is_silent {
            self.silent_appends = count(self.silent_appends, is_silent);
        }
        let awaits_request = self.may_succeed && self.silent_appends > 1 + CUT_OFF_ROUNDS;
        Contact {
            silent: leader.filter(|_| is_silent).into_iter().collect(),
            // One round with new entries is not enough: a slow poll may have returned the last
            // entries of a dead leader.
            is_cut_off: (self.silent_appends > 1 && !awaits_request)
                || (self.is_stale() && self.missed >= MISSED_ROUNDS),
            ..Contact::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The contact after 20 rounds under leader 1. The closures give this server's applied index in
    /// each round, and the leader's if it responds.
    fn contact(applied: fn(u64) -> u64, at_leader: fn(u64) -> Option<u64>) -> (bool, bool) {
        let (mut detector, mut contact) = (Detector::default(), Contact::default());
        for round in 0..20 {
            let status =
                |applied| (1, ServerStatus { applied, cluster_version: 1, leads: true, drains: false });
            contact = detector.end_round(
                Some(1),
                applied(round),
                &at_leader(round).map(status).into_iter().collect(),
            );
        }
        (contact.silent.contains(&1), contact.is_cut_off)
    }

    #[test]
    fn server_is_cut_off_only_if_the_others_continue() {
        assert_eq!(contact(|round| round / 3, Some), (false, false), "healthy");
        assert_eq!(contact(|_| 5, |_| None), (true, false), "dead leader");
        assert_eq!(contact(|_| 5, |_| Some(5)), (false, false), "database down");
        assert_eq!(contact(|_| 5, |_| Some(6)), (false, false), "database down before the last poll");
        assert_eq!(contact(|round| round / 3, |_| None), (true, true), "no route to the leader");
        assert_eq!(contact(|_| 5, Some), (false, true), "no route to the database");
    }
}
