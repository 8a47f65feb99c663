//! The table's invariants. Tests and simulations check all of them. Production code panics if it
//! happens to find one violated.
//!
//! * Names and records correspond one to one. A name has at most one holder.
//! * The token index contains every live grant. Each of its entries is a live grant or a retained
//!   end.
//! * Every token is unique and below the next token. No end or event is later than the lease clock.
//! * Everything that can expire is in the deadline index, at or before its deadline.
//! * The counters match the records.
//! * The lease of every key is a live grant, and the history of a keyspace has no gap.

use std::collections::BTreeSet;

use crate::pool_index::Pools;
use crate::record::{Lease, Slot};
use crate::tokens::TokenState;
use crate::{GrantOptions, PINS_MAX, Table};

/// Returns `Err` with the message unless the condition holds.
macro_rules! holds {
    ($condition:expr, $($words:tt)+) => {
        if !$condition {
            return Err(format!($($words)+));
        }
    };
}

impl Table {
    /// Checks every invariant. Scans the whole table several times.
    ///
    /// # Errors
    /// Describes the first violation.
    pub fn check(&self) -> Result<(), String> {
        for (slot, lease) in self.slab.iter() {
            self.check_lease(slot, lease)?;
        }
        self.check_tokens()?;
        self.check_namespaces()?;
        self.check_keys()?;
        holds!(self.paused_until.is_none_or(|until| self.now <= until), "the pause has outlasted its end");
        let records = self.slab.iter().count();
        let named: usize = self.spaces.iter().map(|(_, space)| space.names.len()).sum();
        holds!(records == named, "{records} records have {named} names");
        let bound = 2 * records + 64 * (1 + records);
        holds!(
            self.deadlines.len() <= bound,
            "the index has {} entries for {records} records",
            self.deadlines.len()
        );
        Ok(())
    }

    fn check_lease(&self, slot: Slot, lease: &Lease) -> Result<(), String> {
        let space = self.spaces.get(lease.space);
        let key = space.key(lease);
        holds!(
            space.names.get(lease.name(), &self.slab) == Some(slot),
            "{key} is missing from the name index"
        );
        holds!(lease.grant.is_none() || lease.cooldown().is_none(), "{key} is held and in a cooldown");
        holds!(lease.grant.is_some() || lease.revoked().is_none(), "{key} is free and ending");
        holds!(lease.grant.is_some() || lease.value().is_none(), "{key} is free and has a value");
        holds!(lease.grant.is_some() || !lease.confirmed, "{key} is free and confirmed");
        holds!(
            lease.grant.is_some() || lease.options() == GrantOptions::default(),
            "{key} is free and has options"
        );
        holds!(lease.since() <= Some(self.now), "{key} is held since a time after now");
        holds!(lease.pins().len() <= PINS_MAX, "{key} has {} pins", lease.pins().len());
        holds!(lease.pins().is_sorted_by(|a, b| a.0 < b.0), "{key} has unsorted pins");
        if let Some(grant) = &lease.grant {
            holds!(grant.token < self.next_token, "{key}: token {} was never minted", grant.token);
            let found = self.tokens.get(grant.token);
            holds!(
                found == Some((slot, TokenState::Live)),
                "{key}: token {} is indexed wrongly",
                grant.token
            );
        }
        if let Some(due) = lease.due() {
            holds!(
                self.deadlines.meets(slot, due),
                "{key} is not in the deadline index at or before {}",
                due.at
            );
        }
        if let Some(end) = lease.last_end() {
            holds!(end.at <= self.now, "{key} ended at {}, after now", end.at);
            let found =
                self.tokens.get(end.token).filter(|(at, trace)| *at == slot && *trace != TokenState::Live);
            holds!(found.is_some(), "{key}: its last end (token {}) is not indexed", end.token);
            holds!(
                lease.grant.as_ref().is_none_or(|grant| grant.token > end.token),
                "{key}: the grant's token is not above that of the last end"
            );
        }
        let remembered = lease.last_end().and_then(|end| self.tokens.get(end.token));
        let in_history = matches!(remembered, Some((_, TokenState::InHistory)));
        holds!(lease.counts() || in_history, "{key} is unused and should have been removed");
        Ok(())
    }

    fn check_tokens(&self) -> Result<(), String> {
        for (token, slot, trace) in self.tokens.iter() {
            let Some(lease) = self.slab.get(slot) else {
                return Err(format!("token {token} points to an empty slot"));
            };
            let lives = lease.grant.as_ref().is_some_and(|grant| grant.token == token);
            let is_last = lease.last_end().is_some_and(|end| end.token == token);
            let in_history = self.spaces.get(lease.space).history.find(token).is_some();
            let right = match trace {
                TokenState::Live => lives,
                TokenState::InHistory => in_history && !lives,
                TokenState::LastEnd => is_last && !in_history && !lives,
            };
            holds!(right, "token {token} has the wrong state: {trace:?}");
        }
        Ok(())
    }

    fn check_namespaces(&self) -> Result<(), String> {
        let (mut held, mut cooling) = (0, 0);
        for (id, space) in self.spaces.iter() {
            let leases = || space.names.slots().filter_map(|slot| self.slab.get(slot));
            let name = &space.namespace;
            holds!(leases().is_sorted_by(|a, b| a.name() < b.name()), "{name} has unsorted names");
            let its_own = leases().all(|lease| lease.space == id);
            holds!(its_own, "{name} has a record of another namespace");
            holds!(space.settings == self.settings.of(name), "{name} has stale settings");
            let holding = leases().filter(|lease| lease.grant.is_some()).count() as u64;
            holds!(
                space.held == holding,
                "{name} has {holding} held leases, but its counter is {}",
                space.held
            );
            let counted = leases().filter(|lease| lease.counts()).count() as u64;
            holds!(
                space.leases == counted,
                "{name} has {counted} leases, but its counter is {}",
                space.leases
            );
            let most = space.settings.history_max as usize;
            holds!(space.history.len() <= most, "{name} keeps more than {most} ends");
            let tokens: BTreeSet<_> = space.history.iter().map(|item| item.end.token).collect();
            holds!(tokens.len() == space.history.len(), "{name} has a token's end twice");
            let ends = space.history.iter().map(|item| (item.slot, &*item.end));
            holds!(space.ended_claims.matches(ends), "{name} has a stale index of ended claims");
            let mut pools = Pools::default();
            for slot in space.names.slots() {
                pools.update(slot, self.lease(slot));
            }
            holds!(space.pools == pools, "{name} has a stale index of pools");
            held += space.held;
            cooling += leases().filter(|lease| lease.cooldown().is_some()).count() as u64;
        }
        holds!(held == self.held, "{held} leases are held, but the counter is {}", self.held);
        holds!(
            cooling == self.cooling,
            "{cooling} leases are in a cooldown, but the counter is {}",
            self.cooling
        );
        Ok(())
    }
}
