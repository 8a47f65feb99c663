//! Limits concurrent handshakes per source, so that abandoned handshakes block only their own
//! source.
//!
//! A *source* is an IPv4 address or an IPv6 /64 network. It is tracked only while it has a running
//! or waiting handshake, so the connection limit bounds the table.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use auth::identity::source_of;

use super::queue::{Permit, Queue};

/// The sources that have a running or waiting handshake.
#[derive(Debug)]
pub(super) struct Sources {
    /// Maximum concurrent handshakes per source.
    each: usize,
    known: Mutex<BTreeMap<IpAddr, SourceState>>,
}

#[derive(Debug)]
struct SourceState {
    queue: Arc<Queue>,
    /// Handshakes that hold or wait for a permit.
    count: usize,
}

/// A permit for one handshake, released on drop.
#[derive(Debug)]
pub(super) struct SourcePermit<'a> {
    sources: &'a Sources,
    source: IpAddr,
    /// `None` while waiting.
    permit: Option<Permit>,
}

impl Sources {
    pub(super) fn new(each: usize) -> Sources {
        Sources { each, known: Mutex::default() }
    }

    /// Waits for a permit of the peer's source.
    pub(super) async fn enter(&self, peer: SocketAddr, accepted_at: Instant) -> SourcePermit<'_> {
        let (mut place, queue) = self.register(source_of(peer));
        place.permit = Some(queue.acquire(accepted_at).await);
        place
    }

    fn register(&self, source: IpAddr) -> (SourcePermit<'_>, Arc<Queue>) {
        let mut known = self.known();
        let new = || SourceState { queue: Queue::new(self.each), count: 0 };
        let state = known.entry(source).or_insert_with(new);
        state.count += 1;
        (SourcePermit { sources: self, source, permit: None }, Arc::clone(&state.queue))
    }

    /// The number of handshakes that hold or wait for a permit.
    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.known().values().map(|state| state.count).sum()
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<IpAddr, SourceState>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for SourcePermit<'_> {
    fn drop(&mut self) {
        let mut known = self.sources.known();
        drop(self.permit.take());
        if let Some(state) = known.get_mut(&self.source) {
            state.count -= 1;
            if state.count == 0 {
                known.remove(&self.source);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn limit_is_per_source_and_idle_sources_are_removed() {
        let sources = Sources::new(2);
        let peer = |text: &str| SocketAddr::new(text.parse().unwrap(), 9);
        let enter = |text| sources.enter(peer(text), Instant::now()).now_or_never();
        let (first, second) = (enter("10.0.0.1").unwrap(), enter("::ffff:10.0.0.1").unwrap());
        let mut third = Box::pin(sources.enter(peer("10.0.0.1"), Instant::now()));
        assert!(third.as_mut().now_or_never().is_none());
        assert!(enter("10.0.0.2").is_some(), "another source has its own limit");
        drop(first);
        let third = third.as_mut().now_or_never().unwrap();
        let waits = Box::pin(sources.enter(peer("10.0.0.1"), Instant::now()));
        drop((second, third, waits));
        assert!(sources.known().is_empty());
    }
}
