//! Balanced shards: a pool in which every worker always waits.
//!
//! The pool gives exclusion, tokens, and a new owner after a crash. This module adds only advice,
//! and the memory that is needed to notice a pool without workers. It changes no log entry.
//!
//! ```text
//! table and queue ─▶ Snapshot ─▶ Plan ─▶ a worker's share and moves
//!         a worker's poll ─▶ Pools ─▶ upkeep ─▶ TroubledShards ─▶ activity, metrics
//! ```

mod plan;
mod pools;
#[cfg(test)]
mod tests;

pub(crate) use plan::{Plan, Slot, Snapshot, Waiter};
pub(crate) use pools::Pools;
