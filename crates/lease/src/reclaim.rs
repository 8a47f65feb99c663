//! Removes namespaces and keyspaces of which only a history remains, and selects expired
//! credentials for deletion.
//!
//! A [`Command::Reclaim`](crate::batches::Command::Reclaim) names the last use that its sender saw. It is
//! refused as `late` after any newer use, so a delayed command drops no newer history. It produces no
//! event, and never removes settings or the reports of jobs.

use crate::keys::Keyspace;
use crate::namespace::NamespaceState;
use crate::{
    CREDENTIALS_MAX, Change, DEADLINE_MAX, KEYSPACES_MAX, NAMESPACES_MAX, NamespaceSettings, Outcome,
    Refusal, Settings, Table, Time, Token, Unused,
};

impl Table {
    /// The namespaces without leases, pins, cooldowns and settings. The longest unused comes first.
    pub fn unused_namespaces(&self) -> Vec<Unused> {
        let spaces = self.spaces.iter().filter_map(|(_, space)| Some((last_use(space)?, &space.namespace)));
        let mut spaces: Vec<_> = spaces.collect();
        spaces.sort_unstable();
        spaces
            .into_iter()
            .map(|((_, last), name)| Unused::Namespace { namespace: name.clone(), last })
            .collect()
    }

    /// The keyspaces without keys. The one with the lowest revision comes first.
    pub fn unused_keyspaces(&self) -> Vec<Unused> {
        let spaces = self.keys.spaces.iter().filter_map(|(name, space)| Some((emptied_at(space)?, name)));
        let mut spaces: Vec<_> = spaces.collect();
        spaces.sort_unstable();
        spaces
            .into_iter()
            .map(|(revision, name)| Unused::Keyspace { namespace: name.clone(), revision })
            .collect()
    }

    /// What the leader should reclaim, if it stays unused. A history refuses delayed claims and
    /// resumes watches, so it is kept until its limit is three quarters full.
    pub fn reclaim_candidates(&self) -> Vec<Unused> {
        let mut candidates = Vec::new();
        if let Some(excess) = excess(self.keys.spaces.len(), KEYSPACES_MAX) {
            candidates.extend(self.unused_keyspaces().into_iter().take(excess));
        }
        if let Some(excess) = excess(self.spaces.len(), NAMESPACES_MAX) {
            candidates.extend(self.unused_namespaces().into_iter().take(excess));
        }
        candidates
    }

    pub(crate) fn validate_reclaim(&self, unused: &Unused) -> Result<(), Refusal> {
        let is_unused = match unused {
            Unused::Namespace { namespace, last } => {
                let space = self.spaces.find(namespace);
                space.is_none_or(|space| last_use(space).is_some_and(|(_, token)| token == *last))
            }
            Unused::Keyspace { namespace, revision } => {
                self.keys.spaces.get(namespace).is_none_or(|space| emptied_at(space) == Some(*revision))
            }
        };
        if is_unused { Ok(()) } else { Err(Refusal::Late) }
    }

    pub(crate) fn reclaim(&mut self, unused: &Unused) -> Outcome {
        match unused {
            Unused::Namespace { namespace, .. } => {
                if let Some(id) = self.spaces.id(namespace) {
                    self.trim_to(id, 0);
                }
            }
            Unused::Keyspace { namespace, .. } => self.keys.remove(namespace),
        }
        Outcome::Done
    }
}

impl Settings {
    /// Deletes the credentials that expired first, while their limit is over three quarters full.
    /// `now_seconds` counts from 1970.
    ///
    /// A repeated create would bring a deleted credential back. Revoked ones therefore stay, and the
    /// others stay for the longest deadline of a call.
    pub fn credentials_to_reclaim(&self, now_seconds: u64) -> Vec<Change> {
        let before = now_seconds.saturating_sub(DEADLINE_MAX.as_millis() / 1_000);
        let unrevoked = self.credentials.iter().filter(|(_, it)| !it.revoked);
        let expired = unrevoked.filter_map(|(id, it)| Some((it.expires.filter(|at| *at < before)?, *id)));
        let mut expired: Vec<_> = expired.collect();
        expired.sort_unstable();
        expired.truncate(self.credentials.len().saturating_sub(CREDENTIALS_MAX / 4 * 3));
        expired.into_iter().map(|(_, id)| Change::Credential(id, None)).collect()
    }
}

/// How far `used` is above half of `limit`, once it is above three quarters.
fn excess(used: usize, limit: usize) -> Option<usize> {
    (used > limit / 4 * 3).then(|| used - limit / 2)
}

/// The time and token of the newest end, if the namespace has only its history.
fn last_use(space: &NamespaceState) -> Option<(Time, Token)> {
    if space.leases > 0 || space.settings != NamespaceSettings::default() {
        return None;
    }
    space.history.iter().next_back().map(|item| (item.end.at, item.token))
}

/// The keyspace's revision, if it has no keys.
fn emptied_at(space: &Keyspace) -> Option<i64> {
    space.entries.is_empty().then_some(space.revision)
}
