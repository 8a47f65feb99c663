//! Reads of leases and their history. They are linearizable unless the call asks for a stale read.

use std::sync::Arc;

use api::wire::Stale;
use lease::{DEADLINE_DEFAULT, HISTORY_MAX, RETRY_AFTER_MIN, Table, Ttl};
use replica::{Read, Reading, Unavailable};

use super::keys::{keys_of, shows_keys};
use crate::identity::Caller;
use crate::service::replies::page;
use crate::service::search::{self, Found};
use crate::service::{CallResult, Responder, Service, parse, rights};

/// The `stale` argument of a linearizable read.
pub(in crate::service) const LINEARIZABLE: bool = false;

impl Service {
    pub(in crate::service) fn get(&self, caller: &Caller, get: &api::wire::Get, responder: impl Responder) {
        match parse::key(&get.namespace, &get.name).map(|key| (shows_keys(caller, &key), key)) {
            Ok((with_keys, key)) => self.read(get.stale, responder, move |table, at| {
                let view = table.get(&key).map(Box::new);
                let release_cooldown_max = table.settings().release_cooldown_max(&key.namespace);
                let grant = view.as_ref().and_then(|view| view.grant.as_ref()).filter(|_| with_keys);
                let keys = grant.and_then(|grant| keys_of(table, &key.namespace, grant.token));
                let pool_size = table.pool_size(&key).or_else(|| table.pool_size(&key.pool()?.0));
                let pause_left = table.pause_left();
                CallResult::Lease { key, view, keys, release_cooldown_max, pool_size, pause_left, at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    pub(in crate::service) fn list(
        &self,
        caller: &Caller,
        list: &api::wire::List,
        responder: impl Responder,
    ) {
        let request = || {
            let filter =
                parse::filter(list.namespace.as_deref(), list.prefix.as_deref(), list.holder.as_deref())?;
            let after = list.after.as_deref().map(page::parse).transpose()?;
            Ok((rights::visible(caller, filter), after, page::limit(list.limit)?))
        };
        match request() {
            Ok((filter, after, limit)) => self.search(
                list.stale,
                responder,
                // One extra lease shows whether there is a next page.
                move |table| search::list(table, filter, after, limit + 1),
                move |views, at| CallResult::Page { views, limit, at },
            ),
            Err(problem) => responder.reject(problem),
        }
    }

    pub(in crate::service) fn count(
        &self,
        caller: &Caller,
        count: &api::wire::Count,
        responder: impl Responder,
    ) {
        match parse::filter(count.namespace.as_deref(), count.prefix.as_deref(), count.holder.as_deref())
            .map(|filter| rights::visible(caller, filter))
        {
            Ok(filter) => self.search(
                count.stale,
                responder,
                move |table| search::count(table, filter),
                |held, at| CallResult::Counted { held, at },
            ),
            Err(problem) => responder.reject(problem),
        }
    }

    pub(in crate::service) fn history(
        &self,
        caller: &Caller,
        history: &api::wire::History,
        responder: impl Responder,
    ) {
        let request = || {
            let namespace = parse::namespace(&history.namespace)?;
            let name = history.name.as_deref().map(parse::name).transpose()?;
            Ok((namespace, name, page::newest(history.limit)?))
        };
        let principal = Arc::clone(&caller.principal);
        match request() {
            Ok((namespace, name, limit)) => self.read(LINEARIZABLE, responder, move |table, at| {
                // The caller's own ends can be anywhere in the namespace's history.
                let is_filtered = name.is_none() && principal.roots().is_some();
                let read = if is_filtered { HISTORY_MAX } else { limit };
                let mut ends = table.history(&namespace, name.as_ref(), read);
                ends.retain(|(key, _)| principal.sees(key.name.as_str()));
                ends.truncate(limit);
                CallResult::Ends { holds: table.hold_times(&namespace, &ends), ends, at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    /// This member's id and the age of its local state, for the reply to a stale read.
    pub(in crate::service) fn stale(&self) -> Stale {
        let age = self.backend.age();
        Stale { member: age.member, heard_ago_ms: age.heard_ago.map(Ttl::as_millis) }
    }

    /// Responds with the result of `look`, which runs under the table's lock and must be quick.
    pub(in crate::service) fn read(
        &self,
        stale: bool,
        responder: impl Responder,
        look: impl FnOnce(&Table, Reading) -> CallResult + Send + 'static,
    ) {
        self.with_table(stale, responder, |table, at, responder| responder.respond(look(table, at)));
    }

    /// Like [`Service::read`], for a search that may continue on the scan thread.
    pub(super) fn search<T: 'static>(
        &self,
        stale: bool,
        responder: impl Responder,
        look: impl FnOnce(&Table) -> Found<T> + Send + 'static,
        result: impl FnOnce(T, Reading) -> CallResult + Send + 'static,
    ) {
        let scans = self.scans.queue();
        self.with_table(stale, responder, move |table, at, responder| match look(table) {
            Found::Now(found) => responder.respond(result(found, at)),
            Found::Later(scan) => scans.submit(move |is_admitted| {
                if is_admitted {
                    responder.respond(result(scan(), at));
                } else {
                    let why = Unavailable::Overloaded { retry_after: RETRY_AFTER_MIN };
                    responder.inner.respond(CallResult::Unavailable(why));
                }
            }),
        });
    }

    fn with_table<R: Responder>(
        &self,
        stale: bool,
        responder: R,
        look: impl FnOnce(&Table, Reading, ReadResponder<R>) + Send + 'static,
    ) {
        // Take the age before reading, so that the state is never older than reported.
        let from = stale.then(|| self.stale());
        self.backend.read(Read {
            stale,
            deadline: DEADLINE_DEFAULT,
            reply: Box::new(move |table| match table {
                Ok((table, at)) => look(table, at, ReadResponder { from, inner: responder }),
                Err(why) => responder.respond(CallResult::Unavailable(why)),
            }),
        });
    }
}

/// Marks the result of a stale read with its age, then passes it on.
struct ReadResponder<R> {
    /// `None` for a linearizable read.
    from: Option<Stale>,
    inner: R,
}

impl<R: Responder> Responder for ReadResponder<R> {
    fn respond(self, result: CallResult) {
        self.inner.respond(match self.from {
            Some(from) => CallResult::Stale(from, Box::new(result)),
            None => result,
        });
    }
}
