//! Asks about leases whose names have more than one spelling.
//!
//! ```text
//! proposal ─▶ plain names? ──yes──────────────────────────────────────▶ replica
//!               │ no                                                       ▲
//!               ▼                                                          │
//!       stored in another spelling? ──no───────────────────────────────────┤
//!               │ yes                                                      │
//!               ▼                                                          │
//!          read barrier ─▶ held under it: refused, or the holder's own ────┘
//!                          else: the composed name is claimed, and takes the pins over
//! ```
//!
//! Two holders never have one lease in two spellings, because
//! * what is claimed is the composed name, so no grant is ever made anew under another spelling, and those that an earlier version
//!   made only become fewer;
//! * the composed name is claimed only where this member's state, once it has been level with the leader, has no such grant.
//!
//! Both hold as long as every member does this. A member of version 0.1.0 as first released passes names on as they were typed.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use lease::{Claim, Command, DEADLINE_DEFAULT, Key, LeaseView, Outcome, Refusal, Table};
use replica::{Answer, Proposal, Read, Reading, ReplyFn, TransferPolicy};

use super::stored::{self, Stored};
use super::{Backend, Service};

const VALUE: &str = "this lease is stored under an older spelling of its name, where its value cannot be changed: nothing was done; release \
                     it and claim it again";
const HEIR: &str = "this lease is stored under an older spelling of its name, where it cannot be handed on: nothing was done; release or \
                    revoke it without an heir, and have the other claim it";

/// What becomes of a proposal.
enum Verdict {
    /// These are proposed.
    Ask(Vec<Proposal>),
    /// It is answered.
    Answer(ReplyFn<Answer>, Answer),
}

impl Service {
    /// Proposes what was asked for, of a lease under the name that it is stored by.
    pub(super) fn ask_one(&self, proposal: Proposal) {
        match is_plain(&self.stored, &proposal) {
            true => self.backend.propose(proposal),
            false => self.ask(vec![proposal]),
        }
    }

    /// The same of many.
    pub(super) fn ask(&self, proposals: Vec<Proposal>) {
        let (plain, spelt): (Vec<_>, Vec<_>) =
            proposals.into_iter().partition(|proposal| is_plain(&self.stored, proposal));
        if !plain.is_empty() {
            self.backend.propose_all(plain);
        }
        if spelt.is_empty() {
            return;
        }
        let mut unclear = spelt;
        if self.stored.is_level() {
            let mut clear = Vec::new();
            self.backend.look(&mut |table, _| {
                let asked = std::mem::take(&mut unclear).into_iter().map(|mut proposal| {
                    let is_clear = respell(&self.stored, table, &mut proposal);
                    (proposal, is_clear)
                });
                let (known, others): (Vec<_>, Vec<_>) = asked.partition(|(_, is_clear)| *is_clear);
                clear = known.into_iter().map(|(proposal, _)| proposal).collect();
                unclear = others.into_iter().map(|(proposal, _)| proposal).collect();
            });
            if !clear.is_empty() {
                self.backend.propose_all(clear);
            }
        }
        if !unclear.is_empty() {
            self.ask_behind_barrier(unclear);
        }
    }

    fn ask_behind_barrier(&self, proposals: Vec<Proposal>) {
        let (backend, known) = (Arc::clone(&self.backend), Arc::clone(&self.stored));
        let deadline = proposals.iter().map(|proposal| proposal.deadline).max().unwrap_or(DEADLINE_DEFAULT);
        let reply = Box::new(move |table: Result<(&Table, Reading), _>| {
            let (table, at) = match table {
                Ok(read) => read,
                Err(why) => {
                    let refuse = |proposal: Proposal| (proposal.reply)(Answer::Unavailable(why));
                    return proposals.into_iter().for_each(refuse);
                }
            };
            known.learn(table);
            for proposal in proposals {
                match judge((&backend, &*known), table, at, proposal) {
                    Verdict::Ask(proposals) => backend.propose_all(proposals),
                    Verdict::Answer(reply, answer) => reply(answer),
                }
            }
        });
        self.backend.read(Read { stale: false, deadline, reply });
    }

    /// Notes once that this member's state has been level with the leader: from then on it has every grant of another spelling.
    pub(super) fn look_whether_level(&self) {
        if self.stored.is_level() || !self.status().serving {
            return;
        }
        let known = Arc::clone(&self.stored);
        let reply = Box::new(move |table: Result<(&Table, Reading), _>| {
            if let Ok((table, _)) = table {
                known.learn(table);
            }
        });
        self.backend.read(Read { stale: false, deadline: DEADLINE_DEFAULT, reply });
    }
}

/// Whether all its names have one spelling for sure.
fn is_plain(known: &Stored, proposal: &Proposal) -> bool {
    let of = |key: &Key| known.is_plain(key.namespace.as_str()) && known.is_plain(key.name.as_str());
    let is_named_plainly = proposal.named.as_ref().is_none_or(|named| {
        of(&named.key) && named.holder.as_ref().is_none_or(|holder| holder.as_str().is_ascii())
    });
    is_named_plainly
        && match &proposal.command {
            Command::Claim(claim) => of(&claim.key) && claim.holder.as_str().is_ascii(),
            Command::Pin { key, entity, .. } | Command::Unpin { key, entity } => {
                of(key) && entity.as_str().is_ascii()
            }
            _ => true,
        }
}

/// Puts the stored spellings into a proposal. False where more than that has to be decided: its lease is in force under another key.
fn respell(known: &Stored, table: &Table, proposal: &mut Proposal) -> bool {
    let (token, has_heir) = match &mut proposal.command {
        Command::Claim(claim) => {
            claim.holder = stored::holder(table.get(&claim.key).as_ref(), &claim.holder);
            return known.in_force(table, &claim.key).is_empty();
        }
        Command::Pin { key, entity, .. } | Command::Unpin { key, entity } => {
            *entity = stored::entity(table.get(key).as_ref(), entity);
            return known.in_force(table, key).is_empty();
        }
        Command::Extend { token, .. } | Command::Release { token } => (*token, false),
        Command::Transfer { token, .. } => (*token, true),
        Command::Revoke { token, heir, .. } => (*token, heir.is_some()),
        Command::GrantNext(_) | Command::Set { .. } => return true,
    };
    let Some(named) = &mut proposal.named else { return true };
    stored::respell(table, named, token);
    // An heir waits in line for the composed name.
    !has_heir || stored::is_composed(&named.key)
}

/// Decides in a state that has all that was answered before.
fn judge(
    (backend, known): (&Arc<dyn Backend>, &Stored),
    table: &Table,
    at: Reading,
    mut proposal: Proposal,
) -> Verdict {
    if respell(known, table, &mut proposal) {
        return Verdict::Ask(vec![proposal]);
    }
    let refused = |refusal| Answer::Decided { outcome: Outcome::Refused(refusal), at };
    match &mut proposal.command {
        Command::Claim(claim) => match judge_claim(known, table, claim) {
            Ok(None) => {
                let mut asked = taking_over(backend, &claim.key, &known.in_force(table, &claim.key));
                asked.push(proposal);
                Verdict::Ask(asked)
            }
            Ok(Some(extend)) => Verdict::Ask(vec![Proposal {
                command: extend,
                reply: Box::new(move |answer| (proposal.reply)(as_of_a_claim(answer))),
                ..proposal
            }]),
            Err(refusal) => Verdict::Answer(proposal.reply, refused(refusal)),
        },
        Command::Pin { key, entity, .. } | Command::Unpin { key, entity } => {
            let stored = known.in_force(table, key);
            let mut asked = taking_over(backend, key, &stored);
            // A pin belongs where the grant is that it keeps.
            if let Some(held) = stored.iter().find(|lease| lease.grant.is_some()) {
                *key = held.key.clone();
                *entity = stored::entity(Some(held), entity);
            }
            asked.push(proposal);
            Verdict::Ask(asked)
        }
        _ => Verdict::Answer(proposal.reply, refused(Refusal::Settings(HEIR.to_owned()))),
    }
}

/// What a claim comes to whose lease is in force under another key: the extend of the claimer's own grant; none where the composed name
/// is free to be claimed.
fn judge_claim(known: &Stored, table: &Table, claim: &Claim) -> Result<Option<Command>, Refusal> {
    let mut stored = known.in_force(table, &claim.key);
    stored.extend(table.get(&claim.key));
    let is_own = |lease: &&LeaseView| {
        let holder = stored::holder(Some(lease), &claim.holder);
        lease.grant.as_ref().is_some_and(|grant| grant.holder == holder && grant.instance == claim.instance)
    };
    let under = |lease: &LeaseView| {
        let holder = stored::holder(Some(lease), &claim.holder);
        Command::Claim(Claim { key: lease.key.clone(), holder, ..claim.clone() })
    };
    // Its own is kept, also where an earlier version has let another in under the other spelling.
    let own = stored.iter().find(is_own);
    for lease in own.map_or(&stored[..], std::slice::from_ref) {
        if let Some(refusal) = table.refusal(table.now(), &under(lease)) {
            return Err(refusal);
        }
        // It is over, and ends with the next batch.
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

/// An extend that stands for a claim: where the grant has ended meanwhile, the lease is to be claimed anew.
fn as_of_a_claim(answer: Answer) -> Answer {
    match answer {
        Answer::Decided {
            outcome: Outcome::Refused(Refusal::Lost { .. } | Refusal::StaleToken { .. }),
            at,
        } => Answer::Decided { outcome: Outcome::Refused(Refusal::Retry), at },
        answer => answer,
    }
}

/// Moves the pins of what is no longer held to the composed name: they keep its next holder.
pub(super) fn taking_over(backend: &Arc<dyn Backend>, key: &Key, stored: &[LeaseView]) -> Vec<Proposal> {
    let free = stored.iter().filter(|lease| lease.grant.is_none());
    let pins = free.flat_map(|lease| lease.pins.iter().map(|pin| (&lease.key, pin)));
    let moved = pins.map(|(old, (entity, why))| {
        let (backend, unpin) =
            (Arc::clone(backend), Command::Unpin { key: old.clone(), entity: entity.clone() });
        let then = move |answer| {
            if matches!(answer, Answer::Decided { outcome: Outcome::Done, .. }) {
                backend.propose(silent(unpin, Box::new(drop)));
            }
        };
        let pin = Command::Pin { key: key.clone(), entity: entity.clone(), why: why.clone() };
        silent(pin, Box::new(then))
    });
    moved.collect()
}

fn silent(command: Command, reply: ReplyFn<Answer>) -> Proposal {
    Proposal { command, named: None, heir: TransferPolicy::Wait, deadline: DEADLINE_DEFAULT, reply }
}
