//! A *term*: one period in which a candidate leads, or work has a shard or a lock.

use std::ops::Deref;
use std::sync::Arc;

use tokio_util::sync::{CancellationToken, DropGuard};

use crate::stop_margin::StopMargin;
use crate::watchdog::Watchdog;
use crate::{Error, Guard, Session};

/// One period in which a leader, a shard or a [lock](Session::with_lock) may work. It dereferences to
/// the lease's [`Guard`], and clones share it.
#[derive(Clone, Debug)]
pub struct Term(Arc<State>);

#[derive(Debug)]
struct State {
    guard: Guard,
    margin: StopMargin,
    cancellation: CancellationToken,
    holder: Arc<str>,
}

impl Term {
    pub(crate) fn new(mut guard: Guard, margin: StopMargin, holder: Arc<str>) -> Term {
        // The lease is released only after the work has ended.
        guard.releases_on_expiry = false;
        Term(Arc::new(State { guard, margin, cancellation: CancellationToken::new(), holder }))
    }

    /// Resolves when the work must end: the lease is lost or revoked, the
    /// [stop margin](crate::Election::stop_margin) is reached, the candidate has resigned, the shard
    /// moves, or the program shuts down. The future is cancel safe and does not borrow the term.
    pub fn cancelled(&self) -> impl Future<Output = ()> + Send + use<> {
        let (cancellation, ending) = (self.0.cancellation.clone(), self.until_ending());
        let margin = self.0.margin.reached(self.grant().clone());
        async move {
            tokio::select! {
                _ = ending => {}
                () = margin => {}
                () = cancellation.cancelled() => {}
            }
            cancellation.cancel();
        }
    }

    /// Whether [`Term::cancelled`] resolves at once. Once true, it stays true.
    pub fn is_cancelled(&self) -> bool {
        if self.grant().validity.origin.is_inherited() {
            return true;
        }
        if self.0.margin.is_reached(self.grant()) || self.ending().is_some() {
            self.cancel();
        }
        self.0.cancellation.is_cancelled()
    }

    pub(super) fn cancel(&self) {
        self.0.cancellation.cancel();
    }

    pub(super) fn cancel_on_drop(&self) -> DropGuard {
        self.0.cancellation.clone().drop_guard()
    }

    pub(super) fn holder(&self) -> &str {
        &self.0.holder
    }

    pub(super) fn watchdog(&self) -> Watchdog {
        Watchdog::new(self, None, self.0.holder.clone())
    }

    /// The session for the term's last call. A later response would be useless, because the grant
    /// then expires anyway.
    pub(super) fn session_until_expiry(&self) -> Session {
        self.session.with_deadline(self.session.deadline.min(self.remaining()))
    }

    /// Cancels the term, and releases its lease. Waits only if the lease is still held.
    pub(super) async fn step_down(&self) -> Result<(), Error> {
        self.cancel();
        if !self.is_held() {
            self.give_up();
            return Ok(());
        }
        self.session_until_expiry().release(self.grant()).await
    }
}

impl Deref for Term {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.0.guard
    }
}
