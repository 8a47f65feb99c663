//! Counts the completed handshakes of the client port.

use std::sync::atomic::{AtomicU64, Ordering};

/// The completed handshakes since the start.
#[derive(Default)]
pub(crate) struct HandshakeCounters {
    full: AtomicU64,
    resumed: AtomicU64,
}

impl HandshakeCounters {
    /// Counts one handshake.
    pub(crate) fn count(&self, is_resumed: bool) {
        let counter = if is_resumed { &self.resumed } else { &self.full };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// The count of each kind.
    pub(crate) fn read(&self) -> [(&'static str, u64); 2] {
        [("full", self.full.load(Ordering::Relaxed)), ("resumed", self.resumed.load(Ordering::Relaxed))]
    }
}
