//! Requests between members, over a network that loses and delays messages.

use std::task::{Context, Poll, Waker};

use replica::simulation::ServedFrame;
use replica::{ReplyFuture, SendError};

use super::log::{PeerRequest, Promise};
use super::{Event, World};

/// The pending response to a peer request.
pub(crate) type Answer = Promise<Result<Vec<u8>, SendError>>;

/// A peer request that is being served.
pub(crate) struct PendingPeerRequest {
    from: usize,
    answering: ReplyFuture,
    answer: Answer,
}

impl World {
    /// Sends the peer requests from a member's last step.
    pub(crate) fn send_peer_requests(&mut self, m: usize) {
        let requests = std::mem::take(&mut self.log.get().views[m].requests);
        for PeerRequest { to, frame, patience, answer } in requests {
            let late = Err(SendError::unanswered("timed out"));
            self.after(
                patience.as_nanos() as u64,
                Event::PeerResponse { m, result: Box::new(late), answer: answer.clone() },
            );
            if let Some(after) = self.latency() {
                self.after(after, Event::PeerRequest { m: to, from: m, frame, answer });
            }
        }
    }

    /// Delivers a peer request.
    pub(crate) fn on_peer_request(&mut self, m: usize, from: usize, frame: &[u8], answer: Answer) {
        let Some(leader) = &self.members[m].leader else {
            let refused = Err(SendError::never_left("connection refused"));
            return self.schedule_peer_response(from, refused, answer);
        };
        let served = leader.serve(frame);
        let ServedFrame { answering, takes_out, claims, since } =
            served.unwrap_or_else(|error| panic!("cannot decode our own frame: {error}"));
        if since > self.table.settings().cluster_version {
            self.record_check(
                "older members can decode every frame",
                Err(format!("m{from} sent a frame of cluster version {since}")),
            );
        }
        self.members[m].takes_out |= takes_out;
        claims.iter().for_each(|claim| self.note_claim(m, claim));
        self.members[m].serving.push(PendingPeerRequest { from, answering, answer });
        self.step_soon(m);
    }

    /// Sends a member's completed responses to its peers.
    pub(crate) fn send_peer_responses(&mut self, m: usize) {
        let mut cx = Context::from_waker(Waker::noop());
        let mut answered = Vec::new();
        self.members[m].serving.retain_mut(|serving| match serving.answering.as_mut().poll(&mut cx) {
            Poll::Pending => true,
            Poll::Ready(frame) => {
                answered.push((serving.from, frame, serving.answer.clone()));
                false
            }
        });
        for (from, frame, answer) in answered {
            self.schedule_peer_response(from, Ok(frame), answer);
        }
    }

    /// Fails the peer requests that a crashed member was serving.
    pub(crate) fn fail_peer_requests(&mut self, m: usize) {
        for PendingPeerRequest { from, answer, .. } in std::mem::take(&mut self.members[m].serving) {
            self.schedule_peer_response(from, Err(SendError::unanswered("the member crashed")), answer);
        }
    }

    fn schedule_peer_response(&mut self, m: usize, result: Result<Vec<u8>, SendError>, answer: Answer) {
        if let Some(after) = self.latency() {
            self.after(after, Event::PeerResponse { m, result: Box::new(result), answer });
        }
    }

    /// Delivers a peer response.
    pub(crate) fn on_peer_response(&mut self, m: usize, result: Result<Vec<u8>, SendError>, answer: &Answer) {
        answer.set(result);
        self.step_soon(m);
    }
}
