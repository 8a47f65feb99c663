//! A semaphore with adaptive LIFO: the oldest waiter is served first, but in a backlog the newest.
//!
//! In a long FIFO queue, each client reaches the front just before its connect timeout. It gives up
//! during its handshake and reconnects, so all work is wasted and the queue never shrinks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

/// The wait that indicates a backlog. It is a quarter of the clients' connect timeout.
pub(super) const BACKLOG_AFTER: Duration = Duration::from_millis(500);

/// When a connection was accepted, and a number that breaks ties.
type Key = (Instant, u64);

#[derive(Debug)]
pub(super) struct Queue(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    limit: usize,
    /// The permits that are out, including those of waiters that have yet to wake.
    running: usize,
    arrivals: u64,
    waiters: BTreeMap<Key, oneshot::Sender<()>>,
}

/// A permit, or a waiter's place. Either is released on drop.
#[derive(Debug)]
pub(super) struct Permit {
    queue: Arc<Queue>,
    key: Key,
}

impl Queue {
    pub(super) fn new(limit: usize) -> Arc<Queue> {
        Arc::new(Queue(Mutex::new(State { limit, ..State::default() })))
    }

    pub(super) async fn acquire(self: &Arc<Queue>, accepted_at: Instant) -> Permit {
        let (sender, admitted) = oneshot::channel();
        let permit = {
            let mut state = self.state();
            state.arrivals += 1;
            let key = (accepted_at, state.arrivals);
            state.waiters.insert(key, sender);
            state.admit();
            Permit { queue: Arc::clone(self), key }
        };
        // This cannot fail: only the permit's drop discards the sender.
        let _ = admitted.await;
        permit
    }

    /// Permits above a lowered limit stay valid.
    pub(super) fn set_limit(&self, limit: usize) {
        let mut state = self.state();
        state.limit = limit;
        state.admit();
    }

    pub(super) fn limit(&self) -> usize {
        self.state().limit
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn admit(&mut self) {
        while self.running < self.limit
            && let Some(waiter) = self.pop()
        {
            self.running += 1;
            // If the waiter has just been cancelled, its drop passes the permit on.
            let _ = waiter.send(());
        }
    }

    fn pop(&mut self) -> Option<oneshot::Sender<()>> {
        let (oldest, _) = self.waiters.keys().next()?;
        let has_backlog = oldest.elapsed() >= BACKLOG_AFTER;
        let (_, waiter) = if has_backlog { self.waiters.pop_last() } else { self.waiters.pop_first() }?;
        Some(waiter)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.queue.state();
        if state.waiters.remove(&self.key).is_none() {
            state.running -= 1;
            state.admit();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// The order in which three waiters are served, of which the first was accepted at `first`.
    fn order(first: Instant) -> Vec<usize> {
        let queue = Queue::new(0);
        let accepted = (0..3).map(|millis| first + Duration::from_millis(millis));
        let mut waiters = Vec::from_iter(accepted.map(|at| Box::pin(queue.acquire(at).fuse())));
        let mut next = || waiters.iter_mut().position(|waiter| waiter.now_or_never().is_some());
        assert_eq!(next(), None);
        queue.set_limit(1);
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn newest_is_served_first_only_in_a_backlog() {
        // With a time in the future, a pause of the test causes no backlog.
        assert_eq!(order(Instant::now() + Duration::from_secs(3_600)), [0, 1, 2]);
        assert_eq!(order(Instant::now().checked_sub(BACKLOG_AFTER).unwrap()), [2, 1, 0]);
    }

    #[test]
    fn cancelled_waiter_neither_keeps_nor_adds_a_permit() {
        let queue = Queue::new(1);
        let try_acquire = || queue.acquire(Instant::now()).now_or_never();
        let held = try_acquire().unwrap();
        assert!(try_acquire().is_none());
        let mut admitted = Box::pin(queue.acquire(Instant::now()));
        assert!(admitted.as_mut().now_or_never().is_none());
        drop((held, admitted));
        let _held = try_acquire().unwrap();
        assert!(try_acquire().is_none());
    }
}
