//! A wait or an acquire of a lease that may be held under another spelling of its name: it begins once that is free.
//!
//! ```text
//! wait(old key) ─free─▶ wait(next old key) ─free─▶ … ─▶ begins what was asked for, under the composed name
//! ```
//!
//! No such key is granted anew ([`super::respell`]), so one that was free once stays so.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lease::{Claim, Command, DEADLINE_DEFAULT, Key, Outcome, RETRY_AFTER_MIN, Refusal, Revision};
use replica::{Answer, Proposal, Reading, ReplyFn, TransferPolicy, Unavailable, Waited};

use super::respell::taking_over;
use super::stored::{self, Stored};
use super::{Backend, Service, Ticket};

/// Where a wait or an acquire stands.
pub(super) enum Place {
    /// At the replica.
    Begun(Ticket),
    /// Behind another spelling.
    Later(Arc<Later>),
    /// It is, or will be, answered without having waited.
    Answered,
}

/// Moves the pins of a lease that is free under its other spellings to the composed name, which is about to be acquired.
fn take_over(backend: &Arc<dyn Backend>, known: &Stored, key: &Key) {
    let mut stored = Vec::new();
    backend.look(&mut |table, _| stored = known.in_force(table, key));
    let pins = taking_over(backend, key, &stored);
    if !pins.is_empty() {
        backend.propose_all(pins);
    }
}

/// What a claim came to that stands for an acquire: where its own grant has just ended, it is to be asked for again.
fn as_of_an_acquire(answer: Answer) -> Answer {
    match answer {
        Answer::Queued { .. }
        | Answer::Decided {
            outcome: Outcome::Refused(Refusal::Held { .. } | Refusal::Cooldown { .. } | Refusal::Retry),
            ..
        } => Answer::NotBegun(Unavailable::Overloaded { retry_after: RETRY_AFTER_MIN }),
        answer => answer,
    }
}

/// How a wait or an acquire ends early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// A wait is no longer wanted.
    Cancelled,
    /// Nor an acquire: it is answered, and its place in line is free.
    GivenUp,
    /// The connection of an acquire is gone: its place in line is kept for a while.
    Left,
}

/// What was asked for, behind the older spellings of its lease.
pub(super) struct Later {
    backend: Arc<dyn Backend>,
    stage: Mutex<Stage>,
}

enum Stage {
    /// It waits for one of the older keys; `left` come after it.
    Before {
        left: Vec<Key>,
        waits: Option<Ticket>,
        begin: Begin,
    },
    /// It is about to begin; it may have been ended meanwhile.
    Beginning(Option<End>),
    Begun(Ticket),
    Over,
}

/// Begins it, or says why it cannot begin; none of both where it was ended early.
type Begin = Box<dyn FnOnce(Result<(), Option<Unavailable>>) -> Option<Ticket> + Send>;

impl Service {
    /// Registers a wait.
    pub(super) fn wait_for(&self, key: Key, after: Option<Revision>, reply: ReplyFn<Waited>) -> Place {
        let old = self.held_elsewhere(&key);
        let backend = Arc::clone(&self.backend);
        if old.is_empty() {
            return Place::Begun(backend.wait(key, after, reply));
        }
        self.later(
            old,
            Box::new(move |go| match go {
                Ok(()) => Some(backend.wait(key, after, reply)),
                Err(why) => {
                    if let Some(why) = why {
                        reply(Waited::Unavailable(why));
                    }
                    None
                }
            }),
        )
    }

    /// Registers an acquire.
    pub(super) fn acquire_for(&self, mut claim: Claim, reply: ReplyFn<Answer>) -> Place {
        let is_plain = |text: &str| self.stored.is_plain(text);
        if !(is_plain(claim.key.namespace.as_str()) && is_plain(claim.key.name.as_str())) {
            self.look_whether_level();
            if !self.stored.is_level() {
                // It may be held in another spelling: surely not done, and to be asked for again in a moment.
                reply(Answer::NotBegun(Unavailable::Overloaded { retry_after: RETRY_AFTER_MIN }));
                return Place::Answered;
            }
        }
        let old = self.held_elsewhere(&claim.key);
        let is_spelt = !self.stored.other_keys(&claim.key).is_empty();
        if is_spelt || !claim.holder.as_str().is_ascii() {
            let mut is_own = false;
            self.backend.look(&mut |table, _| {
                is_own = self.stored.in_force(table, &claim.key).iter().any(|lease| {
                    let holder = stored::holder(Some(lease), &claim.holder);
                    let is_kept_for_it =
                        || lease.cooldown.as_ref().is_some_and(|it| it.admitted.as_ref() == Some(&holder));
                    match &lease.grant {
                        Some(grant) => grant.holder == holder && grant.instance == claim.instance,
                        None => is_kept_for_it(),
                    }
                });
                claim.holder = stored::holder(table.get(&claim.key).as_ref(), &claim.holder);
            });
            if is_own {
                // The claim finds the grant and keeps it, or is let in by the cooldown.
                self.ask(vec![Proposal {
                    command: Command::Claim(claim),
                    named: None,
                    heir: TransferPolicy::Wait,
                    deadline: DEADLINE_DEFAULT,
                    reply: Box::new(move |answer| reply(as_of_an_acquire(answer))),
                }]);
                return Place::Answered;
            }
        }
        let (backend, known) = (Arc::clone(&self.backend), Arc::clone(&self.stored));
        let begin = move |claim: Claim, reply| {
            if is_spelt {
                take_over(&backend, &known, &claim.key);
            }
            backend.acquire(claim, reply)
        };
        if old.is_empty() {
            return Place::Begun(begin(claim, reply));
        }
        self.later(
            old,
            Box::new(move |go| match go {
                Ok(()) => Some(begin(claim, reply)),
                Err(why) => {
                    let over = Answer::NotItsTurn { at: Reading::default() };
                    reply(why.map_or(over, Answer::NotBegun));
                    None
                }
            }),
        )
    }

    /// The other keys under which the lease of `key` may be held or cooling down now.
    fn held_elsewhere(&self, key: &Key) -> Vec<Key> {
        let mut others = self.stored.other_keys(key);
        if !others.is_empty() && self.stored.is_level() {
            self.backend.look(&mut |table, _| {
                others.retain(|key| !table.is_free(key));
            });
        }
        others
    }

    fn later(&self, left: Vec<Key>, begin: Begin) -> Place {
        let stage = Mutex::new(Stage::Before { left, waits: None, begin });
        let later = Arc::new(Later { backend: Arc::clone(&self.backend), stage });
        later.go_on();
        Place::Later(later)
    }
}

impl Place {
    /// Ends it early.
    pub(super) fn end(&self, backend: &dyn Backend, how: End) {
        match self {
            Place::Begun(ticket) => end(backend, *ticket, how),
            Place::Later(later) => later.end(how),
            Place::Answered => {}
        }
    }
}

fn end(backend: &dyn Backend, ticket: Ticket, how: End) {
    match how {
        End::Cancelled => drop(backend.cancel(ticket)),
        End::GivenUp => backend.give_up(ticket),
        End::Left => backend.leave(ticket),
    }
}

impl Later {
    // Nothing can panic halfway through a change of it.
    fn stage(&self) -> MutexGuard<'_, Stage> {
        self.stage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the next key, or begins. The replica may answer before it returns, so no lock is held while it is asked.
    fn go_on(self: &Arc<Later>) {
        let mut stage = self.stage();
        let Stage::Before { left, waits, .. } = &mut *stage else { return };
        *waits = None;
        let Some(key) = left.pop() else {
            drop(stage);
            return self.begin(Ok(()));
        };
        let still = left.len();
        drop(stage);
        let next = Arc::clone(self);
        let reply = move |waited| match waited {
            Waited::Unavailable(why) => next.begin(Err(why)),
            Waited::Free(_) | Waited::Ahead { .. } => next.go_on(),
        };
        let ticket = self.backend.wait(key, None, Box::new(reply));
        match &mut *self.stage() {
            Stage::Before { left, waits, .. } if left.len() == still => *waits = Some(ticket),
            Stage::Before { .. } | Stage::Beginning(_) | Stage::Begun(_) => {}
            Stage::Over => drop(self.backend.cancel(ticket)),
        }
    }

    fn begin(&self, go: Result<(), Unavailable>) {
        let mut stage = self.stage();
        if !matches!(*stage, Stage::Before { .. }) {
            return;
        }
        let Stage::Before { begin, .. } = std::mem::replace(&mut *stage, Stage::Beginning(None)) else {
            return;
        };
        drop(stage);
        let begun = begin(go.map_err(Some));
        let mut stage = self.stage();
        let ended = if let Stage::Beginning(ended) = *stage { ended } else { None };
        *stage = begun.map_or(Stage::Over, Stage::Begun);
        drop(stage);
        if let Some((ticket, how)) = begun.zip(ended) {
            end(&*self.backend, ticket, how);
        }
    }

    fn end(&self, how: End) {
        let mut stage = self.stage();
        let ticket = match &mut *stage {
            Stage::Begun(ticket) => *ticket,
            Stage::Beginning(ended) => {
                *ended = Some(how);
                return;
            }
            Stage::Over => return,
            Stage::Before { .. } => {
                let Stage::Before { waits, begin, .. } = std::mem::replace(&mut *stage, Stage::Over) else {
                    return;
                };
                drop(stage);
                if let Some(ticket) = waits {
                    self.backend.cancel(ticket);
                }
                begin(Err(None));
                return;
            }
        };
        drop(stage);
        end(&*self.backend, ticket, how);
    }
}
