//! Starts waits and acquires. If the lease may be held under legacy keys ([`super::legacy_keys`]),
//! the start is deferred until those are free.
//!
//! ```text
//! wait(legacy key) ─free─▶ wait(next legacy key) ─free─▶ … ─▶ start under the normalized key
//! ```
//!
//! A legacy key is never granted again ([`super::respell`]), so it stays free.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lease::batches::Command;
use lease::{
    Claim, CredentialId, DEADLINE_DEFAULT, Key, Name, Namespace, Outcome, RETRY_AFTER_MIN, Refusal, Revision,
    Table,
};
use replica::{AcquireOptions, Answer, PoolRequest, Proposal, Reading, ReplyFn, Unavailable, WaitOutcome};

use super::LegacySpelling;
use super::legacy_keys::{self, LegacyKeys};
use super::respell::move_pins;
use crate::service::Backend;
use crate::service::registration::{Deferred, EndReason, Registration, end};
use crate::spelling::decomposed;
use replica::WaitId;

/// Nothing was done, and the client should retry shortly.
const RETRY: Answer = Answer::NotBegun(Unavailable::Overloaded { retry_after: RETRY_AFTER_MIN });

/// The normalized keys that an acquire may be granted, and that are in force under legacy keys.
/// `slots` is the size of the pool, if `key` names one.
fn contested(known: &LegacyKeys, table: &Table, key: &Key, slots: Option<u32>) -> Vec<Key> {
    match slots {
        Some(slots) => known.slots_in_force(table, key, slots),
        None if known.in_force(table, key).is_empty() => Vec::new(),
        None => vec![key.clone()],
    }
}

/// The legacy keys of `key` that are held or in cooldown.
fn held_elsewhere(known: &LegacyKeys, table: &Table, key: &Key) -> Vec<Key> {
    let mut others = known.other_keys(table, key);
    others.retain(|key| !table.is_free(key));
    others
}

/// Before an acquire, moves the pins of free legacy keys to the normalized keys.
fn take_over(
    backend: &Arc<dyn Backend>,
    known: &LegacyKeys,
    credential: Option<CredentialId>,
    key: &Key,
    slots: Option<u32>,
) {
    let mut pins = Vec::new();
    backend.peek(&mut |table, _| {
        for key in contested(known, table, key, slots) {
            pins.extend(move_pins(backend, credential, &key, &known.in_force(table, &key)));
        }
    });
    if !pins.is_empty() {
        backend.propose_all(pins);
    }
}

/// The most common legacy key of `key`, if it can have one.
fn decomposed_key(key: &Key) -> Option<Key> {
    let namespace = Namespace::parse(&decomposed(key.namespace.as_str())).ok()?;
    let name = Name::parse(&decomposed(key.name.as_str())).ok()?;
    Some(Key { namespace, name }).filter(|other| other != key)
}

/// Converts the result of a claim that was proposed in place of an acquire. If the caller's own
/// grant has just ended, the caller must retry.
fn as_acquire_result(answer: Answer) -> Answer {
    match answer {
        Answer::Queued { .. }
        | Answer::Decided {
            outcome: Outcome::Refused(Refusal::Held { .. } | Refusal::Cooldown { .. } | Refusal::Retry),
            ..
        } => RETRY,
        answer => answer,
    }
}

/// A wait or an acquire that is deferred until the legacy keys are free.
struct DeferredWait {
    backend: Arc<dyn Backend>,
    known: Arc<LegacyKeys>,
    stage: Mutex<Stage>,
}

enum Stage {
    /// Waiting for one legacy key; `left` holds the remaining ones.
    Before {
        left: Vec<Key>,
        /// The normalized key, if its legacy keys must be looked up again once `left` is empty.
        unchecked: Option<Key>,
        /// Numbers the waits, so that the id of a completed one is not kept.
        round: usize,
        waits: Option<WaitId>,
        begin: StartFn,
    },
    /// The call is being started at the replica. Holds any cancellation that arrives meanwhile.
    Beginning(Option<EndReason>),
    Begun(WaitId),
    Over,
}

/// Starts the call on `Ok`. `Err(Some(_))` reports a failure and `Err(None)` a cancellation.
type StartFn = Box<dyn FnOnce(Result<(), Option<Unavailable>>) -> Option<WaitId> + Send>;

impl LegacySpelling {
    /// Whether a lease or a pool may be stored under another spelling.
    pub(in crate::service) fn may_affect_key(&self, key: &Key) -> bool {
        !self.keys.is_plain_key(key)
    }

    /// Whether the lease or the holder of an acquire may be stored under another spelling.
    pub(in crate::service) fn may_affect_acquire(&self, claim: &Claim) -> bool {
        self.may_affect_key(&claim.key) || !claim.holder.as_str().is_ascii()
    }

    /// Registers a wait.
    pub(in crate::service) fn wait(
        &self,
        key: Key,
        after: Option<Revision>,
        reply: ReplyFn<WaitOutcome>,
    ) -> Registration {
        let (mut old, mut unchecked) = (Vec::new(), None);
        self.backend.peek(&mut |table, _| old = held_elsewhere(&self.keys, table, &key));
        if !self.keys.is_loaded() {
            // The table may still be behind. It has caught up once any wait has completed.
            old.extend(decomposed_key(&key));
            unchecked = Some(key.clone());
        }
        let backend = Arc::clone(&self.backend);
        if old.is_empty() {
            return Registration::Begun(backend.wait(key, after, reply));
        }
        self.deferred(
            old,
            unchecked,
            Box::new(move |go| match go {
                Ok(()) => Some(backend.wait(key, after, reply)),
                Err(why) => {
                    if let Some(why) = why {
                        reply(WaitOutcome::Unavailable(why));
                    }
                    None
                }
            }),
        )
    }

    /// Registers an acquire.
    pub(in crate::service) fn acquire(
        &self,
        credential: Option<CredentialId>,
        mut claim: Claim,
        reply: ReplyFn<Answer>,
    ) -> Registration {
        if !self.knows_spellings(&claim.key) {
            reply(RETRY);
            return Registration::Answered;
        }
        let (mut old, mut is_spelt) = (Vec::new(), false);
        let mut is_own = false;
        self.backend.peek(&mut |table, _| {
            let stored = self.keys.in_force(table, &claim.key);
            (old, is_spelt) = (held_elsewhere(&self.keys, table, &claim.key), !stored.is_empty());
            is_own = stored.iter().any(|lease| {
                let holder = legacy_keys::holder(Some(lease), &claim.holder);
                let is_kept_for_it =
                    || lease.cooldown.as_ref().is_some_and(|it| it.admitted.as_ref() == Some(&holder));
                match &lease.grant {
                    Some(grant) => grant.holder == holder && grant.instance == claim.instance,
                    None => is_kept_for_it(),
                }
            });
            legacy_keys::respell_holder(table, &mut claim);
        });
        if is_own {
            // The caller holds the lease, or the lease is in a cooldown that admits the caller.
            // An ordinary claim handles both cases without queuing.
            self.propose_all(vec![Proposal {
                credential,
                ..Proposal::new(
                    Command::Claim(claim),
                    DEADLINE_DEFAULT,
                    Box::new(move |answer| reply(as_acquire_result(answer))),
                )
            }]);
            return Registration::Answered;
        }
        let (backend, known) = (Arc::clone(&self.backend), Arc::clone(&self.keys));
        self.acquire_after(old, reply, move |reply| {
            if is_spelt {
                take_over(&backend, &known, credential, &claim.key, None);
            }
            backend.acquire(credential, claim, AcquireOptions::default(), reply)
        })
    }

    /// Registers an acquire of a slot. The leader may grant any slot, so the call is deferred until
    /// no slot is held under a legacy key.
    pub(in crate::service) fn acquire_slot(
        &self,
        credential: Option<CredentialId>,
        claim: Claim,
        pool: PoolRequest,
        reply: ReplyFn<Answer>,
    ) -> Registration {
        if !self.knows_spellings(&claim.key) {
            reply(RETRY);
            return Registration::Answered;
        }
        let (mut old, mut is_spelt) = (Vec::new(), false);
        self.backend.peek(&mut |table, _| {
            for slot in self.keys.slots_in_force(table, &claim.key, pool.slots) {
                old.extend(held_elsewhere(&self.keys, table, &slot));
                is_spelt = true;
            }
        });
        let (backend, known) = (Arc::clone(&self.backend), Arc::clone(&self.keys));
        self.acquire_after(old, reply, move |reply| {
            if is_spelt {
                take_over(&backend, &known, credential, &claim.key, Some(pool.slots));
            }
            backend.acquire(credential, claim, AcquireOptions { pool: Some(pool), is_direct: false }, reply)
        })
    }

    /// Whether all legacy keys of `key` are known. If not, starts loading them.
    fn knows_spellings(&self, key: &Key) -> bool {
        if self.keys.is_plain_key(key) {
            return true;
        }
        self.load_keys();
        self.keys.is_loaded()
    }

    /// Calls `begin` once the legacy keys in `old` are free.
    fn acquire_after(
        &self,
        old: Vec<Key>,
        reply: ReplyFn<Answer>,
        begin: impl FnOnce(ReplyFn<Answer>) -> WaitId + Send + 'static,
    ) -> Registration {
        if old.is_empty() {
            return Registration::Begun(begin(reply));
        }
        self.deferred(
            old,
            None,
            Box::new(move |go| match go {
                Ok(()) => Some(begin(reply)),
                Err(why) => {
                    let over = Answer::NotGranted { at: Reading::default() };
                    reply(why.map_or(over, Answer::NotBegun));
                    None
                }
            }),
        )
    }

    fn deferred(&self, left: Vec<Key>, unchecked: Option<Key>, begin: StartFn) -> Registration {
        let stage = Mutex::new(Stage::Before { left, unchecked, round: 0, waits: None, begin });
        let known = Arc::clone(&self.keys);
        let deferred = Arc::new(DeferredWait { backend: Arc::clone(&self.backend), known, stage });
        deferred.advance();
        Registration::Deferred(deferred)
    }
}

impl DeferredWait {
    // No update can panic halfway, so poisoning is harmless.
    fn stage(&self) -> MutexGuard<'_, Stage> {
        self.stage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the next legacy key, or starts the call. No lock is held while calling the
    /// replica, which may respond synchronously.
    fn advance(self: &Arc<DeferredWait>) {
        let mut stage = self.stage();
        let Stage::Before { left, unchecked, round, waits, .. } = &mut *stage else { return };
        (*waits, *round) = (None, *round + 1);
        if let Some(key) = unchecked.take_if(|_| left.is_empty()) {
            drop(stage);
            let mut held = Vec::new();
            self.backend.peek(&mut |table, _| held = held_elsewhere(&self.known, table, &key));
            if let Stage::Before { left, .. } = &mut *self.stage() {
                *left = held;
            }
            return self.advance();
        }
        let Some(key) = left.pop() else {
            drop(stage);
            return self.begin(Ok(()));
        };
        let this_round = *round;
        drop(stage);
        let next = Arc::clone(self);
        let reply = move |waited| match waited {
            WaitOutcome::Unavailable(why) => next.begin(Err(why)),
            WaitOutcome::Free(_) | WaitOutcome::Ahead { .. } => next.advance(),
        };
        let id = self.backend.wait(key, None, Box::new(reply));
        match &mut *self.stage() {
            Stage::Before { round, waits, .. } if *round == this_round => *waits = Some(id),
            Stage::Before { .. } | Stage::Beginning(_) | Stage::Begun(_) => {}
            Stage::Over => drop(self.backend.cancel(id)),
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
        if let Some((id, how)) = begun.zip(ended) {
            end(&*self.backend, id, how);
        }
    }
}

impl Deferred for DeferredWait {
    fn end(&self, how: EndReason) {
        let mut stage = self.stage();
        let id = match &mut *stage {
            Stage::Begun(id) => *id,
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
                if let Some(id) = waits {
                    self.backend.cancel(id);
                }
                begin(Err(None));
                return;
            }
        };
        drop(stage);
        end(&*self.backend, id, how);
    }
}
