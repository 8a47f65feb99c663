//! Bounds the memory of the requests in flight at a member.
//!
//! The replica's queues count commands, not bytes, and one connection can have thousands of calls. So
//! each large request is charged to one pool, from its first bytes until its command is answered.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::error::Error;

/// The memory of all requests, beyond their free part.
pub(super) const POOL_BYTES: usize = 256 * 1024 * 1024;
/// The part of a request that is not charged, so that large requests cannot block locks and leases.
const FREE_BYTES: usize = 8 * 1024;

/// The bytes that are charged at one port; at most [`POOL_BYTES`].
#[derive(Clone, Default)]
pub(crate) struct RequestPool(Arc<AtomicUsize>);

/// One request's part of the pool. It is returned when the last owner drops it.
pub(crate) struct Charge {
    pool: RequestPool,
    /// Includes the free part.
    bytes: AtomicUsize,
}

impl Charge {
    pub(crate) fn new(pool: &RequestPool) -> Arc<Charge> {
        Arc::new(Charge { pool: pool.clone(), bytes: AtomicUsize::new(0) })
    }

    /// Charges `bytes` more. Only the task that reads the request calls it.
    pub(super) fn add(&self, bytes: usize) -> Result<(), Error> {
        let before = self.bytes.load(Relaxed);
        let due = charged(before + bytes) - charged(before);
        if due > 0 {
            let taken = self
                .pool
                .0
                .try_update(Relaxed, Relaxed, |all| Some(all + due).filter(|all| *all <= POOL_BYTES));
            taken.map_err(|_| Error::TooManyRequests)?;
        }
        self.bytes.store(before + bytes, Relaxed);
        Ok(())
    }

    pub(crate) fn is_free(&self) -> bool {
        charged(self.bytes.load(Relaxed)) == 0
    }

    /// Returns the charge early, for a call that continues without its request.
    pub(crate) fn release(&self) {
        let held = charged(self.bytes.swap(0, Relaxed));
        if held > 0 {
            self.pool.0.fetch_sub(held, Relaxed);
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.release();
    }
}

fn charged(bytes: usize) -> usize {
    bytes.saturating_sub(FREE_BYTES)
}
