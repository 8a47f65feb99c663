//! The connection limit. Each connection holds a permit while its socket is open.
//!
//! The default limit follows the process's memory and its limit on open files.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::sync::Notify;

use crate::os::memory;

/// File descriptors reserved for the log, snapshots, peers and the process itself.
pub(crate) const RESERVED_FILES: usize = 256;
/// The default allows one connection for this many bytes of memory. An idle TLS connection takes
/// 7 KB, and its socket takes kernel memory too. About half of the memory remains for leases.
const MEMORY_PER_CONNECTION: u64 = 24 * 1024;
/// A limit on open files does not lower the default below this number. Such a limit is probably an
/// oversight, so the member and `tenure doctor` warn of it.
const CONNECTIONS_EXPECTED: usize = 10_000;

/// Counts permits up to a limit.
pub(crate) struct ConcurrencyLimit {
    limit: usize,
    inside: AtomicUsize,
    emptied: Notify,
}

/// A permit, released on drop.
pub(crate) struct Permit {
    gate: Arc<ConcurrencyLimit>,
    /// Whether this is an overflow permit, issued beyond the limit.
    is_overflow: bool,
}

impl ConcurrencyLimit {
    /// Allows `limit` permits at a time.
    pub(crate) fn new(limit: usize) -> Arc<ConcurrencyLimit> {
        Arc::new(ConcurrencyLimit { limit, inside: AtomicUsize::new(0), emptied: Notify::new() })
    }

    /// Takes a permit, if one is left.
    pub(crate) fn enter(self: &Arc<Self>) -> Option<Arc<Permit>> {
        self.enter_below(self.limit, false)
    }

    /// Takes one of `extra` overflow permits beyond the limit.
    pub(crate) fn enter_overflow(self: &Arc<Self>, extra: usize) -> Option<Arc<Permit>> {
        self.enter_below(self.limit.saturating_add(extra), true)
    }

    fn enter_below(self: &Arc<Self>, limit: usize, is_overflow: bool) -> Option<Arc<Permit>> {
        let room = |inside| (inside < limit).then_some(inside + 1);
        self.inside.fetch_update(Ordering::AcqRel, Ordering::Acquire, room).ok()?;
        Some(Arc::new(Permit { gate: Arc::clone(self), is_overflow }))
    }

    /// The maximum number of regular permits.
    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// The number of permits in use.
    pub(crate) fn inside(&self) -> usize {
        self.inside.load(Ordering::Acquire)
    }

    /// Waits until all permits are released.
    pub(crate) async fn empty(&self) {
        loop {
            // Subscribe before checking, so that no wakeup is lost.
            let emptied = self.emptied.notified();
            if self.inside() == 0 {
                return;
            }
            emptied.await;
        }
    }
}

impl Permit {
    /// The exceeded limit, if this is an overflow permit.
    pub(crate) fn beyond(&self) -> Option<usize> {
        self.is_overflow.then_some(self.gate.limit)
    }

    /// Whether more than half of the regular permits are in use.
    pub(crate) fn is_scarce(&self) -> bool {
        self.gate.inside() > self.gate.limit / 2
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.gate.inside.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.gate.emptied.notify_waiters();
        }
    }
}

/// The default of `limits.connections`. It is computed once, so that a reload sees no change.
pub(crate) fn connections_default() -> usize {
    static DEFAULT: OnceLock<usize> = OnceLock::new();
    let files = || getrlimit(Resource::RLIMIT_NOFILE).ok().map(|(_, hard)| hard);
    *DEFAULT.get_or_init(|| default_for(files(), memory::limit()))
}

/// The default for a limit on open files and a number of bytes of memory. `None` means unknown.
fn default_for(files: Option<u64>, memory: Option<u64>) -> usize {
    let by_files = files.map_or(0, fitting_files).max(CONNECTIONS_EXPECTED);
    let by_memory = memory.and_then(|bytes| usize::try_from(bytes / MEMORY_PER_CONNECTION).ok());
    by_files.min(by_memory.unwrap_or(usize::MAX)).clamp(1, lease::CONNECTIONS_MAX)
}

/// How many connections fit into a limit on open files.
fn fitting_files(files: u64) -> usize {
    usize::try_from(files).unwrap_or(usize::MAX).saturating_sub(RESERVED_FILES).max(1)
}

/// Raises the open-file limit to its maximum. Returns how many connections fit, at most `wanted`.
pub(crate) fn connections_max(wanted: usize) -> usize {
    let fits = match raise_files() {
        Ok(files) => fitting_files(files),
        Err(error) => {
            tracing::warn!(%error, "the limit on open files could not be read or raised");
            wanted
        }
    };
    if fits < wanted {
        tracing::warn!(
            wanted,
            fits,
            "the limit on open files (nofile) is too low for limits.connections: raise that file limit"
        );
    }
    wanted.min(fits)
}

fn raise_files() -> nix::Result<u64> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    if soft < hard {
        setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
    }
    Ok(hard)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_follows_open_files_and_memory() {
        const GIB: u64 = 1 << 30;
        assert_eq!(default_for(Some(65_536), Some(64 * GIB)), 65_280);
        assert_eq!(default_for(Some(1 << 20), Some(2 * GIB)), 87_381);
        assert_eq!(default_for(Some(1 << 20), Some(GIB / 8)), 5_461);
        assert_eq!(default_for(Some(1 << 20), Some(24 * GIB)), 1_000_000);
        assert_eq!(default_for(Some(u64::MAX), None), 1_000_000);
        assert_eq!(default_for(Some(1_024), Some(GIB)), CONNECTIONS_EXPECTED, "the member warns");
        assert_eq!(default_for(None, Some(0)), 1);
    }

    #[test]
    fn permits_are_limited_and_released_on_drop() {
        let gate = ConcurrencyLimit::new(2);
        let first = gate.enter().unwrap();
        let _second = gate.enter().unwrap();
        assert!(gate.enter().is_none());
        // A session shares the permit of its connection.
        let shared = Arc::clone(&first);
        drop(first);
        assert!(gate.enter().is_none());
        drop(shared);
        assert!(gate.enter().is_some());
        assert_eq!(gate.inside(), 1);
    }

    #[test]
    fn overflow_permits_have_their_own_limit() {
        let gate = ConcurrencyLimit::new(1);
        let first = gate.enter().unwrap();
        assert_eq!(first.beyond(), None);
        let extra = gate.enter_overflow(1).unwrap();
        assert_eq!(extra.beyond(), Some(1));
        assert!(gate.enter_overflow(1).is_none() && gate.enter().is_none());
        drop((first, extra));
        assert!(gate.enter().is_some());
    }
}
