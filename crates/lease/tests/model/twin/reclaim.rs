//! The reference model's rules of cluster version 9. Its runs are too short to need a reserve.

use lease::*;

use super::Twin;

impl Twin {
    /// The revision of a missing keyspace.
    pub(super) fn start(&self) -> i64 {
        self.floor.max(self.above_reclaimed)
    }

    pub(super) fn reclaim(&mut self, unused: &Unused) -> Result<Outcome, Refusal> {
        self.require(9)?;
        match unused {
            Unused::Namespace { namespace, last } => {
                let newest = self.history.iter().rfind(|(key, _)| key.namespace == *namespace);
                if newest.is_some_and(|(_, end)| end.token != *last)
                    || self.settings.namespaces.contains_key(namespace)
                    || self.leases.iter().any(|(key, lease)| key.namespace == *namespace && lease.counts())
                {
                    return Err(Refusal::Late);
                }
                self.history.retain(|(key, _)| key.namespace != *namespace);
            }
            Unused::Keyspace { namespace, revision } => {
                let Some(space) = self.keyspaces.get(namespace) else { return Ok(Outcome::Done) };
                if space.revision() != *revision || !space.newest().is_empty() {
                    return Err(Refusal::Late);
                }
                self.keyspaces.remove(namespace);
                self.above_reclaimed = self.above_reclaimed.max(revision + 1);
            }
        }
        Ok(Outcome::Done)
    }
}
