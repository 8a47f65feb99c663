//! The connection limit. Each connection holds a permit while its socket is open.
//!
//! The default limit follows the process's memory and its limit on open files. From its first
//! authenticated request on, a connection also counts against its credential name ([`replica::shares`]).

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use auth::identity::Caller;
use nix::sys::resource::Resource::RLIMIT_NOFILE;
use nix::sys::resource::{getrlimit, setrlimit};
use os::{memory, system};
use replica::shares::{Exhausted, Resource, Slot, with_reserve};
use tokio::sync::Notify;

/// File descriptors reserved for the log, snapshots, peers and the process itself.
pub const RESERVED_FILES: usize = 256;
/// The default allows one connection for this many bytes of memory. An idle TLS connection takes
/// 7 KB, and its socket takes kernel memory too. About half of the memory remains for leases.
const MEMORY_PER_CONNECTION: u64 = 24 * 1024;
/// A limit on open files does not lower the default below this number. Such a limit is probably an
/// oversight, so the member and `tenure doctor` warn of it.
const CONNECTIONS_EXPECTED: usize = 10_000;
/// The most connections that the reserve takes from the limit, if it cannot lie above it.
const INNER_RESERVE_MAX: usize = 1_024;

/// Counts permits up to a limit.
pub struct ConcurrencyLimit {
    limit: usize,
    regular: AtomicUsize,
    /// Counted apart, so that a stream of overflow connections does not keep the member full.
    overflow: AtomicUsize,
    emptied: Notify,
}

/// A permit, released on drop.
pub struct Permit {
    gate: Arc<ConcurrencyLimit>,
    /// Whether this is an overflow permit, issued beyond the limit.
    is_overflow: bool,
    /// The slot of the first credential that has authenticated on the connection.
    slot: OnceLock<Slot>,
    /// Notified if the credential name gets no slot. The connection must close, or it would fill the reserve.
    pub refused: Notify,
}

impl ConcurrencyLimit {
    /// Allows `limit` permits at a time.
    pub fn new(limit: usize) -> Arc<ConcurrencyLimit> {
        let (regular, overflow) = Default::default();
        Arc::new(ConcurrencyLimit { limit, regular, overflow, emptied: Notify::new() })
    }

    /// Takes a permit, if one is left.
    pub fn enter(self: &Arc<Self>) -> Option<Arc<Permit>> {
        self.enter_below(self.limit, false)
    }

    /// Takes one of `extra` overflow permits beyond the limit.
    pub fn enter_overflow(self: &Arc<Self>, extra: usize) -> Option<Arc<Permit>> {
        self.enter_below(extra, true)
    }

    fn enter_below(self: &Arc<Self>, limit: usize, is_overflow: bool) -> Option<Arc<Permit>> {
        let room = |inside| (inside < limit).then_some(inside + 1);
        self.counter(is_overflow).try_update(Ordering::SeqCst, Ordering::SeqCst, room).ok()?;
        Some(Arc::new(Permit {
            gate: Arc::clone(self),
            is_overflow,
            slot: OnceLock::new(),
            refused: Notify::new(),
        }))
    }

    fn counter(&self, is_overflow: bool) -> &AtomicUsize {
        if is_overflow { &self.overflow } else { &self.regular }
    }

    /// The maximum number of regular permits.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// The number of permits in use.
    pub fn inside(&self) -> usize {
        self.regular.load(Ordering::SeqCst) + self.overflow.load(Ordering::SeqCst)
    }

    /// Waits until all permits are released.
    pub async fn empty(&self) {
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
    pub fn beyond(&self) -> Option<usize> {
        self.is_overflow.then_some(self.gate.limit)
    }

    /// Counts the connection against the caller's credential name, unless it is counted already.
    ///
    /// # Errors
    /// The credential name may have no more connections.
    pub fn assign(&self, caller: &Caller) -> Result<(), Exhausted> {
        if self.slot.get().is_some() || self.is_overflow {
            return Ok(());
        }
        match caller.take(Resource::Connections) {
            Ok(Some(slot)) => drop(self.slot.set(slot)),
            Ok(None) => {}
            // An operator must be able to end a leak, even one under the operator's own name.
            Err(_) if caller.principal.is_privileged() && !caller.principal.is_restricted() => {}
            Err(why) => {
                self.refused.notify_one();
                return Err(why);
            }
        }
        Ok(())
    }

    /// A slot that lets the connection stay idle while connections are scarce.
    pub fn idle_slot(&self) -> Option<Slot> {
        self.slot.get()?.account().take(Resource::IdleConnections).ok()
    }

    /// Whether more than half of the regular permits are in use.
    pub fn is_scarce(&self) -> bool {
        self.gate.inside() > self.gate.limit / 2
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        // The connection that gets this permit next must find the slot free.
        self.slot.take();
        if self.gate.counter(self.is_overflow).fetch_sub(1, Ordering::SeqCst) == 1 {
            self.gate.emptied.notify_waiters();
        }
    }
}

/// The default of `limits.connections`. It is computed once, so that a reload sees no change.
pub(crate) fn connections_default() -> usize {
    static DEFAULT: OnceLock<usize> = OnceLock::new();
    let files = || getrlimit(RLIMIT_NOFILE).ok().map(|(_, hard)| system::open_files_max(hard));
    *DEFAULT.get_or_init(|| default_for(files(), memory::limit()))
}

/// The default for a limit on open files and a number of bytes of memory. `None` means unknown.
fn default_for(files: Option<u64>, memory: Option<u64>) -> usize {
    let expected = CONNECTIONS_EXPECTED.min(fitting_files(system::open_files_max(u64::MAX)));
    let by_files = files.map_or(0, fitting_files).max(expected);
    let by_memory = memory.and_then(|bytes| usize::try_from(bytes / MEMORY_PER_CONNECTION).ok());
    by_files.min(by_memory.unwrap_or(usize::MAX)).clamp(1, lease::CONNECTIONS_MAX)
}

/// How many connections fit into a limit on open files.
fn fitting_files(files: u64) -> usize {
    usize::try_from(files).unwrap_or(usize::MAX).saturating_sub(RESERVED_FILES).max(1)
}

/// Raises the open-file limit to its maximum. Returns how many connections fit, and warns if that is
/// below `wanted`.
pub fn connections_max(wanted: usize) -> usize {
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
    fits
}

/// Where the reserve of connections begins and ends. It lies above `limit` as far as `ceiling` allows.
pub fn reserve(limit: usize, ceiling: usize) -> (usize, usize) {
    let size = with_reserve(limit) - limit;
    let capacity = ceiling.min(limit + size);
    (limit.min(capacity - size.min(INNER_RESERVE_MAX)), capacity)
}

fn raise_files() -> nix::Result<u64> {
    let (soft, hard) = getrlimit(RLIMIT_NOFILE)?;
    let highest = system::open_files_max(hard).max(soft);
    if soft < highest {
        setrlimit(RLIMIT_NOFILE, highest, hard)?;
    }
    Ok(highest)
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
    fn reserve_lies_above_the_limit_if_it_can() {
        assert_eq!(reserve(80_000, 1 << 20), (80_000, 88_000));
        assert_eq!(reserve(80_000, 82_000), (80_000, 82_000));
        assert_eq!(reserve(80_000, 80_000), (78_976, 80_000));
        assert_eq!(reserve(200, 200), (180, 200));
        assert_eq!(reserve(1, 1), (1, 1));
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
        drop(first);
        assert!(gate.enter().is_some(), "an overflow permit takes no regular one");
    }
}
