//! The lease clock never goes backwards, even across restarts, snapshots and leader changes.

use std::collections::BTreeMap;

use lease::Time;

use super::CheckResult;

#[derive(Default)]
pub(crate) struct MonotonicClock {
    /// The clock after each log index, as first reported by any member.
    clocks: BTreeMap<u64, Time>,
}

impl MonotonicClock {
    /// Checks a member's lease clock after entry `index`.
    pub(crate) fn reads(&mut self, member: u64, index: u64, now: Time) -> CheckResult {
        let before = self.clocks.range(..index).next_back();
        if let Some((earlier, before)) = before.filter(|(_, before)| now < **before) {
            return Err(format!(
                "m{member} reads {now} after entry {index}, but the clock was {before} after entry \
                 {earlier}"
            ));
        }
        self.clocks.entry(index).or_insert(now);
        Ok(())
    }
}
