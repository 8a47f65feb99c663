//! Proposes commands for leases that may be stored under a legacy key ([`super::legacy_keys`]).
//!
//! ```text
//! proposal ─▶ only one spelling? ──yes────────────────────────────────▶ replica
//!               │ no                                                       ▲
//!               ▼                                                          │
//!       in force under a legacy key? ──no──────────────────────────────────┤
//!               │ yes                                                      │
//!               ▼                                                          │
//!          read barrier ─▶ held: refuse, or extend the caller's grant ─────┤
//!                          free: claim the normalized key, move the pins ──┘
//! ```
//!
//! Two holders never hold one lease under different spellings:
//! * Claims use the normalized key, so no new grant has a legacy key.
//! * A member claims the normalized key only if it has caught up with the leader and sees no grant
//!   under a legacy key.
//!
//! This requires all members to normalize names. The first release of version 0.1.0 does not.

#[cfg(test)]
mod cost;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use lease::batches::Command;
use lease::{Claim, ClaimAll, CredentialId, DEADLINE_DEFAULT, Key, LeaseView, Outcome, Refusal, Table};
use replica::{Answer, Proposal, Read, Reading, ReplyFn};

use super::LegacySpelling;
use super::legacy_keys::{self, LegacyKeys};
use crate::service::Backend;

const VALUE: &str = "this lease is stored under an older spelling of its name, so its value cannot be changed. Nothing \
     was done; release it and claim it again";
const HEIR: &str = "this lease is stored under an older spelling of its name, so it cannot be transferred. Nothing was \
     done; release or revoke it without an heir, then let the successor claim it";
const COOLDOWN: &str = "this lease is stored under an older spelling of its name, so it cannot have a cooldown. \
     Nothing was done; release it without one";
const SEVERAL: &str = "you hold this lease under an older spelling of its name, so it cannot be claimed together \
     with others; release it first";

/// What to do with a proposal.
enum Decision {
    /// Propose these commands.
    Propose(Vec<Proposal>),
    /// Respond without proposing.
    Answer(ReplyFn<Answer>, Answer),
}

impl LegacySpelling {
    /// Whether a name in the proposal may be stored under another spelling.
    pub(in crate::service) fn may_affect(&self, proposal: &Proposal) -> bool {
        !is_plain(&self.keys, proposal)
    }

    /// Proposes commands, each with the spelling under which its lease is stored.
    pub(in crate::service) fn propose_all(&self, proposals: Vec<Proposal>) {
        let mut unclear = proposals;
        if self.keys.is_loaded() {
            let mut clear = Vec::new();
            self.backend.peek(&mut |table, _| {
                let proposals = std::mem::take(&mut unclear).into_iter().map(|mut proposal| {
                    let is_clear = respell(&self.keys, table, &mut proposal);
                    (proposal, is_clear)
                });
                let (known, others): (Vec<_>, Vec<_>) = proposals.partition(|(_, is_clear)| *is_clear);
                clear = known.into_iter().map(|(proposal, _)| proposal).collect();
                unclear = others.into_iter().map(|(proposal, _)| proposal).collect();
            });
            if !clear.is_empty() {
                self.backend.propose_all(clear);
            }
        }
        if !unclear.is_empty() {
            self.propose_after_barrier(unclear);
        }
    }

    fn propose_after_barrier(&self, proposals: Vec<Proposal>) {
        let (backend, known) = (Arc::clone(&self.backend), Arc::clone(&self.keys));
        let deadline = proposals.iter().map(|proposal| proposal.deadline).max().unwrap_or(DEADLINE_DEFAULT);
        let reply = Box::new(move |table: Result<(&Table, Reading), _>| {
            let (table, at) = match table {
                Ok(read) => read,
                Err(why) => {
                    let refuse = |proposal: Proposal| (proposal.reply)(Answer::Unavailable(why));
                    return proposals.into_iter().for_each(refuse);
                }
            };
            known.load(table);
            for proposal in proposals {
                match decide((&backend, &*known), table, at, proposal) {
                    Decision::Propose(proposals) => backend.propose_all(proposals),
                    Decision::Answer(reply, answer) => reply(answer),
                }
            }
        });
        self.backend.read(Read { stale: false, deadline, reply });
    }
}

/// Whether each name in the proposal has only one possible spelling.
fn is_plain(known: &LegacyKeys, proposal: &Proposal) -> bool {
    let of = |key: &Key| known.is_plain_key(key);
    let is_named_plainly = proposal.expected_grant.as_ref().is_none_or(|named| {
        of(&named.key) && named.holder.as_ref().is_none_or(|holder| holder.as_str().is_ascii())
    });
    is_named_plainly
        && match &proposal.command {
            Command::Pin { key, entity, .. } | Command::Unpin { key, entity } => {
                of(key) && entity.as_str().is_ascii()
            }
            command => {
                command.claims().iter().all(|claim| of(&claim.key) && claim.holder.as_str().is_ascii())
            }
        }
}

/// Replaces the names in a proposal with their stored spellings. Returns false if the lease is in
/// force under a legacy key and the proposal must go through `decide`.
fn respell(known: &LegacyKeys, table: &Table, proposal: &mut Proposal) -> bool {
    let (token, affects_waiters) = match &mut proposal.command {
        Command::ClaimAll(all) => {
            return all.claims().iter().all(|claim| known.in_force(table, &claim.key).is_empty());
        }
        Command::Claim(claim) => {
            legacy_keys::respell_holder(table, claim);
            return known.in_force(table, &claim.key).is_empty();
        }
        Command::Pin { key, entity, .. } | Command::Unpin { key, entity } => {
            *entity = legacy_keys::entity(table.get(key).as_ref(), entity);
            return known.in_force(table, key).is_empty();
        }
        Command::Extend { token, .. }
        | Command::ExtendWithValue { token, .. }
        | Command::Report { token, .. }
        | Command::ReportAttempt { token, .. }
        | Command::EndCooldown { token }
        | Command::Release { token } => (*token, false),
        Command::Transfer { token, .. } | Command::ReleaseWithCooldown { token, .. } => (*token, true),
        Command::Revoke { token, heir, .. } => (*token, heir.is_some()),
        Command::GrantNext(_)
        | Command::ChangeJob { .. }
        | Command::ForgetJob { .. }
        | Command::Txn(_)
        | Command::Reclaim(_)
        | Command::Set { .. }
        | Command::Initialize { .. } => return true,
        _ => {
            debug_assert!(false, "a new command needs an arm here");
            return true;
        }
    };
    let Some(named) = &mut proposal.expected_grant else { return true };
    legacy_keys::respell(table, named, token);
    // Waiters queue under the normalized key, so a transfer or a cooldown under a legacy key would
    // not reach them.
    !affects_waiters || legacy_keys::is_composed(&named.key)
}

/// Decides what to do with a proposal. `table` must come from a linearizable read.
fn decide(
    (backend, known): (&Arc<dyn Backend>, &LegacyKeys),
    table: &Table,
    at: Reading,
    mut proposal: Proposal,
) -> Decision {
    if respell(known, table, &mut proposal) {
        return Decision::Propose(vec![proposal]);
    }
    let credential = proposal.credential;
    let refused = |refusal| Answer::Decided { outcome: Outcome::Refused(refusal), at };
    match &mut proposal.command {
        Command::Claim(claim) => match decide_claim(known, table, claim) {
            Ok(None) => {
                let mut proposals =
                    move_pins(backend, credential, &claim.key, &known.in_force(table, &claim.key));
                proposals.push(proposal);
                Decision::Propose(proposals)
            }
            Ok(Some(extend)) => Decision::Propose(vec![Proposal {
                command: extend,
                reply: Box::new(move |answer| (proposal.reply)(as_claim_result(answer))),
                ..proposal
            }]),
            Err(refusal) => Decision::Answer(proposal.reply, refused(refusal)),
        },
        Command::Pin { key, entity, .. } | Command::Unpin { key, entity } => {
            let stored = known.in_force(table, key);
            let mut proposals = move_pins(backend, credential, key, &stored);
            // A pin must be under the same key as the grant that it protects.
            if let Some(held) = stored.iter().find(|lease| lease.grant.is_some()) {
                *key = held.key.clone();
                *entity = legacy_keys::entity(Some(held), entity);
            }
            proposals.push(proposal);
            Decision::Propose(proposals)
        }
        Command::ClaimAll(all) => match refusal_of_several(known, table, all) {
            Some(refusal) => Decision::Answer(proposal.reply, refused(refusal)),
            None => {
                let pins = |claim: &Claim| {
                    move_pins(backend, credential, &claim.key, &known.in_force(table, &claim.key))
                };
                let mut proposals: Vec<_> = all.claims().iter().flat_map(pins).collect();
                proposals.push(proposal);
                Decision::Propose(proposals)
            }
        },
        Command::ReleaseWithCooldown { .. } => {
            Decision::Answer(proposal.reply, refused(Refusal::Settings(COOLDOWN.to_owned())))
        }
        _ => Decision::Answer(proposal.reply, refused(Refusal::Settings(HEIR.to_owned()))),
    }
}

/// In a claim of several leases, the refusal for the first lease that a legacy key blocks.
fn refusal_of_several(known: &LegacyKeys, table: &Table, all: &ClaimAll) -> Option<Refusal> {
    let mut spelt = all.claims().iter().filter(|claim| !known.in_force(table, &claim.key).is_empty());
    spelt.find_map(|claim| {
        let refusal = match decide_claim(known, table, claim) {
            Ok(None) => return None,
            Ok(Some(_)) => Refusal::Settings(SEVERAL.to_owned()),
            Err(refusal) => refusal,
        };
        Some(Refusal::OneOf { name: claim.key.name.clone(), refusal: Box::new(refusal) })
    })
}

/// Decides a claim of a lease that is in force under a legacy key. Returns an extend if the caller
/// holds it, or `None` if the normalized key can be claimed.
fn decide_claim(known: &LegacyKeys, table: &Table, claim: &Claim) -> Result<Option<Command>, Refusal> {
    let mut stored = known.in_force(table, &claim.key);
    stored.extend(table.get(&claim.key));
    let is_own = |lease: &&LeaseView| {
        let holder = legacy_keys::holder(Some(lease), &claim.holder);
        lease.grant.as_ref().is_some_and(|grant| grant.holder == holder && grant.instance == claim.instance)
    };
    let under = |lease: &LeaseView| {
        let holder = legacy_keys::holder(Some(lease), &claim.holder);
        Command::Claim(Claim { key: lease.key.clone(), holder, ..claim.clone() })
    };
    // The caller keeps its grant, even if an earlier version also granted the lease to another
    // holder under a different spelling.
    let own = stored.iter().find(is_own);
    for lease in own.map_or(&stored[..], std::slice::from_ref) {
        if let Some(refusal) = table.predict_refusal(table.now(), &under(lease)) {
            return Err(refusal);
        }
        // The grant is past its deadline and ends with the next batch.
        if lease.grant.is_some() && table.is_open(table.now(), &lease.key) {
            return Err(Refusal::Retry);
        }
    }
    let Some(grant) = own.and_then(|lease| lease.grant.as_ref()) else { return Ok(None) };
    match &claim.value {
        Some(value) if grant.value.as_ref() != Some(value) => Err(Refusal::Settings(VALUE.to_owned())),
        _ => Ok(Some(Command::Extend { token: grant.token, ttl: claim.ttl })),
    }
}

/// Converts the result of an extend that was proposed in place of a claim. If the grant has ended,
/// the client must retry the claim.
fn as_claim_result(answer: Answer) -> Answer {
    match answer {
        Answer::Decided {
            outcome: Outcome::Refused(Refusal::Lost { .. } | Refusal::StaleToken { .. }),
            at,
        } => Answer::Decided { outcome: Outcome::Refused(Refusal::Retry), at },
        answer => answer,
    }
}

/// Moves the pins of free legacy keys to the normalized key, where they protect the next holder.
/// The leader checks the caller's credential for the new pin, but not for the removal of the old one.
pub(in crate::service) fn move_pins(
    backend: &Arc<dyn Backend>,
    credential: Option<CredentialId>,
    key: &Key,
    stored: &[LeaseView],
) -> Vec<Proposal> {
    let free = stored.iter().filter(|lease| lease.grant.is_none());
    let pins = free.flat_map(|lease| lease.pins.iter().map(|pin| (&lease.key, pin)));
    let moved = pins.map(|(old, (entity, why))| {
        let (backend, unpin) =
            (Arc::clone(backend), Command::Unpin { key: old.clone(), entity: entity.clone() });
        let then = move |answer| {
            if matches!(answer, Answer::Decided { outcome: Outcome::Done, .. }) {
                backend.propose(Proposal::new(unpin, DEADLINE_DEFAULT, Box::new(drop)));
            }
        };
        let pin = Command::Pin { key: key.clone(), entity: entity.clone(), why: why.clone() };
        Proposal { credential, ..Proposal::new(pin, DEADLINE_DEFAULT, Box::new(then)) }
    });
    moved.collect()
}
