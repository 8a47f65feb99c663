//! An unconfirmed grant ends at its confirmation deadline, even if the lease is pinned. A dead
//! waiter therefore cannot keep a lease.

use super::{CheckResult, CommittedEntry, Ledger};

pub(crate) fn committed(ledger: &Ledger, entry: &CommittedEntry<'_>) -> CheckResult {
    match ledger.unconfirmed.first() {
        Some((deadline, token)) if *deadline < entry.table.now() => Err(format!(
            "the grant of token {token} was not confirmed by {deadline}, but still exists at {}",
            entry.table.now()
        )),
        _ => Ok(()),
    }
}
