//! All reads of leases: gets, lists, searches, the history, watches, and the check of a fencing
//! token. They are linearizable unless the call asks for a stale read.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::calls::Reply;
use api::wire::{
    Check, Folder, NamespaceUsage, NamespacesInUse, Problem, Search, SearchPage, SearchRow, Stale,
};
use auth::identity::{Caller, Operation, Scope, authorize};
use lease::batches::Command;
use lease::{
    DEADLINE_DEFAULT, Event, GrantOwner, GrantView, HISTORY_MAX, Key, RETRY_AFTER_MIN, Record, Records,
    Refusal, Revision, Table, Token, Ttl, slot_number,
};
use replica::shares::Slot;
use replica::{Read, Reading, Unavailable, WaitId};

use super::keys::{keys_of, shows_keys};
use crate::service::replies::convert::{self, lease_of};
use crate::service::replies::{page, responses};
use crate::service::search::matcher::Matcher;
use crate::service::search::{self, Found};
use crate::service::{
    CallResult, CheckFailure, LeaseAction, LeaseRequest, Responder, Service, parse, prepare, rights, stopping,
};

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

// Checks a fencing token against the current grant of a lease.
//
// Tokens are sequential across the cluster, so a caller could enumerate them. A token of a lease
// that the caller may not see is therefore treated like a token that was never issued.

impl Service {
    pub(in crate::service) fn check(&self, caller: &Arc<Caller>, check: Check, responder: impl Responder) {
        let key = match parse::key(&check.namespace, &check.name) {
            Ok(key) => key,
            Err(problem) => return responder.reject(problem),
        };
        let caller = Arc::clone(caller);
        self.read(LINEARIZABLE, responder, move |table, at| {
            let token = Token::from_u64(check.token);
            let found = checked(table, &key, token, |other| may_see(&caller, other)).map(Box::new);
            let request =
                LeaseRequest::of(check.namespace, check.name, LeaseAction::Check(token)).seen_by(&caller);
            CallResult::Checked { request, found, at }
        });
    }
}

fn may_see(caller: &Caller, grant: GrantOwner<'_>) -> bool {
    let scope = Scope::Lease { namespace: grant.namespace.as_str(), name: grant.name, holder: None };
    authorize(&caller.principal, Operation::Check, scope).is_ok()
}

/// The current grant of `key` if it has this token, or the reason why it does not.
fn checked(
    table: &Table,
    key: &Key,
    token: Token,
    may_see: impl Fn(GrantOwner<'_>) -> bool,
) -> Result<GrantView, CheckFailure> {
    let is_hidden = match table.grant_owner(token) {
        Some(grant) if !grant.is_of(key) && may_see(grant) => {
            return Err(CheckFailure::OtherLease(token));
        }
        Some(grant) => !grant.is_of(key),
        None => false,
    };
    let grant = table.get(key).and_then(|lease| lease.grant);
    Err(CheckFailure::Refused(match grant {
        Some(grant) if grant.token == token => return Ok(grant),
        Some(grant) if grant.token > token => Refusal::StaleToken { current: grant.token },
        _ if is_hidden => Refusal::Lost { end: None },
        _ => {
            let why = table.predict_refusal(table.now(), &Command::Release { token });
            why.unwrap_or(Refusal::Lost { end: None })
        }
    }))
}

impl Service {
    /// The namespaces in the local state that the caller may count.
    pub(crate) fn usage(&self, caller: &Caller) -> Result<NamespacesInUse, Problem> {
        let only = caller.principal.namespace.as_deref();
        let _permit = self.permit(caller, Operation::Count, Scope::Namespace(only))?;
        let mut namespaces = Vec::new();
        self.backend.peek(&mut |table, _| {
            for (namespace, held) in table.held_by_namespace() {
                if only.is_none_or(|only| only == namespace.as_str()) {
                    namespaces.push(NamespaceUsage { namespace: namespace.to_string(), held });
                }
            }
        });
        Ok(NamespacesInUse { namespaces })
    }
}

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
        let slot = self.permit(caller, Operation::Watch, rights::scope_of_watch(watch))?.share;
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

// The search for leases by parts of their names and holders, as a list or as one level of a tree.
//
// A search reads each record once, on the scan thread and in a view of the table. It keeps only
// the rows of one page, so its memory does not depend on the number of matches.

/// The most rows on a page whose leases could have the longest values and pins.
const ROWS_MAX: usize = lease::PAGE_BYTES_MAX / (lease::LEASE_JSON_BYTES_MAX + 1_000);

/// A validated search.
struct Query {
    matcher: Matcher,
    is_tree: bool,
    after: Option<Key>,
    limit: usize,
}

enum Row<'a> {
    Lease(Record<'a>),
    Folder { leases: u64, held: u64, has_only_slots: bool, holds_first_slot: bool },
}

impl Service {
    pub(in crate::service) fn find(&self, caller: &Caller, search: &Search, responder: impl Responder) {
        match Query::new(caller, search) {
            Ok(query) => self.search(
                search.stale,
                responder,
                move |table| {
                    let (records, jobs) = (table.records(), table.jobs().clone());
                    let at = Reading { revision: table.revision(), now: table.now() };
                    Found::Later(Box::new(move || query.run(&records, &jobs, at)))
                },
                |page, _| CallResult::Reply(Reply::Rows(page)),
            ),
            Err(problem) => responder.reject(problem),
        }
    }
}

impl Query {
    fn new(caller: &Caller, search: &Search) -> Result<Query, Problem> {
        Ok(Query {
            matcher: Matcher::new(caller, search)?,
            is_tree: search.tree,
            after: search.after.as_deref().map(page::parse).transpose()?,
            limit: page::limit(search.limit)?.min(ROWS_MAX),
        })
    }

    fn run(mut self, records: &Records, jobs: &lease::Jobs, at: Reading) -> SearchPage {
        let after = self.after.as_ref().map(|key| (key.namespace.as_str(), key.name.as_str()));
        // One extra row shows whether there is a next page.
        let mut rows: BTreeMap<(&str, &str), Row<'_>> = BTreeMap::new();
        let mut matches = 0;
        for record in records.all() {
            if !self.matcher.matches(record, jobs, at.now) {
                continue;
            }
            matches += 1;
            let texts = record.texts();
            let folder = if self.is_tree { split_folder(texts.name, self.matcher.prefix()) } else { None };
            let key = (texts.namespace.as_str(), folder.map_or(texts.name, |(folder, _)| folder));
            // A row that falls off the page never returns, so the counts of folders are complete.
            let is_beyond =
                rows.len() > self.limit && rows.last_key_value().is_some_and(|(last, _)| key > *last);
            if is_beyond || Some(key) <= after {
                continue;
            }
            match folder {
                Some((_, rest)) => rows.entry(key).or_insert(Row::EMPTY_FOLDER).add(record, rest),
                None => drop(rows.insert(key, Row::Lease(record))),
            }
            if rows.len() > self.limit + 1 {
                rows.pop_last();
            }
        }
        let next = rows.keys().nth(self.limit - 1).filter(|_| rows.len() > self.limit);
        let next = next.map(|(namespace, name)| page::cursor_of(namespace, name));
        let rows = rows.into_iter().take(self.limit).map(|(key, row)| row.convert(key, at)).collect();
        SearchPage { rows, matches, next, revision: at.revision.0, stale: None }
    }
}

/// Splits `name` behind the first `/` that follows `prefix`.
fn split_folder<'a>(name: &'a str, prefix: &str) -> Option<(&'a str, &'a str)> {
    let slash = name.strip_prefix(prefix)?.bytes().position(|byte| byte == b'/')?;
    Some(name.split_at(prefix.len() + slash + 1))
}

impl Row<'_> {
    const EMPTY_FOLDER: Self =
        Row::Folder { leases: 0, held: 0, has_only_slots: true, holds_first_slot: false };

    /// Counts a lease of this folder. `rest` is its name without the folder's.
    fn add(&mut self, record: Record<'_>, rest: &str) {
        if let Row::Folder { leases, held, has_only_slots, holds_first_slot } = self {
            *leases += 1;
            *held += u64::from(record.is_held());
            *has_only_slots = *has_only_slots && slot_number(rest).is_some();
            *holds_first_slot |= rest == "0" && record.is_held();
        }
    }

    fn convert(self, (namespace, name): (&str, &str), at: Reading) -> SearchRow {
        let (lease, folder) = match self {
            Row::Lease(record) => (Some(lease_of(record.view(), at)), None),
            Row::Folder { leases, held, has_only_slots, holds_first_slot } => {
                (None, Some(Folder { leases, held, pool: has_only_slots && holds_first_slot }))
            }
        };
        SearchRow { namespace: namespace.to_owned(), name: name.to_owned(), lease, folder }
    }
}
