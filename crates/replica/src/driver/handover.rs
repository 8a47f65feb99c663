//! Passes the places of waiters from one leader to the next (`queue::places`).
//!
//! | a member that has places | sends them |
//! |---|---|
//! | stops | to all other members, because the next leader is not known yet |
//! | follows | to its leader, and then forgets them |
//!
//! The second rule covers a leadership transfer, and a next leader that was not running or not
//! reachable at the stop. A lost handover only costs places, so no term waits for one.
//!
//! A follower repeats a handover until its leader accepts it, or the places expire. If it kept them
//! for the next leader instead, that leader would restore places that were used or given up since.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::batches::Command;
use lease::{Refusal, Ttl};

use super::Driver;
use super::role::Role;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::network::ResponseFuture;
use crate::peer::peer_messages::{PeerRequest, PeerResponse, decode_response, encode_request, places};
use crate::queue::Place;

/// The timeout of a handover. A member that hangs delays a stop by this much.
const TIMEOUT: Duration = Duration::from_millis(1_000);
/// The pause after a lost or refused handover.
const PAUSE: Ttl = Ttl::from_millis(100);

/// The handovers that this member sends.
#[derive(Default)]
pub(super) struct Handovers {
    /// The requests in flight, each with the term in which it was sent.
    in_flight: Vec<(u64, ResponseFuture)>,
    /// The completed requests: the term, and whether the receiver accepted the places as the leader.
    completed: Vec<(u64, bool)>,
    /// The last term whose leader has been sent the places, unless that request has failed.
    sent_in: Option<u64>,
    /// No handover is sent to the leader before this time.
    not_before: Mono,
}

impl Handovers {
    /// Collects the completed requests, and returns whether there are any.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        self.in_flight.retain_mut(|(term, response)| {
            let Poll::Ready(response) = Pin::new(response).poll(cx) else { return true };
            let leads =
                |bytes: Vec<u8>| matches!(decode_response(&bytes), Ok(PeerResponse::Sync(it)) if it.known);
            self.completed.push((*term, response.is_ok_and(leads)));
            false
        });
        !self.completed.is_empty()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// When a failed handover is sent again.
    pub(super) fn retry_at(&self, now: Mono) -> Option<Mono> {
        Some(self.not_before).filter(|at| now < *at)
    }
}

impl<E: Engine> Driver<E> {
    /// Adds the places that another member has sent.
    pub(super) fn take_handover(&mut self, mut places: Vec<Place>, arrived: Mono) {
        let mut state = self.shared.state();
        // A waiter that has since won the lease with a plain claim has used up its place.
        let is_used = |place: &Place| {
            let claim = Command::Claim(place.claim.clone());
            place.pool.is_none()
                && state.table.predict_refusal(state.table.now(), &claim) == Some(Refusal::Late)
        };
        places.retain(|place| !is_used(place));
        let moved = state.queue.restore_places(places, arrived);
        drop(state);
        moved.into_iter().for_each(|id| self.send_ticket(id));
    }

    /// Sends this member's places to all other members, because it stops.
    pub(super) fn hand_over_to_all(&mut self, now: Mono) {
        let mut others: Vec<u64> = self.shared.state().roster.peers.keys().copied().collect();
        others.retain(|member| *member != self.me && !self.shared.is_silent(*member));
        self.send_places(&others, now);
    }

    /// Sends a follower's places to its leader, until that leader has accepted them.
    pub(super) fn hand_over_to_leader(&mut self, now: Mono) {
        let completed = std::mem::take(&mut self.handovers.completed);
        let Role::Follower(leader) = self.role else { return };
        if self.stop_by.is_some() {
            return;
        }
        let term = self.leadership.term;
        for (_, leads) in completed.into_iter().filter(|(sent_in, _)| *sent_in == term) {
            if leads {
                self.shared.state().queue.forget_places();
            } else {
                // A leader also refuses if it has not yet learned that it has won the election.
                (self.handovers.sent_in, self.handovers.not_before) = (None, now.after(PAUSE));
            }
        }
        let is_due = self.handovers.sent_in != Some(term) && self.handovers.not_before <= now;
        if is_due && self.shared.state().queue.has_queues() {
            self.handovers.sent_in = Some(term);
            self.send_places(&[leader], now);
        }
    }

    fn send_places(&mut self, members: &[u64], now: Mono) {
        lease::planted!(PlacesNotHandedOver => return);
        let places = self.shared.state().queue.places(now);
        if places.is_empty() {
            return;
        }
        let version = self.shared.state().table.settings().cluster_version;
        let frame = encode_request(&if version >= lease::HANDOVER_MESSAGE_SINCE {
            PeerRequest::Handover(places)
        } else {
            PeerRequest::Sync(places::as_sync(&places))
        });
        for member in members {
            let response = self.engine.ask(*member, frame.clone(), TIMEOUT);
            self.handovers.in_flight.push((self.leadership.term, response));
        }
    }
}
