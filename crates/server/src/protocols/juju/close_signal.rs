//! Tells a Juju connection that it must close.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use futures_util::task::AtomicWaker;
use tokio::sync::Notify;

use crate::protocols::session::{Disconnect, GoAway};

/// Asks a connection to close. It wakes the task, and ends the pending waits and retries.
pub(super) struct CloseSignal {
    opened: Instant,
    set: AtomicBool,
    pub(super) task: AtomicWaker,
    calls: Notify,
}

impl CloseSignal {
    pub(super) fn new() -> CloseSignal {
        CloseSignal {
            opened: Instant::now(),
            set: AtomicBool::new(false),
            task: AtomicWaker::new(),
            calls: Notify::new(),
        }
    }

    pub(super) fn set(&self) {
        self.set.store(true, Ordering::Release);
        self.calls.notify_waiters();
        self.task.wake();
    }

    pub(super) fn is_set(&self) -> bool {
        self.set.load(Ordering::Acquire)
    }

    /// Completes when the signal is set.
    pub(super) async fn wait(&self) {
        // Subscribe before checking, so that a signal in between is not missed.
        let notified = self.calls.notified();
        if !self.is_set() {
            notified.await;
        }
    }
}

impl Disconnect for CloseSignal {
    fn drain(&self, going: &GoAway) {
        // The other notices send a client to another member. Juju's clients would quit instead.
        if matches!(going, GoAway::Graceful(_) | GoAway::Unauthenticated) {
            self.set();
        }
    }

    fn close_if_opened_before(&self, limit: Instant) {
        if self.opened <= limit {
            self.set();
        }
    }
}
