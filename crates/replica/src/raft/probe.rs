//! Probes every voter in every round, and feeds the results to [`Contacts`].

use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future as _, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::AsyncRuntime;
use openraft_rt::watch::WatchReceiver as _;

use super::Raft;
use crate::World;
use crate::membership::contact::{Contacts, ROUND, SILENT_ROUNDS};
use crate::peer::peer_messages::{PeerRequest, encode_request};

/// The timeout of a probe. A response that is a few rounds late still proves connectivity.
const TIMEOUT: Duration = ROUND.saturating_mul(SILENT_ROUNDS);
/// How often the only voter checks for new voters.
const ALONE: Duration = Duration::from_secs(1);

impl<W: World> Raft<W> {
    /// Probes the voters until the member stops.
    pub(crate) async fn probe_voters(self) {
        let me = self.shared.status().member;
        let (mut contacts, mut asked) = (Contacts::default(), FuturesUnordered::new());
        while !self.shared.engine_has_ended() {
            let voters = self.voters();
            for (id, address) in voters.iter().filter(|(id, _)| **id != me) {
                // All versions answer this request at once, without their driver and without side
                // effects.
                let (id, answer) =
                    (*id, self.ask_at(*id, address, encode_request(&PeerRequest::Version), TIMEOUT));
                asked.push(async move { answer.await.is_ok().then_some(id) });
            }
            let is_alone = voters.keys().all(|id| *id == me);
            let mut timer = pin!(W::Runtime::sleep(if is_alone { ALONE } else { ROUND }));
            let mut answered = BTreeSet::new();
            poll_fn(|cx| {
                while let Poll::Ready(Some(answer)) = asked.poll_next_unpin(cx) {
                    answered.extend(answer);
                }
                timer.as_mut().poll(cx)
            })
            .await;
            let round = self.shared.end_round(answered);
            let contact = contacts.take(me, &voters.into_keys().collect(), &round);
            self.raft.runtime_config().heartbeat(!contact.hears_no_quorum);
            self.shared.set_contact(contact);
        }
    }

    /// The voters' addresses, by id.
    fn voters(&self) -> BTreeMap<u64, String> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let address = |id| membership.get_node(&id).map(|peer| (id, peer.address.clone()));
        membership.voter_ids().filter_map(address).collect()
    }
}
