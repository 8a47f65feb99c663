//! Formats waiters and pools, for `queue` and `get`.

use std::collections::BTreeMap;

use api::wire::QueuedWaiter;
use command::exit::quoted;
use command::output::{Table, cell, format_seconds};

use super::contention::{LeaseContention, Pool, Waiters};

/// The columns of [`LeaseContention::waiter_rows`].
pub(crate) const WAITER_TITLES: [&str; 5] = ["POSITION", "HOLDER", "WAITED", "STATE", "WAITS FOR"];

impl LeaseContention {
    /// The lease's queue and the pool's, each with what its waiters want.
    fn queues(&self) -> impl Iterator<Item = (&'static str, &Waiters)> {
        let slot = self.pool.as_ref().and_then(|pool| pool.queue.as_ref());
        [("lease", self.queue.as_ref()), ("slot", slot)]
            .into_iter()
            .filter_map(|(kind, it)| Some((kind, it?)))
    }

    /// The number of waiters for the lease and for the pool's slots, if it is known.
    pub(crate) fn total(&self) -> Option<u64> {
        let for_slots = self.pool.as_ref().map_or(Some(0), |pool| Some(pool.queue.as_ref()?.total));
        Some(self.queue.as_ref()?.total + for_slots?)
    }

    /// One row for each waiter that was read.
    pub(crate) fn waiter_rows(&self) -> Vec<Vec<String>> {
        let size = self.pool.as_ref().and_then(|pool| pool.slots);
        let rows = self.queues().flat_map(|(kind, queue)| {
            (1_u64..).zip(&queue.waiters).map(move |(position, waiter)| {
                let state = if waiter.connected { "connected" } else { "disconnected" };
                let other_size = waiter.slots.filter(|slots| Some(*slots) != size);
                let wanted = other_size.map_or(kind.to_owned(), |slots| format!("{kind} of {slots}"));
                vec![position.to_string(), waiter.holder.clone(), waited(waiter), state.into(), wanted]
            })
        });
        rows.collect()
    }

    /// What a terminal shows below the row of the lease `name`.
    pub(crate) fn details(&self, name: &str) -> String {
        let mut text = String::new();
        let mut rows = self.waiter_rows();
        let unread = self.total().unwrap_or_default().saturating_sub(rows.len() as u64);
        if let Some(pool) = &self.pool {
            let table = if pool.has_shares() {
                // The shares count the pool's waiters, whose rows follow those of the lease.
                rows.truncate(self.queue.as_ref().map_or(0, |queue| queue.waiters.len()));
                share_table(pool)
            } else {
                slot_table(name, pool)
            };
            text += &format!("\n{}\n{table}", summary(name, pool));
        }
        if !rows.is_empty() {
            text += &format!("\n{}", Table::new(&WAITER_TITLES).format(&rows));
        }
        match unread {
            0 => text,
            more => format!("{text}and {more} more, which `tenure queue` with this name lists\n"),
        }
    }
}

fn slot_table(name: &str, pool: &Pool) -> String {
    let rows = pool
        .held
        .iter()
        .map(|it| vec![format!("{name}/{}", it.slot), it.token.to_string(), it.holder.clone()]);
    Table::new(&["SLOT", "TOKEN", "HOLDER"]).format(&rows.collect::<Vec<_>>())
}

/// One row for each holder that has a slot, or waits for one.
fn share_table(pool: &Pool) -> String {
    #[derive(Default)]
    struct Share {
        slots: u32,
        waiters: u32,
    }
    let mut shares = BTreeMap::<&str, Share>::new();
    for held in &pool.held {
        shares.entry(&held.holder).or_default().slots += 1;
    }
    for waiter in pool.queue.iter().flat_map(|queue| &queue.waiters) {
        // The cluster does not count a disconnected waiter as a worker's either.
        shares.entry(&waiter.holder).or_default().waiters += u32::from(waiter.connected);
    }
    let rows = shares.into_iter().map(|(holder, share)| {
        vec![holder.to_owned(), share.slots.to_string(), cell(pool.queue.as_ref().map(|_| share.waiters))]
    });
    Table::new(&["HOLDER", "SLOTS", "WAITERS"]).format(&rows.collect::<Vec<_>>())
}

/// One line such as `pool "gpu": 4 of 4 slots held, 7 waiting`.
pub(crate) fn summary(name: &str, pool: &Pool) -> String {
    let held = match (pool.held.len(), pool.slots) {
        (held, Some(slots)) => format!("{held} of {slots} slots"),
        (1, None) => "1 slot".to_owned(),
        (held, None) => format!("{held} slots"),
    };
    let waiting =
        pool.queue.as_ref().map_or("waiters unknown".to_owned(), |it| format!("{} waiting", it.total));
    format!("pool {}: {held} held, {waiting}", quoted(name))
}

/// How long a waiter has waited. A lower bound begins with `>=`.
pub(crate) fn waited(waiter: &QueuedWaiter) -> String {
    match (waiter.waited_ms, waiter.exact) {
        (None, _) => "-".to_owned(),
        (Some(millis), Some(false)) => format!(">={}", format_seconds(millis - millis % 1_000)),
        (Some(millis), _) => format_seconds(millis),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiter(waited_ms: Option<u64>, exact: Option<bool>) -> QueuedWaiter {
        QueuedWaiter { holder: "h".into(), connected: false, waited_ms, exact, slots: None }
    }

    #[test]
    fn unknown_and_inexact_waits_are_marked() {
        let waiters =
            [waiter(Some(61_500), Some(true)), waiter(Some(61_500), Some(false)), waiter(None, None)];
        assert_eq!(waiters.each_ref().map(waited), ["1m2s", ">=1m1s", "-"]);
    }

    #[test]
    fn total_is_unknown_without_the_queue_of_the_pool() {
        let pool = Some(Pool { slots: None, held: Vec::new(), queue: None });
        assert_eq!(LeaseContention { queue: Some(Waiters::default()), pool }.total(), None);
    }

    #[test]
    fn omitted_waiters_are_counted() {
        let queue = Some(Waiters { waiters: vec![waiter(None, None)], total: 12 });
        let details = LeaseContention { queue, pool: None }.details("a");
        assert!(details.contains("disconnected") && details.contains("\nand 11 more"), "{details}");
    }
}
