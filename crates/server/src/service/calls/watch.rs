//! Starts watches and pulls their events.

use std::sync::Arc;

use api::wire::Problem;
use lease::{Event, Revision};
use replica::shares::Slot;

use crate::identity::{self, Caller};
use crate::service::replies::{convert, responses};
use crate::service::{CallResult, Responder, Service, prepare, rights, stopping};
use replica::WaitId;

/// A handle to a watch. Dropping it ends the watch.
pub(crate) struct WatchHandle {
    service: Arc<Service>,
    caller: Arc<Caller>,
    id: WaitId,
    _slot: Option<Slot>,
}

impl Service {
    /// Starts a watch and reports to `responder` whether it started. After that, `wake` is called
    /// when there are events to pull.
    ///
    /// # Errors
    /// The call was rejected. `responder` gets nothing.
    pub(crate) fn watch(
        self: &Arc<Self>,
        caller: &Arc<Caller>,
        watch: &api::wire::Watch,
        wake: replica::Wake,
        responder: impl Responder,
    ) -> Result<WatchHandle, Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        let slot = self.permit(caller, identity::Operation::Watch, rights::scope_of_watch(watch))?.share;
        let watched = prepare::watched(watch)?;
        let reply = Box::new(move |begun| responder.respond(CallResult::Watching(begun)));
        let id = self.backend.watch(watched, watch.after.map(Revision), wake, reply);
        Ok(WatchHandle { service: Arc::clone(self), caller: Arc::clone(caller), id, _slot: slot })
    }
}

impl WatchHandle {
    /// Returns up to `limit` events, and whether more are ready.
    ///
    /// # Errors
    /// The watch has ended.
    pub(crate) fn pull(&self, limit: usize) -> Result<(Vec<api::wire::Event>, bool), Problem> {
        self.service.reauthenticate(&self.caller)?;
        let pulled = self.service.backend.pull(self.id, limit);
        let pulled = pulled.map_err(|why| responses::unwatchable(why, rand::random()))?;
        let is_wanted =
            |event: &&Event| event.what.key().is_none_or(|key| self.caller.principal.sees(key.name.as_str()));
        let events = pulled.events.iter().filter(is_wanted).filter_map(convert::event_of).collect();
        Ok((events, pulled.more))
    }
}

impl Drop for WatchHandle {
    fn drop(&mut self) {
        self.service.backend.unwatch(self.id);
    }
}
