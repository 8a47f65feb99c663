//! The model's queue of waiters. It holds the newest attempt of each of the session's acquires.

use std::time::Duration;

use api::calls::{Reply, ServerFrame};
use api::wire::{self, Code, Problem};

use super::{Error, Event, World};
use crate::machine::steps::Response;
use crate::machine::{LinkId, OpId};

/// A waiting acquire.
#[derive(Clone)]
pub(super) struct Waiter {
    link: LinkId,
    frame: u64,
    acquire: wire::Acquire,
}

impl World {
    pub(super) fn enqueue(&mut self, link: LinkId, frame: u64, acquire: wire::Acquire) {
        // A member does not queue a call that was cancelled or has lost its connection.
        if !self.open.contains(&link) || self.given_up.contains(&frame) {
            return;
        }
        let timeout_ms = acquire.timeout_ms.unwrap_or(5_000);
        self.queued += 1;
        let at = self.now.after(Duration::from_millis(timeout_ms));
        self.queue.insert((at, self.queued), Event::StillHeld { link, frame });
        self.waiters.insert(acquire.name.clone(), Waiter { link, frame, acquire });
    }

    pub(super) fn gone(&mut self, link: LinkId, frame: Option<u64>) {
        self.given_up.extend(frame);
        self.waiters
            .retain(|_, waiter| waiter.link != link || frame.is_some_and(|frame| frame != waiter.frame));
    }

    pub(super) fn still_held(&mut self, link: LinkId, frame: u64) {
        let before = self.waiters.len();
        self.waiters.retain(|_, waiter| waiter.link != link || waiter.frame != frame);
        if self.waiters.len() < before {
            self.report(link, frame, Reply::Error(Problem::new(Code::StillHeld, "simulated error")));
        }
    }

    /// Grants each free lease to its waiter.
    pub(super) fn serve_waiters(&mut self) {
        for (name, waiter) in self.waiters.clone() {
            if let Some(reply) = self.cluster.succeed(self.now, &waiter.acquire) {
                self.waiters.remove(&name);
                self.report(waiter.link, waiter.frame, reply);
            }
        }
    }

    /// Checks that an acquire that definitely failed holds no grant. Ignores grants that are
    /// unconfirmed, are being released, or belong to another call.
    pub(super) fn check_acquire(&self, op: OpId, result: &Result<Response, Error>) {
        let Some((name, before)) = self.acquires.get(&op) else { return };
        match result {
            // Another call of this session is claiming or holding the lease.
            Err(Error::Refused(problem)) if problem.by_you == Some(true) => {}
            Err(Error::Refused(_) | Error::Unavailable(_)) => {
                let Some(token) = self.cluster.confirmed(self.now, name) else { return };
                // An earlier unanswered call cleans up its own grant, even one that it wins later.
                let won_earlier = self.applied.iter().any(|((of, _), won)| *of < op && *won == Some(token));
                let won_itself = self.applied.get(&(op, 0)) == Some(&Some(token));
                let older = token <= *before || (won_earlier && !won_itself);
                let known = older || self.gone.contains(&token) || self.delivered.contains(&token);
                assert!(known, "acquire {} ended as {result:?} and has token {token}", op.0);
            }
            Ok(Response::Granted { safe_until, .. }) => {
                assert!(
                    safe_until.is_some_and(|until| until > self.now),
                    "an acquire returned an unconfirmed grant"
                );
            }
            _ => {}
        }
    }

    fn report(&mut self, link: LinkId, id: u64, reply: Reply) {
        let slow = if self.one_in(8) { 6_000 } else { 50 };
        self.soon(slow, Event::Answered { link, frame: ServerFrame::reply(id, reply) });
    }
}
