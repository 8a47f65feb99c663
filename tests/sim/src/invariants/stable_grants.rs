//! A grant's start time is that of the entry that made it, and never changes. An extend acts only
//! on the grant that it names, so it never creates or takes over another.

use std::collections::BTreeMap;

use lease::{EventKind, Outcome, Time, Token};

use super::{CheckResult, CommittedEntry};

#[derive(Default)]
pub(crate) struct StableGrants {
    /// The start of each current grant.
    starts: BTreeMap<Token, Time>,
}

impl StableGrants {
    pub(super) fn committed(&mut self, entry: &CommittedEntry<'_>) -> CheckResult {
        for (request, outcome) in entry.outcomes() {
            if let Outcome::Extended(grant) = outcome
                && request.command.token() != Some(grant.token)
            {
                return Err(format!("{:?} extended the grant of token {}", request.command, grant.token));
            }
        }
        for event in &entry.applied.events {
            match &event.what {
                EventKind::Granted { token, .. } => _ = self.starts.insert(*token, entry.table.now()),
                EventKind::Ended { end, .. } => _ = self.starts.remove(&end.token),
                _ => {}
            }
        }
        // After the loss of a whole log, the table has no start times until it is initialized again.
        if entry.table.settings().cluster_version < lease::CLUSTER_VERSION_SERVED {
            self.starts.clear();
        }
        for (token, start) in &self.starts {
            let since = entry.table.grant(*token).and_then(|(_, grant)| grant.since);
            if since != Some(*start) {
                return Err(format!("the grant of token {token} began at {start}, but reports {since:?}"));
            }
        }
        Ok(())
    }
}
