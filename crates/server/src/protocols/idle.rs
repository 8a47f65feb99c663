//! Tells whether an HTTP connection is idle. It is not while a request is being answered, or while
//! the client is reading a response. Pings and incomplete requests do not count. Nor does a complete
//! HTTP/2 response that only waits for the client's flow-control window.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// Measures how long one connection has been idle.
pub(super) struct IdleTimer(Mutex<State>);

struct State {
    /// The requests in progress.
    requests: usize,
    /// Whether the socket is full. `TCP_USER_TIMEOUT` closes it if the client stops reading.
    is_blocked: bool,
    /// When the connection was last active.
    last: Instant,
    /// Whether the newest request has authenticated.
    is_authenticated: bool,
}

/// A request in progress. It ends on drop.
pub(super) struct RequestGuard(Arc<IdleTimer>);

impl IdleTimer {
    pub(super) fn new() -> Arc<IdleTimer> {
        let state = State { requests: 0, is_blocked: false, last: Instant::now(), is_authenticated: false };
        Arc::new(IdleTimer(Mutex::new(state)))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn begin_request(self: &Arc<Self>) -> RequestGuard {
        let mut state = self.state();
        state.requests += 1;
        state.is_authenticated = false;
        RequestGuard(Arc::clone(self))
    }

    /// Records that the newest request has authenticated.
    pub(super) fn record_authentication(&self) {
        self.state().is_authenticated = true;
    }

    /// Whether the newest request has authenticated, and the connection was active within `period`.
    pub(super) fn is_authenticated_within(&self, period: Duration) -> bool {
        let state = self.state();
        state.is_authenticated && state.last.elapsed() < period
    }

    /// Whether the connection was active within `period`.
    pub(super) fn is_active_within(&self, period: Duration) -> bool {
        self.state().last.elapsed() < period
    }

    pub(super) fn has_requests(&self) -> bool {
        self.state().requests > 0
    }

    /// Records that the socket has accepted a part of a response, or is full.
    pub(super) fn record_write(&self, is_blocked: bool) {
        let mut state = self.state();
        (state.is_blocked, state.last) = (is_blocked, Instant::now());
    }

    /// Completes once the connection has been idle for `period`, counted from this call at the
    /// earliest.
    pub(super) async fn idle_for(&self, period: Duration) {
        let mut due = Instant::now() + period;
        loop {
            sleep_until(due).await;
            let (state, now) = (self.state(), Instant::now());
            let since = if state.requests > 0 || state.is_blocked { now } else { state.last };
            due = since + period;
            if due <= now {
                return;
            }
        }
    }
}

impl RequestGuard {
    /// Makes the request last as long as the connection, which now belongs to another protocol.
    pub(super) fn upgrade(self) {
        self.0.state().requests += 1;
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.requests -= 1;
        state.last = Instant::now();
    }
}
