//! A *term*: one period in which a candidate leads.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use tokio_util::sync::CancellationToken;

use crate::stop_margin::StopMargin;
use crate::{Guard, Instant, Session};

/// One period of leadership. It dereferences to the lease's [`Guard`], and clones share it.
#[derive(Clone, Debug)]
pub struct Term(Arc<State>);

#[derive(Debug)]
struct State {
    guard: Guard,
    margin: StopMargin,
    cancellation: CancellationToken,
    /// When the lease was lost, once that has been noticed.
    lost_at: OnceLock<Instant>,
}

impl Term {
    pub(crate) fn new(guard: Guard, margin: StopMargin) -> Term {
        Term(Arc::new(State {
            guard,
            margin,
            cancellation: CancellationToken::new(),
            lost_at: OnceLock::new(),
        }))
    }

    /// Resolves when the leader's work must end: the lease is lost or revoked, the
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

    /// The session for the term's last call. A later response would be useless, because the grant
    /// then expires anyway.
    pub(super) fn session_until_expiry(&self) -> Session {
        self.session.with_deadline(self.session.deadline.min(self.remaining()))
    }

    /// When the lease was lost. If the cluster reported the loss, this is the time of the first call.
    pub(super) fn lost_at(&self, now: Instant) -> Option<Instant> {
        (!self.is_held()).then(|| *self.0.lost_at.get_or_init(|| self.safe_until().unwrap_or(now)))
    }
}

impl Deref for Term {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.0.guard
    }
}
