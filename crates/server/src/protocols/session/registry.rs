//! Tracks open sessions, so that the server can send them go-away notices.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use auth::identity::Caller;
use member::connection_limit::ConcurrencyLimit;
use tokio::sync::Notify;

use super::outbox::{GoAway, Outbox};
use super::short;

/// A long-lived connection of any protocol that accepts go-away notices.
pub(in crate::protocols) trait Disconnect: Send + Sync {
    /// Delivers a notice. Must not block, and may be called repeatedly.
    fn drain(&self, going: &GoAway);

    /// Closes the connection if it has stayed at an isolated member since `limit`. A protocol that
    /// obeys [`GoAway::Now`] does not need this.
    fn close_if_opened_before(&self, _limit: Instant) {}
}

impl Disconnect for Outbox {
    fn drain(&self, going: &GoAway) {
        Outbox::drain(self, going);
    }
}

/// Every session of this process.
pub(crate) struct Registry {
    sessions: Mutex<Sessions>,
    /// The number of live sessions, for readers that must not take the lock.
    count: AtomicUsize,
    emptied: Notify,
    /// Limits the short sessions.
    pub(super) short: Arc<ConcurrencyLimit>,
}

impl Default for Registry {
    fn default() -> Registry {
        Registry {
            sessions: Mutex::default(),
            count: AtomicUsize::new(0),
            emptied: Notify::new(),
            short: ConcurrencyLimit::new(short::SESSIONS_MAX),
        }
    }
}

#[derive(Default)]
struct Sessions {
    next: u64,
    live: BTreeMap<u64, (Arc<dyn Disconnect>, Arc<Caller>)>,
    going: Option<GoAway>,
}

/// Removes a session from the registry when dropped.
pub(in crate::protocols) struct SessionGuard {
    pub(super) registry: Arc<Registry>,
    number: u64,
}

impl Registry {
    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a session. If a notice for new sessions is set, delivers it at once.
    pub(in crate::protocols) fn join(
        self: &Arc<Self>,
        session: Arc<dyn Disconnect>,
        caller: &Arc<Caller>,
    ) -> SessionGuard {
        let mut sessions = self.sessions();
        let number = sessions.next;
        sessions.next += 1;
        if let Some(going) = &sessions.going {
            session.drain(going);
        }
        sessions.live.insert(number, (session, Arc::clone(caller)));
        self.count.store(sessions.live.len(), Ordering::SeqCst);
        SessionGuard { registry: Arc::clone(self), number }
    }

    /// Sends `going` to all open sessions, and `newcomers` to each session that opens later.
    pub(crate) fn drain(&self, going: &GoAway, newcomers: GoAway) {
        let mut sessions = self.sessions();
        for (session, _) in sessions.live.values() {
            session.drain(going);
        }
        // The notice of a stopping member is never replaced.
        if !matches!(sessions.going, Some(GoAway::Graceful(_))) {
            sessions.going = Some(newcomers);
        }
    }

    /// Sends `going` to the sessions of the callers that match `is_over`.
    pub(crate) fn end_where(&self, going: &GoAway, is_over: impl Fn(&Caller) -> bool) {
        for (session, _) in self.sessions().live.values().filter(|(_, caller)| is_over(caller)) {
            session.drain(going);
        }
    }

    /// Calls [`Disconnect::close_if_opened_before`] on all sessions.
    pub(in crate::protocols) fn close_opened_before(&self, limit: Instant) {
        for (session, _) in self.sessions().live.values() {
            session.close_if_opened_before(limit);
        }
    }

    /// Clears the notice for new sessions if it equals the given one.
    pub(crate) fn stay(&self, notice: &GoAway) {
        let mut sessions = self.sessions();
        sessions.going.take_if(|going| going == notice);
    }

    /// The number of open sessions.
    pub(crate) fn count(&self) -> usize {
        self.count.load(Ordering::SeqCst)
    }

    /// Waits until all sessions have closed.
    pub(crate) async fn empty(&self) {
        loop {
            // Subscribe before checking, so that no wakeup is lost.
            let emptied = self.emptied.notified();
            if self.count() == 0 {
                return;
            }
            emptied.await;
        }
    }
}

impl Drop for SessionGuard {
    fn drop(&mut self) {
        let mut sessions = self.registry.sessions();
        sessions.live.remove(&self.number);
        self.registry.count.store(sessions.live.len(), Ordering::SeqCst);
        if sessions.live.is_empty() {
            self.registry.emptied.notify_waiters();
        }
    }
}
