//! Starts watches and pulls their events.

use std::sync::Arc;

use api::wire::Problem;
use lease::{Event, Key, Revision};
use replica::WatchTarget;
use replica::shares::Slot;

use crate::identity::{self, Caller};
use crate::service::replies::{convert, responses};
use crate::service::{CallResult, Responder, Service, prepare, rights, stopping};
use crate::spelling::{composed, decomposed, invariant_prefix, is_same};
use replica::WaitId;

/// A handle to a watch. Dropping it ends the watch.
pub(crate) struct WatchHandle {
    service: Arc<Service>,
    caller: Arc<Caller>,
    id: WaitId,
    /// Filters the events if the replica watches a wider prefix than the caller requested.
    only: Option<WatchTarget>,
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
        let (watched, only) = self.widened(prepare::watched(watch)?);
        let reply = Box::new(move |begun| responder.respond(CallResult::Watching(begun)));
        let id = self.backend.watch(watched, watch.after.map(Revision), wake, reply);
        Ok(WatchHandle { service: Arc::clone(self), caller: Arc::clone(caller), id, only, _slot: slot })
    }

    /// Widens a watch to the common prefix of all stored spellings, so that it covers legacy keys.
    /// If it was widened, also returns the original as a filter.
    fn widened(&self, watched: WatchTarget) -> (WatchTarget, Option<WatchTarget>) {
        let (namespace, start) = match &watched {
            WatchTarget::Lease(key) => (&key.namespace, key.name.as_str()),
            WatchTarget::Prefix(namespace, prefix) => (namespace, prefix.as_str()),
        };
        if self.legacy.keys.is_plain(start) {
            return (watched, None);
        }
        let mut is_stored = false;
        self.backend.peek(&mut |table, _| {
            is_stored = match &watched {
                WatchTarget::Lease(key) => !self.legacy.keys.other_keys(table, key).is_empty(),
                WatchTarget::Prefix(..) => {
                    self.legacy.keys.with_prefix(table, Some(namespace), start, 0).is_none()
                }
            };
        });
        let common = if is_stored {
            invariant_prefix(start)
        } else if self.legacy.keys.is_loaded() {
            start
        } else {
            // The table may still be behind.
            common_prefix(start, &decomposed(start))
        };
        if common == start {
            return (watched, None);
        }
        (WatchTarget::Prefix(namespace.clone(), common.to_owned()), Some(watched))
    }
}

/// The common prefix of two texts.
fn common_prefix<'a>(text: &'a str, other: &str) -> &'a str {
    let differs = text.char_indices().zip(other.chars()).find(|((_, one), other)| one != other);
    let end = differs.map_or(text.len().min(other.len()), |((at, _), _)| at);
    &text[..end]
}

fn is_of(watched: &WatchTarget, key: &Key) -> bool {
    match watched {
        WatchTarget::Lease(lease) => is_same(lease.name.as_str(), key.name.as_str()),
        WatchTarget::Prefix(_, prefix) => composed(key.name.as_str()).starts_with(prefix),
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
        let is_wanted = |event: &&Event| {
            event.what.key().is_none_or(|key| {
                self.caller.principal.sees(key.name.as_str())
                    && self.only.as_ref().is_none_or(|only| is_of(only, key))
            })
        };
        let events = pulled.events.iter().filter(is_wanted).filter_map(convert::event_of).collect();
        Ok((events, pulled.more))
    }
}

impl Drop for WatchHandle {
    fn drop(&mut self) {
        self.service.backend.unwatch(self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_prefix_covers_both_spellings() {
        assert_eq!(common_prefix("b\u{fc}ro/1", "bu\u{308}ro/1"), "b");
        assert_eq!(common_prefix("\u{fc}", "u\u{308}"), "");
        assert_eq!(common_prefix("ab", "abc"), "ab");
    }
}
