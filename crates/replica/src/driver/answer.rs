//! Delivers a command's answer to its source: a caller, an acquire, or the queue of a lease.

use lease::{GrantInfo, Outcome, Refusal, Ttl};

use super::{Driver, claim_of_acquire};
use crate::batching::batch::{Origin, PendingCommand};
use crate::engine::Engine;
use crate::queue::{Absence, DueAnswer, is_transient};
use crate::response::{Answer, Reading, Unavailable, send_all};
use crate::shared::State;

impl<E: Engine> Driver<E> {
    pub(super) fn answer(&mut self, origin: Origin, answer: Answer) {
        let due = match origin {
            Origin::Client(reply) => return self.answers.push((reply, answer)),
            Origin::Follower(slot) => return slot.fill(answer),
            // Resend the acquire to the next leader. Its answer will show whether this claim took
            // effect.
            Origin::Acquire(id) if !self.role.leads() && is_undecided(&answer) => {
                self.shared.state().queue.resend(id)
            }
            Origin::Acquire(id) => match &answer {
                Answer::Decided { outcome: Outcome::Refused(refusal), .. } if is_transient(refusal) => {
                    return self.join(id);
                }
                Answer::Decided { outcome: Outcome::Granted(granted), at } => {
                    self.on_claim_granted(id, *granted, *at)
                }
                // The namespace's minimum ttl was raised while the short first claim was in flight.
                Answer::Decided { outcome: Outcome::Refused(Refusal::Ttl { ttl, .. }), .. }
                    if self.is_shortened(id, *ttl) =>
                {
                    return self.claim_again(id);
                }
                _ => {
                    let mut state = self.shared.state();
                    let at = state.reading();
                    // A waiter that has just returned will retry, for example after an overload.
                    if matches!(answer, Answer::Unavailable(_) | Answer::Unknown) {
                        state.queue.keep_place(id, Absence::Skipped, self.shared.clock.now());
                    }
                    state.queue.answer(id, answer, at)
                }
            },
            Origin::Queue(key) => {
                let mut state = self.shared.state();
                let (granted, refusal, at) = match answer {
                    Answer::Decided { outcome: Outcome::Granted(grant), at } => (Some(grant), None, at),
                    Answer::Decided { outcome: Outcome::Refused(refusal), at } => (None, Some(refusal), at),
                    _ => (None, None, state.reading()),
                };
                let State { table, queue, .. } = &mut *state;
                let mut due = Vec::from_iter(queue.settle_claim(&key, granted, at));
                due.extend(queue.settle(&key, refusal, table, at));
                drop(state);
                return send_all(due);
            }
        };
        send_all(due);
    }

    /// Handles a granted claim of acquire `id`. Unless the acquire is direct, the first claim lasts
    /// only for the confirmation timeout:
    ///
    /// * If the caller still waits, the lease is claimed again for the full ttl before it is
    ///   answered.
    /// * If the caller has given up, it receives an unconfirmed grant, because it may still be
    ///   listening.
    /// * If the caller is gone, the grant is left to expire.
    fn on_claim_granted(&mut self, id: u64, granted: GrantInfo, at: Reading) -> Option<DueAnswer> {
        let mut state = self.shared.state();
        let is_whole = state.queue.claim(id)?.ttl <= granted.ttl;
        if !is_whole && !state.queue.is_given_up(id) {
            state.queue.note_won(id, granted);
            drop(state);
            self.claim_again(id);
            return None;
        }
        let outcome = Outcome::Granted(GrantInfo { confirmed: is_whole, ..granted });
        state.queue.take(id).map(|reply| (reply, Answer::Decided { outcome, at }))
    }

    /// Whether acquire `id` requested more than `ttl`.
    fn is_shortened(&self, id: u64, ttl: Ttl) -> bool {
        self.shared.state().queue.claim(id).is_some_and(|wanted| ttl < wanted.ttl)
    }

    /// Makes another claim for acquire `id`, which is checked like the first.
    fn claim_again(&mut self, id: u64) {
        let now = self.shared.clock.now();
        self.unchecked.extend(claim_of_acquire(&self.shared.state().queue, id, now, &self.shared.timing));
    }

    pub(super) fn answer_all(&mut self, pending: impl IntoIterator<Item = PendingCommand>, answer: &Answer) {
        for pending in pending {
            let (origin, answer) = pending.conclude(answer.clone());
            self.answer(origin, answer);
        }
    }

    /// Puts an acquire into the queue of its lease, or keeps it for the next leader.
    pub(super) fn join(&mut self, id: u64) {
        let mut state = self.shared.state();
        let at = state.reading();
        let due = match self.role.active_leader() {
            Some(leader) => state.queue.join(id, leader.clock.term(), at),
            None => state.queue.resend(id),
        };
        // The key may have been released with a cooldown since the acquire found it held.
        let State { table, queue, .. } = &mut *state;
        let key = queue.claim(id).map(|claim| claim.key.clone());
        let dismissed = key.map(|key| queue.dismiss_if_done(&key, table, at)).unwrap_or_default();
        drop(state);
        self.send_ticket(id);
        send_all(due.into_iter().chain(dismissed));
    }

    /// Retries commands. A `GrantNext` is not retried: the queue makes a new one for the waiter
    /// that is first by then.
    pub(super) fn retry(&mut self, pending: Vec<PendingCommand>) {
        let (grants, mut others): (Vec<_>, Vec<_>) =
            pending.into_iter().partition(|pending| matches!(pending.origin, Origin::Queue(_)));
        let retry =
            Answer::Decided { outcome: Outcome::Refused(Refusal::Retry), at: self.shared.state().reading() };
        self.answer_all(grants, &retry);
        // Acquires reach the new leader through waiter sync. A forwarded claim would count as a
        // plain one there, and could win the full ttl for a caller that is gone.
        if !self.role.leads() {
            others.retain(|pending| !matches!(pending.origin, Origin::Acquire(_)));
            // Commands are forwarded at most once, so `forward` rejects these.
            self.unchecked.extend(others.extract_if(.., |pending| pending.is_forwarded()));
        }
        self.batcher.put_back(others);
    }
}

/// Whether the answer leaves the outcome of an acquire open.
fn is_undecided(answer: &Answer) -> bool {
    matches!(answer, Answer::Unknown | Answer::Unavailable(Unavailable::NoLeader))
}
