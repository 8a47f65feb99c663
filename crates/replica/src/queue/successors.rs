//! Chooses the waiter that a transfer or a revoke names as the successor.
//!
//! The caller names only a holder, which may have several waiters in a pool. Each of them takes one
//! slot, so a second slot would stay unconfirmed until its timeout. The choice is therefore made
//! when the command joins a batch, and counts as an offer until that batch has a result.

use lease::batches::Command;
use lease::{GrantOptions, Holder, Instance, Key, Table, Token, Ttl};

use super::lease_queue::{Ticket, Waiter, confirm};
use super::queues::QueueId;
use super::{DueAnswer, Queue};
use crate::response::Reading;

/// Whether the command hands a grant to a named holder.
pub(crate) fn names_successor(command: &Command) -> bool {
    matches!(command, Command::Transfer { .. } | Command::Revoke { heir: Some(_), .. })
}

/// The waiter that a command has as its successor.
pub(crate) struct Choice {
    token: Token,
    key: Key,
    ticket: Ticket,
}

impl Queue {
    /// Fills in a command's successor. Returns `None` if that holder has no eligible waiter; the
    /// grant is then reserved for its first claim.
    pub(crate) fn resolve_successor(&self, table: &Table, command: &mut Command) -> Option<Choice> {
        let (token, heir) = match command {
            Command::Transfer { token, to } => (*token, to),
            Command::Revoke { token, heir: Some(heir), .. } => (*token, heir),
            _ => return None,
        };
        let (key, grant) = table.grant(token)?;
        let found = self.queues.first(&key, |waiter| may_succeed(waiter, &heir.holder, token, table));
        let waiter = found.map(|(_, waiter)| waiter);
        if heir.ttl == Ttl::ZERO {
            heir.ttl = waiter.map_or(grant.ttl, |waiter| waiter.ttl);
        }
        heir.instance = waiter.map_or(Instance(0), |waiter| waiter.identity.1);
        heir.confirm = confirm(heir.ttl);
        if table.settings().has_grant_options() {
            // A holder that is not waiting takes over the slot's work, under the same size.
            let inherited = GrantOptions { pool_size: grant.options.pool_size, ..GrantOptions::OF_PROGRAM };
            heir.options = waiter.map_or(inherited, Waiter::options);
        }
        found.map(|(ticket, _)| Choice { token, key, ticket })
    }

    /// Keeps a pool's waiter from getting another slot while its command is in flight.
    pub(crate) fn reserve_successor(&mut self, Choice { token, key, ticket }: Choice) {
        // An earlier command for this slot is in flight, and decides who gets it.
        if self.queues.offering(&key).is_some() {
            return;
        }
        for (id, slot) in self.queues.of(&key).filter(|(id, _)| matches!(id, QueueId::Pool(_))) {
            let Some(queue) = self.queues.get_mut(&id) else { continue };
            let Some(waiter) = queue.waiters.get_mut(&ticket) else { continue };
            waiter.heir_of = Some(token);
            queue.offer(ticket, slot, &key);
            self.successions.push((token, key.clone()));
        }
    }

    /// Ends the offers of the commands that are no longer in flight.
    pub(crate) fn settle_successions(
        &mut self,
        is_in_flight: impl Fn(Token) -> bool,
        table: &Table,
        at: Reading,
    ) -> Vec<DueAnswer> {
        let ended: Vec<_> = self.successions.extract_if(.., |(token, _)| !is_in_flight(*token)).collect();
        ended.iter().flat_map(|(_, key)| self.settle(key, None, table, at)).collect()
    }
}

/// Whether `waiter` belongs to `holder`, and expects no other slot than that of `token`.
fn may_succeed(waiter: &Waiter, holder: &Holder, token: Token, table: &Table) -> bool {
    // A revoked grant passes to its successor only when it ends, which can take a whole ttl.
    let is_pending = |other| table.grant(other).is_some_and(|(_, grant)| grant.heir.as_ref() == Some(holder));
    waiter.is_live()
        && waiter.identity.0 == *holder
        && (waiter.pool.is_none() || !waiter.has_offer)
        && waiter.heir_of.is_none_or(|other| other == token || !is_pending(other))
}
