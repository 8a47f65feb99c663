//! Decides when the leader reclaims unused namespaces and keyspaces.
//!
//! The leader lists the candidates, and proposes them a minute later. The table refuses those that
//! were used meanwhile. The leader's own clock measures that minute, because the lease clock stands
//! still in a cluster without leases.

use lease::batches::Command;
use lease::{DEADLINE_DEFAULT, DEADLINE_MAX, Ttl, Unused};

use crate::clock::Mono;
use crate::request::Proposal;
use crate::shared::Shared;

/// How long a candidate must stay unused. A call can be retried for this long, and needs the history.
const UNUSED_FOR: Ttl = DEADLINE_MAX;
/// How often the leader looks for candidates.
const LIST_EVERY: Ttl = Ttl::from_millis(5_000);

/// One leader's candidates.
#[derive(Default)]
pub(super) struct Reclaimer {
    /// The candidates that are not proposed yet.
    candidates: std::vec::IntoIter<Unused>,
    /// When to propose them, or to list new ones.
    next_at: Mono,
    /// The `busy_since` of the last proposal.
    last_batch: Option<u64>,
}

impl Reclaimer {
    /// The next proposal, if one is due. While commands wait for a batch, `busy_since` is the number of
    /// the last batch. Each proposal can drop a whole history, so they must not pile up before claims.
    pub(super) fn take_due(
        &mut self,
        shared: &Shared,
        busy_since: Option<u64>,
        now: Mono,
    ) -> Option<Proposal> {
        if now < self.next_at || (busy_since.is_some() && busy_since == self.last_batch) {
            return None;
        }
        if let Some(unused) = self.candidates.next() {
            self.last_batch = busy_since;
            return Some(Proposal::new(Command::Reclaim(unused), DEADLINE_DEFAULT, Box::new(drop)));
        }
        self.candidates = shared.state().table.reclaim_candidates().into_iter();
        if let count @ 1.. = self.candidates.len() {
            tracing::info!(
                count,
                "namespaces or keyspaces will be reclaimed if they stay unused for a minute"
            );
        }
        self.next_at = now.after(if self.candidates.len() > 0 { UNUSED_FOR } else { LIST_EVERY });
        None
    }
}
