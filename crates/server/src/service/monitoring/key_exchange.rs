//! Shares the keys of TLS session tickets between the members (docs/internals/adr/0022).
//!
//! In an *exchange*, one member sends its keys in a query, the other responds with its own, and
//! both keep the union. A member exchanges with every other member after it starts, and whenever
//! its keys have changed. This needs neither a leader nor the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use auth::tls::{KeySet, TicketKeys};
use futures_util::future::join_all;
use rustls::pki_types::UnixTime;

use crate::service::Service;
use crate::service::peer_query::PeerQuery;

/// Maintains this member's ticket keys.
#[derive(Clone)]
pub(crate) struct KeyExchange {
    pub(crate) service: Arc<Service>,
    pub(crate) keys: Arc<TicketKeys>,
    /// Whether members connect with mutual TLS. If not, no key is sent or accepted.
    pub(crate) has_peer_tls: bool,
}

impl KeyExchange {
    /// Runs until the member stops. A failed exchange is repeated at the next check.
    pub(crate) async fn run(self) {
        // The keys that each member last received from this one.
        let mut delivered = BTreeMap::new();
        while !self.service.is_stopping() {
            let (own, peers) = self.keys_and_peers();
            delivered.retain(|peer, keys| peers.contains(peer) && *keys == own);
            let due = peers.into_iter().filter(|peer| !delivered.contains_key(peer));
            let reached = join_all(due.map(|peer| self.exchange(peer, &own))).await;
            delivered.extend(reached.into_iter().flatten().map(|peer| (peer, own.clone())));
            os::upkeep::due().await;
        }
    }

    /// Takes the keys of `peer`, and returns this member's keys. Refuses a peer that is not a
    /// member: a removed member still has a valid certificate.
    pub(crate) fn receive(&self, peer: u64, theirs: KeySet) -> Option<KeySet> {
        let (own, peers) = self.keys_and_peers();
        if !peers.contains(&peer) || theirs.removals != own.removals {
            return None;
        }
        self.keys.merge(theirs, UnixTime::now().as_secs());
        Some(own)
    }

    /// Returns `peer` if the exchange succeeded.
    async fn exchange(&self, peer: u64, own: &KeySet) -> Option<u64> {
        let query = PeerQuery::TicketKeys(own.clone());
        let theirs: Option<KeySet> = self.service.peers.query(peer, &query).await.ok()?;
        self.receive(peer, theirs?).map(|_| peer)
    }

    /// The current keys, and the other members that may know them.
    fn keys_and_peers(&self) -> (KeySet, Vec<u64>) {
        let (backend, (_, me)) = (&self.service.backend, self.service.identity());
        // The keys are read first, so that a member never gets a key from after its removal.
        let keys = self.keys.refresh(backend.removed().len(), UnixTime::now().as_secs());
        let members = if self.has_peer_tls { backend.members() } else { Vec::new() };
        (keys, members.iter().map(|member| member.id).filter(|id| *id != me).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::service::fake::Fake;

    #[test]
    fn only_a_member_with_tls_receives_keys() {
        // Member 2 is the only peer.
        let fake = Arc::new(Fake::new());
        let service = Arc::new(Service::new(fake, 7, 1));
        for (peer, has_peer_tls, is_answered) in [(2, true, true), (3, true, false), (2, false, false)] {
            let keys = Arc::new(TicketKeys::new(Duration::from_secs(100)));
            let exchange = KeyExchange { service: Arc::clone(&service), keys, has_peer_tls };
            assert_eq!(exchange.receive(peer, KeySet::default()).is_some(), is_answered, "{peer}");
        }
    }
}
