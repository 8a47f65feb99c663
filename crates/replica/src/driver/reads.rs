//! Serves reads last in each step, within a time budget, so that they do not delay commands.

use std::collections::VecDeque;

use lease::Ttl;

use crate::clock::Mono;
use crate::request::Read;
use crate::response::Unavailable;
use crate::shared::{RETRY_AFTER, Shared};

/// How long the driver reads before it looks for more urgent work.
const BUDGET: Ttl = Ttl::from_millis(1);

/// Reads that allow stale data or have passed their barrier, with their deadlines.
#[derive(Default)]
pub(super) struct ReadyReads(VecDeque<(Read, Mono)>);

impl ReadyReads {
    pub(super) fn push(&mut self, read: Read, due: Mono) {
        self.0.push_back((read, due));
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Removes the reads that have passed a barrier.
    pub(super) fn take_linearizable(&mut self) -> VecDeque<(Read, Mono)> {
        let (stale, passed) = self.0.drain(..).partition(|(read, _)| read.stale);
        self.0 = stale;
        passed
    }

    pub(super) fn refuse(&mut self, why: Unavailable) {
        for (read, _) in self.0.drain(..) {
            (read.reply)(Err(why));
        }
    }

    /// Serves ready reads until the budget is spent, and always at least one.
    pub(super) fn serve(&mut self, shared: &Shared) {
        if self.0.is_empty() {
            return;
        }
        let until = shared.clock.now().after(BUDGET);
        while let Some((read, due)) = self.0.pop_front() {
            let now: Mono = shared.clock.now();
            if due <= now {
                (read.reply)(Err(Unavailable::Overloaded { retry_after: RETRY_AFTER }));
                continue;
            }
            let state = shared.state();
            // A member that has applied nothing cannot serve even a stale read.
            if read.stale && state.applied.is_none() {
                drop(state);
                (read.reply)(Err(Unavailable::Behind));
                continue;
            }
            (read.reply)(Ok((&state.table, state.reading())));
            drop(state);
            if until <= now {
                break;
            }
        }
    }
}
