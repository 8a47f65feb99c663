//! A wait or an acquire that has started, and the ways to end it early.

use std::sync::Arc;

use replica::WaitId;

use super::Backend;

/// Where a wait or an acquire is registered.
pub(super) enum Registration {
    /// At the replica.
    Begun(WaitId),
    /// Deferred until the legacy keys are free.
    Deferred(Arc<dyn Deferred>),
    /// Not registered, because the call completes without waiting.
    Answered,
}

/// A wait or an acquire that has not reached the replica yet.
pub(super) trait Deferred: Send + Sync {
    /// Ends it early.
    fn end(&self, how: EndReason);
}

/// How a wait or an acquire ends early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EndReason {
    /// A wait was cancelled.
    Cancelled,
    /// An acquire was cancelled. It gets a response and loses its queue position.
    GivenUp,
    /// The connection of an acquire closed. Its queue position is kept for a while.
    Disconnected,
}

impl Registration {
    /// Ends the wait or acquire early.
    pub(super) fn end(&self, backend: &dyn Backend, how: EndReason) {
        match self {
            Registration::Begun(id) => end(backend, *id, how),
            Registration::Deferred(deferred) => deferred.end(how),
            Registration::Answered => {}
        }
    }
}

/// Ends a call at the replica.
pub(super) fn end(backend: &dyn Backend, id: WaitId, how: EndReason) {
    match how {
        EndReason::Cancelled => drop(backend.cancel(id)),
        EndReason::GivenUp => backend.give_up(id),
        EndReason::Disconnected => backend.leave(id),
    }
}
