//! Lists and counts the leases that match a filter.
//!
//! Most searches visit few records, and finish under the table's lock. A longer one would stall the
//! replica and every client. It continues on the *scan thread*, with a view of the same revision.

pub(super) mod matcher;

#[cfg(test)]
mod tests;

use std::sync::OnceLock;
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};

use lease::{Filter, Key, LeaseView, Records, StoredTexts, Table};

/// The most records that a search visits under the table's lock. That takes a few milliseconds.
const VISITS_MAX: usize = 16_384;
/// The most scans that wait for the scan thread. Each keeps the records that have changed since.
const SCANS_MAX: usize = 64;

/// The result of a search under the table's lock.
pub(super) enum Found<T> {
    /// The search is complete.
    Now(T),
    /// This function completes it, without the table.
    Later(Box<dyn FnOnce() -> T + Send>),
}

/// At most `limit` matching leases after `after`, in the order of their keys.
pub(super) fn list(table: &Table, filter: Filter, after: Option<Key>, limit: usize) -> Found<Vec<LeaseView>> {
    let listed = table.list_within(&filter, after.as_ref(), limit, VISITS_MAX);
    found(table, listed, move |records| records.list(|texts| matches(&filter, texts), after.as_ref(), limit))
}

/// The number of matching leases that are held.
pub(super) fn count(table: &Table, filter: Filter) -> Found<u64> {
    let counted = table.count_within(&filter, VISITS_MAX);
    found(table, counted, move |records| records.count(|texts| matches(&filter, texts)))
}

pub(super) fn matches(filter: &Filter, StoredTexts { namespace, name, holder }: StoredTexts<'_>) -> bool {
    filter.holder.as_ref().is_none_or(|wanted| wanted.as_str() == holder)
        && filter.namespace.as_ref().is_none_or(|wanted| wanted == namespace)
        && filter.prefix.as_deref().is_none_or(|prefix| name.starts_with(prefix))
        && filter.has_root_of(name)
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
