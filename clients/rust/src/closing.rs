//! Lets the work of leaders, jobs, shards and locks end before their session closes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

use crate::clock::millis;

/// How long closing waits for them. The session then stays open in the background until they end.
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(crate) struct Closing {
    /// Whether the program has begun to close the session. Never reset.
    is_requested: AtomicBool,
    /// The number of live [`Registration`]s.
    registered: AtomicUsize,
    /// The longest time that a schedule gives its work before it cancels it.
    finish_within_ms: AtomicU64,
    /// Notified when the request is made, and when the last registration ends after that.
    changed: Notify,
}

/// Delays the closing of a session until it is dropped.
#[derive(Debug)]
pub(crate) struct Registration(Arc<Closing>);

impl Closing {
    pub(crate) fn register(self: &Arc<Self>) -> Registration {
        self.registered.fetch_add(1, Ordering::SeqCst);
        Registration(Arc::clone(self))
    }

    /// Lets closing wait longer, for work that is cancelled only after this time.
    pub(crate) fn allow(&self, finish_within: Duration) {
        self.finish_within_ms.fetch_max(millis(finish_within), Ordering::SeqCst);
    }

    /// Whether the program has begun to close the session.
    pub(crate) fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::SeqCst)
    }

    /// Resolves when the program begins to close the session.
    pub(crate) async fn requested(&self) {
        self.until(|| self.is_requested()).await;
    }

    /// Resolves when a close has cancelled all work, also that of schedules with time to finish.
    pub(crate) async fn all_cancelled(&self) {
        self.requested().await;
        let finish_within = Duration::from_millis(self.finish_within_ms.load(Ordering::SeqCst));
        if !finish_within.is_zero() {
            tokio::time::sleep(finish_within).await;
        }
    }

    /// Asks the registered calls to end, and waits for them. Returns false if some outlast the wait.
    pub(crate) async fn request(&self) -> bool {
        self.is_requested.store(true, Ordering::SeqCst);
        self.changed.notify_waiters();
        let finish_within = Duration::from_millis(self.finish_within_ms.load(Ordering::SeqCst));
        // The timer is created only if it is needed, so that other programs can close a session
        // outside the runtime.
        let timeout = async { tokio::time::sleep(finish_within + STEP_DOWN_TIMEOUT).await };
        tokio::select! {
            biased;
            () = self.ended() => true,
            () = timeout => false,
        }
    }

    /// Resolves when no registration is left. Only a request makes it notice that.
    pub(crate) async fn ended(&self) {
        self.until(|| self.registered.load(Ordering::SeqCst) == 0).await;
    }

    async fn until(&self, condition: impl Fn() -> bool) {
        loop {
            // Register before checking, so that a change in between is not missed.
            let changed = self.changed.notified();
            if condition() {
                return;
            }
            changed.await;
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let is_last = self.0.registered.fetch_sub(1, Ordering::SeqCst) == 1;
        // Every schedule waits on `changed`. The end of a job must not wake thousands of them.
        if is_last && self.0.is_requested() {
            self.0.changed.notify_waiters();
        }
    }
}
