//! Reads of leases and their history. They are linearizable unless the call asks for a stale read.

use std::sync::Arc;

use api::Stale;
use lease::{DEADLINE_DEFAULT, Ttl};
use replica::Read;

use super::{CallResult, Responder, Service, legacy_keys, page, parse};

/// The `stale` argument of a linearizable read.
pub(super) const LINEARIZABLE: bool = false;

impl Service {
    pub(super) fn get(&self, get: &api::Get, responder: impl Responder) {
        let stored = Arc::clone(&self.legacy_keys);
        match parse::key(&get.namespace, &get.name) {
            Ok(key) => self.read(get.stale, responder, move |table, at| {
                let view = stored.get(table, &key).map(Box::new);
                CallResult::Lease { key, view, at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    pub(super) fn list(&self, list: &api::List, responder: impl Responder) {
        let request = || {
            let filter =
                parse::filter(list.namespace.as_deref(), list.prefix.as_deref(), list.holder.as_deref())?;
            let after = list.after.as_deref().map(page::parse).transpose()?;
            Ok((filter, after, page::limit(list.limit)?))
        };
        let stored = Arc::clone(&self.legacy_keys);
        match request() {
            Ok((filter, after, limit)) => self.read(list.stale, responder, move |table, at| {
                // One extra lease shows whether there is a next page.
                CallResult::Page { views: stored.list(table, &filter, after.as_ref(), limit + 1), limit, at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    pub(super) fn count(&self, count: &api::Count, responder: impl Responder) {
        let stored = Arc::clone(&self.legacy_keys);
        match parse::filter(count.namespace.as_deref(), count.prefix.as_deref(), count.holder.as_deref()) {
            Ok(filter) => self.read(count.stale, responder, move |table, at| CallResult::Counted {
                held: stored.count(table, &filter),
                at,
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    pub(super) fn history(&self, history: &api::History, responder: impl Responder) {
        let request = || {
            let namespace = parse::namespace(&history.namespace)?;
            let name = history.name.as_deref().map(parse::name).transpose()?;
            Ok((namespace, name, page::newest(history.limit)?))
        };
        match request() {
            Ok((namespace, name, limit)) => self.read(LINEARIZABLE, responder, move |table, at| {
                CallResult::Ends { ends: legacy_keys::history(table, &namespace, name.as_ref(), limit), at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    /// This member's id and the age of its local state, for the reply to a stale read.
    pub(super) fn stale(&self) -> Stale {
        let age = self.backend.age();
        Stale { member: age.member, heard_ago_ms: age.heard_ago.map(Ttl::as_millis) }
    }

    pub(super) fn read(
        &self,
        stale: bool,
        responder: impl Responder,
        look: impl FnOnce(&lease::Table, replica::Reading) -> CallResult + Send + 'static,
    ) {
        // Take the age before reading, so that the state is never older than reported.
        let from = stale.then(|| self.stale());
        let known = Arc::clone(&self.legacy_keys);
        let look = move |table: &lease::Table, at| match from {
            Some(from) => CallResult::Stale(from, Box::new(look(table, at))),
            None => look(table, at),
        };
        self.backend.read(Read {
            stale,
            deadline: DEADLINE_DEFAULT,
            reply: Box::new(move |table| match table {
                Ok((table, at)) => {
                    if !stale {
                        known.load(table);
                    }
                    responder.respond(look(table, at));
                }
                Err(why) => responder.respond(CallResult::Unavailable(why)),
            }),
        });
    }
}
