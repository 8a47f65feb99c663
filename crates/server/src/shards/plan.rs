//! Decides each worker's share, and which slots move to whom. Pure.
//!
//! Workers follow plans of different moments, and a move can take long. So a plan must stay the same
//! while its moves finish in any order. Otherwise slots would move twice.

use std::collections::{BTreeMap, BTreeSet};

/// A worker without slots gets no moves before it has waited this long, in case it crashes at once.
const NEWCOMER_MS: u64 = 1_000;

/// A worker has this long to replace the waiters that have just got slots.
const REPLACE_MS: u64 = 500;

/// The state of one slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    Free,
    Cooldown,
    /// The age is unknown for some grants of older cluster versions.
    Held {
        holder: String,
        token: u64,
        value: Option<String>,
        age_ms: Option<u64>,
    },
}

/// A connected waiter of the pool.
#[derive(Clone, Debug)]
pub(crate) struct Waiter {
    pub(crate) holder: String,
    pub(crate) waited_ms: u64,
    /// The size that it gives the pool.
    pub(crate) slots: u32,
}

/// A pool, as the leader sees it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Snapshot {
    pub(crate) slots: Vec<Slot>,
    pub(crate) waiters: Vec<Waiter>,
    /// Whether new grants are paused. A slot that moved would then have no owner.
    pub(crate) is_paused: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Move {
    pub(crate) slot: u32,
    pub(crate) token: u64,
    pub(crate) from: String,
    pub(crate) to: String,
}

/// The advice for all workers of a pool.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// The pool's size.
    pub(crate) slots: u32,
    /// For each worker. Their sum is all slots outside a cooldown.
    pub(crate) shares: BTreeMap<String, usize>,
    pub(crate) moves: Vec<Move>,
    /// Whether the plan will probably change within a second.
    pub(crate) is_changing: bool,
    /// A holder that has slots but no waiter. Nothing moves while there is one.
    pub(crate) absent_holder: Option<String>,
    /// A waiter that gives the pool another size. It has no share.
    pub(crate) other_size: Option<Waiter>,
    /// If there is one: a waiter that gives it the size `slots`.
    pub(crate) same_size: Option<Waiter>,
}

#[derive(Default)]
struct Worker {
    /// Its slots and their tokens, lowest slot first.
    held: Vec<(u32, u64)>,
    waiters: usize,
    waited_ms: u64,
}

impl Worker {
    fn is_newcomer(&self) -> bool {
        self.held.is_empty() && self.waited_ms < NEWCOMER_MS
    }
}

impl Plan {
    pub(crate) fn new(pool: &Snapshot) -> Plan {
        let slots = pool.slots.len() as u32;
        let mut workers: BTreeMap<&str, Worker> = BTreeMap::new();
        for waiter in pool.waiters.iter().filter(|waiter| waiter.slots == slots) {
            let worker = workers.entry(&waiter.holder).or_default();
            worker.waiters += 1;
            worker.waited_ms = worker.waited_ms.max(waiter.waited_ms);
        }
        // In a burst of grants, a worker is often without a waiter. The others must not take its share.
        for state in &pool.slots {
            if let Slot::Held { holder, age_ms: Some(..REPLACE_MS), .. } = state {
                workers.entry(holder).or_default();
            }
        }
        let mut absent_holder = None;
        for (slot, state) in (0..).zip(&pool.slots) {
            let Slot::Held { holder, token, .. } = state else { continue };
            if let Some(worker) = workers.get_mut(holder.as_str()) {
                worker.held.push((slot, *token));
            } else {
                absent_holder.get_or_insert_with(|| holder.clone());
            }
        }
        let usable = pool.slots.iter().filter(|slot| **slot != Slot::Cooldown).count();
        let shares = divide(usable, &workers);
        let has_free = pool.slots.contains(&Slot::Free);
        let has_newcomer = workers.values().any(Worker::is_newcomer) && usable >= workers.len();
        let other_size = pool.waiters.iter().find(|waiter| waiter.slots != slots);

        // A worker that keeps crashing would otherwise get more slots before its last ones expire.
        let may_move = !has_free && absent_holder.is_none() && !pool.is_paused;
        workers.retain(|_, worker| !worker.is_newcomer());
        let moves = if may_move { pair(&workers, &divide(usable, &workers), &shares) } else { Vec::new() };
        Plan {
            slots,
            is_changing: !pool.is_paused && (has_free || has_newcomer || !moves.is_empty()),
            shares: shares.into_iter().map(|(holder, share)| (holder.to_owned(), share)).collect(),
            moves,
            absent_holder,
            other_size: other_size.cloned(),
            same_size: other_size.and_then(|_| pool.waiters.iter().find(|it| it.slots == slots).cloned()),
        }
    }

    /// The share of a worker. Its first waiter may not have arrived yet.
    pub(crate) fn share_of(&self, holder: &str) -> usize {
        self.shares.get(holder).copied().unwrap_or(self.slots as usize / (self.shares.len() + 1))
    }
}

/// Divides `total` evenly. The remainder goes first to those that would otherwise give up a slot.
/// Among them names decide, because their sizes change while they give.
fn divide<'a>(total: usize, workers: &BTreeMap<&'a str, Worker>) -> BTreeMap<&'a str, usize> {
    let Some(least) = total.checked_div(workers.len()) else { return BTreeMap::new() };
    let mut order: Vec<_> = workers.iter().map(|(name, it)| (it.held.len() <= least, *name)).collect();
    order.sort_unstable();
    let lucky: BTreeSet<_> = order.iter().take(total % workers.len()).map(|(_, name)| *name).collect();
    workers.keys().map(|name| (*name, least + usize::from(lucky.contains(name)))).collect()
}

/// Lines up the highest slots of those above their targets, and gives each worker below its target
/// a section of that line. A finished move shortens only its own section.
///
/// A worker gets no more at a time than it has waiters, and nothing beyond its `shares`, which
/// already allow for the newcomers.
fn pair(
    workers: &BTreeMap<&str, Worker>,
    targets: &BTreeMap<&str, usize>,
    shares: &BTreeMap<&str, usize>,
) -> Vec<Move> {
    let mut surplus = workers.iter().flat_map(|(name, worker)| {
        worker.held.iter().skip(targets[name]).rev().map(move |(slot, token)| (*name, *slot, *token))
    });
    let mut moves = Vec::new();
    for (name, worker) in workers {
        let section: Vec<_> =
            surplus.by_ref().take(targets[name].saturating_sub(worker.held.len())).collect();
        let room = worker.waiters.min(shares[name].saturating_sub(worker.held.len()));
        for (from, slot, token) in section.into_iter().take(room) {
            moves.push(Move { slot, token, from: from.to_owned(), to: (*name).to_owned() });
        }
    }
    moves
}
