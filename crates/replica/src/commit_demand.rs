//! Tracks the newest entry whose commit the followers must learn at once.
//!
//! A follower needs an entry at once if it may end a wait, feed a watch or complete a read. It can
//! learn of a batch of plain extends with the next entry or heartbeat.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, Waker};

/// The commit index that followers need.
#[derive(Default)]
pub(crate) struct CommitDemand(Mutex<Demand>);

#[derive(Default)]
struct Demand {
    /// It never decreases.
    index: u64,
    /// The replication task of each member whose commit index is held back.
    wakers: BTreeMap<u64, Waker>,
}

impl CommitDemand {
    /// Records that followers need the committed entry `index`.
    pub(crate) fn raise(&self, index: u64) {
        let mut demand = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        demand.index = demand.index.max(index);
        let wakers = std::mem::take(&mut demand.wakers);
        drop(demand);
        wakers.into_values().for_each(Waker::wake);
    }

    /// Ready once `member` needs a higher commit index than `sent`.
    pub(crate) fn poll_above(&self, member: u64, sent: u64, cx: &Context<'_>) -> Poll<()> {
        let mut demand = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if demand.index > sent {
            return Poll::Ready(());
        }
        demand.wakers.insert(member, cx.waker().clone());
        Poll::Pending
    }
}
