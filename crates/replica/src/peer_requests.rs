//! Handles other members' requests outside Raft. They enter the inbox in order of arrival, and may
//! complete in any order.
//!
//! Requests are forwarded at most once: a member that is not the leader rejects a forwarded
//! request.

use std::future::ready;
use std::pin::Pin;

use futures_channel::oneshot;

use crate::batching::frame_answers::answer_slots;
use crate::inbox::{InboundRequest, Stage};
use crate::membership::bootstrap;
use crate::membership::members::MemberChangeError;
use crate::peer::peer_messages::{PeerRequest, PeerResponse, SyncResponse, places};
use crate::response::{ReplyFn, Unavailable};
use crate::shared::Shared;

/// Resolves to the response to a request.
pub(crate) type PendingResponse = Pin<Box<dyn Future<Output = PeerResponse> + Send>>;

impl Shared {
    /// Accepts a request. It is handled even if the returned future is not polled.
    pub(crate) fn serve(&self, request: PeerRequest) -> PendingResponse {
        match request {
            PeerRequest::Commands(commands) => {
                let (slots, answers) = answer_slots(commands.len());
                self.push_peer_request(InboundRequest::Commands(commands, slots));
                Box::pin(async move { PeerResponse::Answers(answers.await) })
            }
            PeerRequest::ReadIndex => {
                self.ask_driver(InboundRequest::ReadIndex, PeerResponse::ReadIndex, None)
            }
            PeerRequest::Sync(request) => {
                if let Some(places) = places::places_of(&request) {
                    return self.serve(PeerRequest::Handover(places));
                }
                let request = |reply| InboundRequest::Sync(request, reply);
                self.ask_driver(request, PeerResponse::Sync, SyncResponse::default())
            }
            PeerRequest::Handover(places) => {
                // The retention counts from the arrival, even if the driver is late.
                let arrived = self.clock.now();
                let request = |reply| InboundRequest::Handover(places, arrived, reply);
                self.ask_driver(request, PeerResponse::Sync, SyncResponse::default())
            }
            PeerRequest::Members(change, credential, deadline) => {
                let request = |reply| InboundRequest::Members(change, credential, deadline, reply);
                self.ask_driver(request, PeerResponse::Members, Err(MemberChangeError::Unknown))
            }
            PeerRequest::DataLost(had) => {
                self.end_with_lost_data(&bootstrap::lost_entries(self.status().member, had));
                Box::pin(ready(PeerResponse::BootstrapStage(self.bootstrap_stage())))
            }
            PeerRequest::Version => Box::pin(ready(PeerResponse::Version(lease::CLUSTER_VERSION_KNOWN))),
            PeerRequest::BootstrapStage => {
                Box::pin(ready(PeerResponse::BootstrapStage(self.bootstrap_stage())))
            }
        }
    }

    /// Puts a request into the inbox. The response is `fallback` if the driver drops it.
    fn ask_driver<T: Send + 'static>(
        &self,
        request: impl FnOnce(ReplyFn<T>) -> InboundRequest,
        response: fn(T) -> PeerResponse,
        fallback: T,
    ) -> PendingResponse {
        let (sender, receiver) = oneshot::channel();
        self.push_peer_request(request(Box::new(|value| _ = sender.send(value))));
        Box::pin(async move { response(receiver.await.unwrap_or(fallback)) })
    }

    fn push_peer_request(&self, request: InboundRequest) {
        let mut inbox = self.inbox();
        match request {
            InboundRequest::Commands(_, slots) if inbox.stage != Stage::Running => {
                drop(inbox);
                slots.reject(Unavailable::Stopping);
            }
            request => {
                inbox.incoming.push(request);
                drop(inbox);
            }
        }
        self.poke();
    }
}
