//! The log in PostgreSQL has no gap. Each term has one leader, starts with `Begin`, and is higher
//! than all earlier terms, including those that a failover lost. The first entry after lost history
//! reports the loss.

use replica::postgres::{Content, EntryId};

use super::CheckResult;

#[derive(Default)]
pub(crate) struct LogOrder {
    last: EntryId,
    /// The next term must be higher than this.
    highest_term: u64,
    has_failed_over: bool,
    /// A failover has lost entries, and no entry has been appended since.
    is_loss_unreported: bool,
}

impl LogOrder {
    pub(crate) fn appended(&mut self, id: EntryId, content: &Content) -> CheckResult {
        let last = std::mem::replace(&mut self.last, id);
        let highest = std::mem::replace(&mut self.highest_term, id.term);
        let begins = matches!(content, Content::Begin { .. });
        let reports_loss = matches!(content, Content::Begin { lost: true, .. });
        let problem = if id.index != last.index + 1 {
            "leaves a gap".to_owned()
        } else if begins && id.term <= highest {
            format!("starts a term that is not above term {highest}")
        } else if !begins && (id.term, id.leader) != (last.term, last.leader) {
            "changes the term or the leader without starting a term".to_owned()
        } else if std::mem::take(&mut self.is_loss_unreported) && !reports_loss {
            "does not report that a failover lost entries".to_owned()
        } else if reports_loss && !self.has_failed_over {
            "reports lost history, but there was no failover".to_owned()
        } else {
            return Ok(());
        };
        Err(format!("{id:?} follows {last:?} and {problem}"))
    }

    /// Records a failover to a log that ends at `last`, on a server whose clock reads `seconds`.
    /// Returns the highest lost term if that clock is behind it. Terms may then repeat.
    pub(crate) fn failed_over(&mut self, last: EntryId, seconds: u64) -> Option<u64> {
        self.has_failed_over = true;
        // A log that has lost all its entries looks like that of a new cluster.
        self.is_loss_unreported = last.index > 0 && (self.is_loss_unreported || last != self.last);
        self.last = last;
        let may_repeat = last.term < self.highest_term && seconds < self.highest_term;
        may_repeat.then(|| std::mem::replace(&mut self.highest_term, last.term))
    }
}
