//! Serves reads last in each step, within a time budget, so that they do not delay commands.

use super::Driver;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::response::Unavailable;
use crate::shared::RETRY_AFTER;
use lease::Ttl;

/// How long the driver reads before it looks for more urgent work.
const BUDGET: Ttl = Ttl::from_millis(1);

impl<E: Engine> Driver<E> {
    /// Serves ready reads until the budget is spent, and always at least one.
    pub(super) fn serve_reads(&mut self) {
        if self.reads.is_empty() {
            return;
        }
        let until = self.shared.clock.now().after(BUDGET);
        while let Some((read, due)) = self.reads.pop_front() {
            let now: Mono = self.shared.clock.now();
            if due <= now {
                (read.reply)(Err(Unavailable::Overloaded { retry_after: RETRY_AFTER }));
                continue;
            }
            let state = self.shared.state();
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
