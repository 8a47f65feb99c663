//! The open acquires of client connections, so that a closed connection or a stopping member can end
//! them as the server does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use api::wire::Code;
use replica::{Absence, Handle, WaitId};
use tenure_client::machine::LinkId;
use tenure_client::machine::steps::Input;

use super::executor::{Incarnation, with_rng};
use super::responder::{Responder, taken};
use crate::front_end;

/// The front ends of all members. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct Sessions(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    acquires: BTreeMap<(Incarnation, WaitId), OpenAcquire>,
    /// The members that reject requests, because they are stopping.
    stopping: BTreeSet<Incarnation>,
}

/// An acquire that has not reached its timeout. It may have been answered.
pub(crate) struct OpenAcquire {
    pub(crate) handle: Handle,
    /// The client and its connection.
    pub(crate) connection: (usize, LinkId),
    /// The replica owns the responder, so that the checker notices if the replica drops it.
    pub(crate) responder: Weak<Mutex<Option<Responder>>>,
}

impl OpenAcquire {
    fn take_responder(&self) -> Option<Responder> {
        taken(&*self.responder.upgrade()?)
    }
}

impl Sessions {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn insert(&self, at: (Incarnation, WaitId), acquire: OpenAcquire) {
        self.state().acquires.insert(at, acquire);
    }

    pub(crate) fn remove(&self, at: (Incarnation, WaitId)) {
        let gone = self.state().acquires.remove(&at);
        drop(gone);
    }

    pub(crate) fn is_stopping(&self, incarnation: Incarnation) -> bool {
        self.state().stopping.contains(&incarnation)
    }

    /// Closes the connections on which `client` has an acquire, as a proxy does.
    pub(crate) fn close(&self, client: usize) {
        for (wait, acquire) in self.extract(|_, acquire| acquire.connection.0 == client) {
            let Some(responder) = acquire.take_responder() else { continue };
            responder.deliver(Input::Lost { link: acquire.connection.1, cause: String::new() });
            front_end::leave(&acquire.handle, wait, Absence::Skipped);
        }
    }

    /// Sends the waiters of a stopping member away.
    pub(crate) fn stop(&self, incarnation: Incarnation) {
        self.state().stopping.insert(incarnation);
        for (wait, acquire) in self.extract(|of, _| of == incarnation) {
            let Some(responder) = acquire.take_responder() else { continue };
            front_end::leave(&acquire.handle, wait, Absence::Awaited);
            let retry_after_ms = with_rng(|it| it.between(1, 2_000));
            responder.send_reply(front_end::error_reply(Code::Stopping, Some(retry_after_ms)));
        }
    }

    /// Breaks reference cycles at the end of a run.
    pub(crate) fn end(&self) {
        drop(self.extract(|_, _| true));
    }

    fn extract(&self, matches: impl Fn(Incarnation, &OpenAcquire) -> bool) -> Vec<(WaitId, OpenAcquire)> {
        let mut state = self.state();
        let extracted = state.acquires.extract_if(.., |(of, _), acquire| matches(*of, acquire));
        extracted.map(|((_, wait), acquire)| (wait, acquire)).collect()
    }
}
