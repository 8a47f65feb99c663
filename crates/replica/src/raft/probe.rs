//! Probes every voter in every round, and feeds the results to [`Contacts`] and to the member's
//! timing. A leader also probes the observers, for their round trips.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future as _, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::AsyncRuntime;
use openraft_rt::watch::WatchReceiver as _;

use super::Raft;
use crate::World;
use crate::clock::duration;
use crate::engine::Engine as _;
use crate::membership::contact::{Contacts, PROBE_TIMEOUT};
use crate::peer::peer_messages::{PeerRequest, encode_request};
use crate::timing::{Quorum, RoundMerger};

/// An observer is probed in one of this many rounds.
const OBSERVER_ROUNDS: u64 = 5;
/// The only member checks for new members after this time and a round.
const ALONE: Duration = Duration::from_millis(900);

impl<W: World> Raft<W> {
    /// Probes the voters until the member stops.
    pub(crate) async fn probe_voters(self) {
        let (me, timing) = (self.shared.status().member, &self.shared.timing);
        let (mut contacts, mut merger) = (Contacts::default(), RoundMerger::default());
        let (mut asked, mut answered, mut rounds) = (FuturesUnordered::new(), BTreeSet::new(), 0_u64);
        while !self.shared.engine_has_ended() {
            let (voters, targets) = self.probe_targets(me);
            rounds += 1;
            let is_due = |id: &u64| voters.contains(id) || rounds.is_multiple_of(OBSERVER_ROUNDS);
            let due = targets.iter().filter(|(id, _)| is_due(id));
            asked.extend(due.map(|(id, address)| self.probe(*id, address)));
            let leader = self.leadership().leader.filter(|_| voters.contains(&me));
            let mut timer = pin!(async {
                if targets.is_empty() {
                    W::Runtime::sleep(ALONE).await;
                }
                self.clock.beat.round::<W::Runtime>(leader, &*self.shared.clock).await;
                self.clock.advance();
            });
            let mut round_trips = BTreeMap::new();
            poll_fn(|cx| {
                // A later answer is for a later probe, and so has waited least.
                while let Poll::Ready(Some(answer)) = asked.poll_next_unpin(cx) {
                    round_trips.extend(answer);
                }
                timer.as_mut().poll(cx)
            })
            .await;
            timing.end_round(&round_trips, &self.quorum(&voters));
            timing.retain_members(|id| targets.contains_key(&id));
            timing.record_write(self.log.last_sync_time());
            answered.extend(round_trips.into_keys().filter(|id| voters.contains(id)));
            if merger.ends_round(timing.slowdown()) {
                let round = self.shared.end_round(std::mem::take(&mut answered));
                let contact = contacts.take(me, &voters, &round);
                // Each change of the setting wakes openraft.
                if self.raft.runtime_config().is_heartbeat_enabled() == contact.hears_no_quorum {
                    self.raft.runtime_config().heartbeat(!contact.hears_no_quorum);
                }
                self.shared.set_contact(contact);
            }
        }
    }

    /// Resolves to the member and its round trip, if it responds.
    fn probe(&self, id: u64, address: &str) -> impl Future<Output = Option<(u64, Duration)>> + use<W> {
        let (clock, sent) = (Arc::clone(&self.shared.clock), self.shared.clock.now());
        // A member answers this request at once, without its driver and without side effects.
        let answer = self.ask_at(id, address, encode_request(&PeerRequest::Version), PROBE_TIMEOUT);
        async move { answer.await.is_ok().then(|| (id, duration(clock.now().since(sent)))) }
    }

    fn quorum(&self, voters: &BTreeSet<u64>) -> Quorum {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut quorum = Quorum::without_leader(metrics.id, metrics.current_leader, voters);
        // A far candidate needs a round trip from this member's vote to its first heartbeat.
        quorum.followed = Some(metrics.vote.leader_id.voted_for);
        // A joint configuration needs two majorities, which may include any voter.
        if metrics.membership_config.membership().get_joint_config().len() > 1 {
            quorum.needed = voters.len();
        }
        quorum
    }

    /// The voters, and the addresses of the members to probe.
    fn probe_targets(&self, me: u64) -> (BTreeSet<u64>, BTreeMap<u64, String>) {
        let leads = self.leadership().leads;
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let targets = membership.nodes().filter(|(id, _)| **id != me && (leads || voters.contains(id)));
        let targets = targets.map(|(id, peer)| (*id, peer.address.clone())).collect();
        (voters, targets)
    }
}
