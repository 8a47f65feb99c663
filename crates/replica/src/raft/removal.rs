//! Detects that this member was removed from its cluster, and stops it.
//!
//! ```text
//!   removed member                            member that has applied the removal
//!     requests a vote, forwards a request, ──▶  checks the caller, responds `removed`
//!     or polls after 3 s without a leader           │
//!     stops with an error ◀─────────────────────────┘
//! ```
//!
//! A removed member is not sent the entry that removes it, so it would otherwise wait for a leader
//! indefinitely. One response is enough and cannot be stale: it is based on committed entries, and
//! ids are never reused. A restored or recovered cluster has a different id and does not talk to
//! this member.

use std::sync::Arc;
use std::time::Duration;

use lease::Ttl;
use openraft::async_runtime::AsyncRuntime;
use openraft_rt::watch::WatchReceiver as _;

use super::Raft;
use crate::World;
use crate::peer::peer_messages::{PeerRequest, encode_request};
use crate::shared::Shared;

/// How long a member hears no leader before it polls the others.
const ASK_AFTER: Ttl = Ttl::from_millis(3_000);
/// The interval between polls. Each poll goes to the next member.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of one poll.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Stops this member once it is known to be removed.
#[derive(Clone)]
pub(crate) struct RemovalHandler {
    shared: Arc<Shared>,
    cluster: u128,
    member: u64,
}

impl RemovalHandler {
    pub(super) fn new(shared: Arc<Shared>, cluster: u128, member: u64) -> RemovalHandler {
        RemovalHandler { shared, cluster, member }
    }

    /// Stops the member with the error `removed`.
    pub(crate) fn stop_member(&self) {
        self.shared.end_because(format!(
            "removed: member {} was removed from cluster {:032x}, and its id cannot be reused. Remove \
             its data folder. To rejoin, use a new id and an empty folder: `tenure members invite ID`, \
             then `tenure join`",
            self.member, self.cluster
        ));
    }

    /// Whether this member has applied its own removal.
    fn is_applied(&self) -> bool {
        self.shared.state().removed.contains(&self.member)
    }
}

impl<W: World> Raft<W> {
    /// Checks periodically whether this member was removed, until it stops.
    pub(crate) async fn detect_removal(self) {
        let began = self.shared.clock.now();
        for turn in 0.. {
            W::Runtime::sleep(POLL_INTERVAL).await;
            if self.shared.engine_has_ended() || self.shared.is_stopping() {
                return;
            }
            if self.removal.is_applied() {
                return self.removal.stop_member();
            }
            let alone_for = self.shared.leader_heard_ago().unwrap_or(self.shared.clock.now().since(began));
            if alone_for < ASK_AFTER || self.leader_here().is_some() {
                continue;
            }
            if let Some((id, address)) = self.another(turn) {
                // Any request can get the response `removed`, and all versions understand this one.
                drop(self.ask_at(id, &address, encode_request(&PeerRequest::ReadIndex), TIMEOUT).await);
            }
        }
    }

    /// The id and address of another member, chosen round-robin.
    fn another(&self, turn: usize) -> Option<(u64, String)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let others: Vec<_> = membership.nodes().filter(|(id, _)| **id != metrics.id).collect();
        let (id, peer) = others.get(turn.checked_rem(others.len())?)?;
        Some((**id, peer.address.clone()))
    }
}
