//! Handles other members' requests outside Raft. They enter the inbox in order of arrival, and may
//! complete in any order.
//!
//! Requests are forwarded at most once: a member that is not the leader rejects a forwarded
//! request.

use std::future::Future;
use std::pin::Pin;

use futures_channel::oneshot;

use crate::bootstrap;
use crate::frame_answers::answer_slots;
use crate::inbox::{InboundRequest, Stage};
use crate::members::Unchanged;
use crate::peer_messages::{PeerRequest, PeerResponse};
use crate::response::{Answer, Unavailable};
use crate::shared::Shared;

/// Resolves to the response to a request.
pub(crate) type PendingResponse = Pin<Box<dyn Future<Output = PeerResponse> + Send>>;

impl Shared {
    /// Accepts a request. It is handled even if the returned future is not polled.
    pub(crate) fn serve(&self, request: PeerRequest) -> PendingResponse {
        match request {
            PeerRequest::Commands(commands) => {
                let (slots, answers) = answer_slots(commands.len());
                self.push_peer_requests(
                    commands
                        .into_iter()
                        .zip(slots)
                        .map(|(command, slot)| InboundRequest::Command(command, slot)),
                );
                Box::pin(async move { PeerResponse::Answers(answers.await) })
            }
            PeerRequest::ReadIndex => {
                let (sender, index) = oneshot::channel();
                self.push_peer_requests([InboundRequest::ReadIndex(Box::new(|index| {
                    _ = sender.send(index)
                }))]);
                Box::pin(async move { PeerResponse::ReadIndex(index.await.unwrap_or_default()) })
            }
            PeerRequest::Sync(request) => {
                let (sender, response) = oneshot::channel();
                self.push_peer_requests([InboundRequest::Sync(
                    request,
                    Box::new(|response| _ = sender.send(response)),
                )]);
                Box::pin(async move { PeerResponse::Sync(response.await.unwrap_or_default()) })
            }
            PeerRequest::Members(change, deadline) => {
                let (sender, changed) = oneshot::channel();
                let reply = Box::new(|changed| _ = sender.send(changed));
                self.push_peer_requests([InboundRequest::Members(change, deadline, reply)]);
                Box::pin(
                    async move { PeerResponse::Members(changed.await.unwrap_or(Err(Unchanged::Unknown))) },
                )
            }
            PeerRequest::DataLost(had) => {
                self.end_because(bootstrap::lost_entries(self.status().member, had));
                Box::pin(std::future::ready(PeerResponse::BootstrapStage(self.bootstrap_stage())))
            }
            PeerRequest::Version => {
                Box::pin(std::future::ready(PeerResponse::Version(lease::CLUSTER_VERSION_KNOWN)))
            }
            PeerRequest::BootstrapStage => {
                Box::pin(std::future::ready(PeerResponse::BootstrapStage(self.bootstrap_stage())))
            }
        }
    }

    fn push_peer_requests(&self, incoming: impl IntoIterator<Item = InboundRequest>) {
        let mut inbox = self.inbox();
        let runs = inbox.stage == Stage::Running;
        let mut refused = Vec::new();
        for incoming in incoming {
            match incoming {
                InboundRequest::Command(_, slot) if !runs => refused.push(slot),
                incoming => inbox.incoming.push(incoming),
            }
        }
        drop(inbox);
        self.poke();
        refused.into_iter().for_each(|slot| slot.fill(Answer::Unavailable(Unavailable::Stopping)));
    }
}
