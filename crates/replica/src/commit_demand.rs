//! Tracks the newest entry whose commit the followers must learn at once.
//!
//! | entry | followers learn of its commit |
//! |---|---|
//! | plain extends without an event | with the next entry or heartbeat |
//! | grants and releases, which may end a wait or feed a watch | at once, but at most every [`INTERVAL`] |
//! | all other entries, and grants and releases of etcd's leases | at once |
//!
//! A follower's linearizable read ends any delay.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, Waker};

use lease::Ttl;

use crate::clock::Mono;

/// The least time between two notices for grants and releases.
const INTERVAL: Ttl = Ttl::from_millis(10);

/// The commit index that followers need.
#[derive(Default)]
pub(crate) struct CommitDemand(Mutex<Demand>);

#[derive(Default)]
struct Demand {
    /// It never decreases.
    index: u64,
    /// The newest entry that followers need within the interval.
    soon: u64,
    /// When `soon` may next raise `index`. `None` before the first time.
    not_before: Option<Mono>,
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

    /// Records that followers need the committed entry `index` within the interval.
    pub(crate) fn raise_soon(&self, index: u64) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).soon = index;
    }

    /// Raises the demand as far as the interval allows. Returns when to call this again.
    pub(crate) fn advance(&self, now: Mono) -> Option<Mono> {
        let mut demand = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let index = demand.soon;
        if index <= demand.index {
            return None;
        }
        if Some(now) < demand.not_before {
            return demand.not_before;
        }
        demand.not_before = Some(now.after(INTERVAL));
        drop(demand);
        self.raise(index);
        None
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_raise_the_demand_once_in_each_interval() {
        let demand = CommitDemand::default();
        let is_above = |sent| demand.poll_above(2, sent, &Context::from_waker(Waker::noop())).is_ready();
        let later = Mono(0).after(INTERVAL);
        demand.raise_soon(1);
        assert_eq!((demand.advance(Mono(0)), is_above(0)), (None, true));
        demand.raise_soon(2);
        assert_eq!((demand.advance(Mono(1)), is_above(1)), (Some(later), false));
        assert_eq!((demand.advance(later), is_above(1)), (None, true));
        demand.raise_soon(3);
        demand.raise(3);
        assert_eq!((demand.advance(later), is_above(2)), (None, true));
    }
}
