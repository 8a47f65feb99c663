//! Lists and counts the leases that match a filter in any spelling.
//!
//! Most searches visit few records, and finish under the table's lock. A longer one would stall the
//! replica and every client. It continues on the *scan thread*, with a view of the same revision.

#[cfg(test)]
mod tests;

use std::sync::OnceLock;
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};

use lease::{Filter, Key, LeaseView, Records, StoredTexts, Table};

use super::legacy_spelling::legacy_keys::{LegacyKeys, is_in_force};
use crate::spelling::composed;

/// The most records that a search visits under the table's lock. That takes a few milliseconds.
const VISITS_MAX: usize = 16_384;
/// The most legacy keys that a search looks up under the table's lock.
const LEGACY_KEYS_MAX: usize = 256;
/// The most scans that wait for the scan thread. Each keeps the records that have changed since.
const SCANS_MAX: usize = 64;

/// The result of a search under the table's lock.
pub(super) enum Found<T> {
    /// The search is complete.
    Now(T),
    /// This function completes it, without the table.
    Later(Box<dyn FnOnce() -> T + Send>),
}

impl LegacyKeys {
    /// At most `limit` matching leases after `after`, in the order of their stored keys.
    pub(super) fn list(
        &self,
        table: &Table,
        filter: Filter,
        after: Option<Key>,
        limit: usize,
    ) -> Found<Vec<LeaseView>> {
        Search::new(self, table, filter).list(table, after, limit)
    }

    /// The number of matching leases that are held.
    pub(super) fn count(&self, table: &Table, filter: Filter) -> Found<u64> {
        Search::new(self, table, filter).count(table)
    }
}

/// A filter, extended to the legacy spellings in the table.
struct Search {
    filter: Filter,
    /// The legacy keys that match only once they are normalized; `None` if there may be too many.
    legacy: Option<Vec<Key>>,
}

impl Search {
    /// `filter` must be normalized.
    fn new(known: &LegacyKeys, table: &Table, mut filter: Filter) -> Search {
        if let Some(holder) = &filter.holder {
            filter.other_holders = known.other_holders(table, holder);
        }
        let prefix = filter.prefix.as_deref().unwrap_or_default();
        let mut legacy = known.with_prefix(table, filter.namespace.as_ref(), prefix, LEGACY_KEYS_MAX);
        if let Some(keys) = &mut legacy {
            keys.retain(|key| !has_key(&filter, key.namespace.as_str(), key.name.as_str()));
        }
        Search { filter, legacy }
    }

    fn list(self, table: &Table, after: Option<Key>, limit: usize) -> Found<Vec<LeaseView>> {
        let listed = self.legacy_leases(table).and_then(|legacy| {
            let mut leases = table.list_within(&self.filter, after.as_ref(), limit, VISITS_MAX)?;
            if !legacy.is_empty() {
                leases.extend(legacy.into_iter().filter(|lease| Some(&lease.key) > after.as_ref()));
                leases.sort_by(|one, other| one.key.cmp(&other.key));
                leases.truncate(limit);
            }
            Some(leases)
        });
        found(table, listed, move |records| records.list(|texts| self.matches(texts), after.as_ref(), limit))
    }

    fn count(self, table: &Table) -> Found<u64> {
        let counted = self.legacy_leases(table).and_then(|legacy| {
            let held = legacy.iter().filter(|lease| lease.grant.is_some()).count() as u64;
            Some(table.count_within(&self.filter, VISITS_MAX)? + held)
        });
        found(table, counted, move |records| records.count(|texts| self.matches(texts)))
    }

    /// The matching leases that the table's own search misses.
    fn legacy_leases(&self, table: &Table) -> Option<Vec<LeaseView>> {
        let leases = self.legacy.as_ref()?.iter().filter_map(|key| table.get(key)).filter(|lease| {
            let holder = lease.grant.as_ref().map_or("", |grant| grant.holder.as_str());
            is_in_force(lease)
                && has_holder(&self.filter, holder)
                && self.filter.has_root_of(&composed(lease.key.name.as_str()))
        });
        Some(leases.collect())
    }

    fn matches(&self, StoredTexts { namespace, name, holder }: StoredTexts<'_>) -> bool {
        let (filter, namespace) = (&self.filter, namespace.as_str());
        let may_be_legacy = self.legacy.as_ref().is_none_or(|keys| !keys.is_empty());
        has_holder(filter, holder)
            && (has_key(filter, namespace, name)
                || (may_be_legacy && has_key(filter, &composed(namespace), &composed(name))))
    }
}

pub(super) fn has_key(filter: &Filter, namespace: &str, name: &str) -> bool {
    filter.namespace.as_ref().is_none_or(|wanted| wanted.as_str() == namespace)
        && filter.prefix.as_deref().is_none_or(|prefix| name.starts_with(prefix))
        && filter.has_root_of(name)
}

fn has_holder(filter: &Filter, holder: &str) -> bool {
    filter.holder.is_none()
        || filter.holder.iter().chain(&filter.other_holders).any(|it| it.as_str() == holder)
}

fn found<T>(table: &Table, result: Option<T>, scan: impl FnOnce(&Records) -> T + Send + 'static) -> Found<T> {
    if let Some(result) = result {
        return Found::Now(result);
    }
    let records = table.records();
    Found::Later(Box::new(move || scan(&records)))
}

/// A scan and its response. The argument is false if the scan is rejected as overloaded.
type Job = Box<dyn FnOnce(bool) + Send>;

/// The scan thread. It starts at its first use, and ends with its service.
#[derive(Default)]
pub(super) struct ScanThread(OnceLock<SyncSender<Job>>);

/// Submits scans to the scan thread.
pub(super) struct ScanQueue(SyncSender<Job>);

impl ScanThread {
    /// Must be called on a client thread, so that the scan thread inherits its low priority.
    pub(super) fn queue(&self) -> ScanQueue {
        let start = || {
            let (sender, jobs) = sync_channel::<Job>(SCANS_MAX);
            let run = move || jobs.into_iter().for_each(|job| job(true));
            if let Err(error) = std::thread::Builder::new().name("scans".to_owned()).spawn(run) {
                tracing::error!(%error, "the scan thread could not start, so long lists and counts are rejected");
            }
            sender
        };
        ScanQueue(self.0.get_or_init(start).clone())
    }
}

impl ScanQueue {
    /// Calls `job(true)` on the scan thread, or `job(false)` at once if too many scans are waiting.
    pub(super) fn submit(&self, job: impl FnOnce(bool) + Send + 'static) {
        if let Err(TrySendError::Full(job) | TrySendError::Disconnected(job)) = self.0.try_send(Box::new(job))
        {
            job(false);
        }
    }
}
