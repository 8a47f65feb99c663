//! The service that all protocols call. It turns a call into a proposal or a read, and the
//! replica's response into a reply.
//!
//! The path of a claim:
//!
//! ```text
//! protocol ── Call ──▶ Service::submit ─▶ rights ─▶ prepare ── Proposal ──▶ replica
//!    ▲                                                                         │
//!    └─ Reply ◀─ responses ◀─ Responder ◀─ AuditedResponder ◀───── result ─────┘
//! ```
//!
//! A session has thousands of calls in flight on one task, so calls are not futures. Each call
//! names a [`Responder`], which receives the result as a [`Done`]. The protocol converts that to a
//! reply on its own task, which keeps formatting off the replica's thread.
//!
//! Every call is authorized here, by [`crate::identity`], before anything is read or proposed.

mod backend;
mod backup;
mod bulk;
mod by_name;
mod check;
mod done;
mod echo;
#[cfg(test)]
pub(crate) mod fake;
mod greeting;
mod introspect;
mod later;
mod members;
mod namespaces;
mod overdue;
mod page;
mod parse;
mod prepare;
mod respell;
mod responder;
mod rights;
mod settings;
mod shown;
mod stored;
#[cfg(test)]
mod tests;
mod time;
mod tokens;
mod watching;
mod word;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use std::time::Duration;

use api::{Call, Code, Problem, Stale, Welcome};
use lease::{DEADLINE_DEFAULT, DEADLINE_MAX, Key, Revision, Ttl};
use replica::{Answer, Read};

pub(crate) use backend::{Backend, Ticket};
pub(crate) use by_name::ByName;
pub(crate) use done::{Asked, Done, Unfit, Verb};
pub(crate) use echo::{Echo, clean};
use later::{End, Place};
pub(crate) use parse::bounds;
use prepare::Draft;
use responder::AuditedResponder;
pub(crate) use responder::Responder;
pub(crate) use rights::{not_looked_for, unauthenticated};
use stored::Stored;
pub(crate) use time::retry_after_ms;
pub(crate) use tokens::Wanted;
pub(crate) use watching::Watching;

use crate::admission::Gate;
use crate::identity::{self, AccessControl, Caller, Leave, Scope};
use crate::metrics::LeadershipTracker;

/// How long after a call's deadline the protocol reports a timeout itself. This lets the replica's
/// more precise response arrive first.
pub(crate) const GUARD_SLACK: Duration = Duration::from_millis(250);

/// How long to wait for the result of a timed-out acquire. The leader must process the
/// cancellation, and a grant may be in flight.
pub(crate) const TURN_SLACK: Duration = Duration::from_millis(1_000);

/// The service of one member.
pub(crate) struct Service {
    backend: Arc<dyn Backend>,
    welcome: Welcome,
    stopping: AtomicBool,
    first_token: AtomicBool,
    /// Keys stored in a legacy spelling. Loaded once this member has caught up with the leader.
    stored: Arc<Stored>,
    cluster: u128,
    /// Whether this member joins, or has joined, an existing cluster.
    joins: bool,
    /// Client certificates of these other clusters are accepted too.
    former: BTreeSet<u128>,
    peer_ca: Option<PathBuf>,
    backups: Arc<Gate>,
    workers: LeadershipTracker,
    pub(crate) access_control: Arc<AccessControl>,
}

/// A handle to a pending wait or acquire.
pub(crate) struct Waiting {
    service: Arc<Service>,
    place: Place,
    key: Key,
    what: WaitsFor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WaitsFor {
    /// The lease is free, at revision `after` or later if that is set.
    Freedom { after: Option<Revision> },
    /// The lease is granted to the caller.
    Turn,
}

/// The `stale` argument of a linearizable read.
const NEWEST: bool = false;

impl Service {
    /// Creates the service on top of a member's replica.
    pub(crate) fn new(backend: Arc<dyn Backend>, cluster: u128, member: u64) -> Service {
        let server = concat!("tenure ", env!("CARGO_PKG_VERSION")).to_owned();
        let (cluster_id, predecessors) = (format!("{cluster:032x}"), Vec::new());
        let welcome = Welcome { version: api::VERSION, server, cluster: cluster_id, predecessors, member };
        let backups = Gate::new(backup::BACKUPS_MAX);
        let (stopping, access_control) = (AtomicBool::new(false), Arc::new(AccessControl::open(cluster)));
        let first_token = AtomicBool::new(false);
        let workers = LeadershipTracker::new();
        Service {
            backend,
            welcome,
            stopping,
            first_token,
            stored: Arc::default(),
            cluster,
            joins: false,
            former: BTreeSet::new(),
            peer_ca: None,
            backups,
            workers,
            access_control,
        }
    }

    /// Sets the file of the CAs that members use to authenticate each other.
    pub(crate) fn with_peer_ca(self, peer_ca: Option<PathBuf>) -> Service {
        Service { peer_ca, ..self }
    }

    /// Rejects all further calls with `stopping`.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Starts a call and sends its result to `responder`. Hellos, waits, acquires, watches and cancels
    /// have their own entry points.
    pub(crate) fn submit(&self, caller: &Arc<Caller>, call: Call, responder: impl Responder) {
        if self.is_stopping() {
            return responder.reject(stopping());
        }
        let call = rights::narrowed(caller, call);
        let permitted = match rights::asked(&call) {
            Some((verb, scope)) => self.permit(caller, verb, scope),
            None => self.still(caller).map(|()| Leave::default()),
        };
        let responder = match permitted {
            Ok(leave) => AuditedResponder::new(tokens::about(leave, &call), responder),
            Err(problem) => return responder.reject(problem),
        };
        match call {
            Call::Claim(claim) => self.propose(caller, prepare::claim(claim), responder),
            Call::Extend(extend) => self.propose(caller, prepare::extend(extend), responder),
            Call::Release(release) => self.propose(caller, prepare::release(release), responder),
            Call::Bulk(steps) => bulk::begin(self, caller, steps, responder),
            Call::Get(get) => self.get(&get, responder),
            Call::List(list) => self.list(&list, responder),
            Call::Count(count) => self.count(&count, responder),
            Call::Transfer(transfer) => self.propose(caller, prepare::transfer(transfer), responder),
            Call::Revoke(revoke) => self.propose(caller, prepare::revoke(revoke), responder),
            Call::Pin(pin) => self.propose(caller, prepare::pin(pin), responder),
            Call::Unpin(unpin) => self.propose(caller, prepare::unpin(unpin), responder),
            Call::History(history) => self.history(&history, responder),
            Call::Check(check) => self.check(caller, check, responder),
            Call::Members(members) => self.members(members, responder),
            Call::Tokens(tokens) => self.tokens(tokens, responder),
            Call::Namespaces(namespaces) => self.namespaces(namespaces, responder),
            Call::Hello(_) | Call::Wait(_) | Call::Acquire(_) | Call::Watch(_) | Call::Cancel(_) => {
                responder.reject(Problem::new(
                    Code::NotFound,
                    "hello, wait, acquire, watch and cancel cannot be submitted as ordinary calls",
                ));
            }
        }
    }

    fn propose(&self, caller: &Caller, prepared: Result<(Asked, Draft), Problem>, responder: impl Responder) {
        match prepared {
            Ok((asked, draft)) => self.ask_one(draft.into_proposal(caller, caller.only(), asked, responder)),
            Err(problem) => responder.reject(problem),
        }
    }

    fn get(&self, get: &api::Get, responder: impl Responder) {
        let stored = Arc::clone(&self.stored);
        match parse::key(&get.namespace, &get.name) {
            Ok(key) => self.read(get.stale, responder, move |table, at| {
                let view = stored.get(table, &key).map(Box::new);
                Done::Lease { key, view, at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    fn list(&self, list: &api::List, responder: impl Responder) {
        let asked = || {
            let filter =
                parse::filter(list.namespace.as_deref(), list.prefix.as_deref(), list.holder.as_deref())?;
            let after = list.after.as_deref().map(page::parse).transpose()?;
            Ok((filter, after, page::limit(list.limit)?))
        };
        let stored = Arc::clone(&self.stored);
        match asked() {
            Ok((filter, after, limit)) => self.read(list.stale, responder, move |table, at| {
                // One extra lease shows whether there is a next page.
                Done::Page { views: stored.list(table, &filter, after.as_ref(), limit + 1), limit, at }
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    fn count(&self, count: &api::Count, responder: impl Responder) {
        let stored = Arc::clone(&self.stored);
        match parse::filter(count.namespace.as_deref(), count.prefix.as_deref(), count.holder.as_deref()) {
            Ok(filter) => self.read(count.stale, responder, move |table, at| Done::Counted {
                held: stored.count(table, &filter),
                at,
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    fn history(&self, history: &api::History, responder: impl Responder) {
        let asked = || {
            let namespace = parse::namespace(&history.namespace)?;
            let name = history.name.as_deref().map(parse::name).transpose()?;
            Ok((namespace, name, page::newest(history.limit)?))
        };
        match asked() {
            Ok((namespace, name, limit)) => self.read(NEWEST, responder, move |table, at| Done::Ends {
                ends: stored::history(table, &namespace, name.as_ref(), limit),
                at,
            }),
            Err(problem) => responder.reject(problem),
        }
    }

    /// The member and age of the local state, for the reply to a stale read.
    fn stale(&self) -> Stale {
        let age = self.backend.age();
        Stale { member: age.member, heard_ago_ms: age.heard_ago.map(Ttl::as_millis) }
    }

    fn read(
        &self,
        stale: bool,
        responder: impl Responder,
        look: impl FnOnce(&lease::Table, replica::Reading) -> Done + Send + 'static,
    ) {
        // Take the age before reading, so that the state is never older than reported.
        let from = stale.then(|| self.stale());
        let known = Arc::clone(&self.stored);
        let look = move |table: &lease::Table, at| match from {
            Some(from) => Done::Stale(from, Box::new(look(table, at))),
            None => look(table, at),
        };
        self.backend.read(Read {
            stale,
            deadline: DEADLINE_DEFAULT,
            reply: Box::new(move |table| match table {
                Ok((table, at)) => {
                    if !stale {
                        known.learn(table);
                    }
                    responder.respond(look(table, at));
                }
                Err(why) => responder.respond(Done::Unavailable(why)),
            }),
        });
    }

    /// Starts a wait, and returns its handle and timeout. `responder` gets the result unless the wait is
    /// cancelled.
    ///
    /// # Errors
    /// The call was rejected. `responder` gets nothing.
    pub(crate) fn wait(
        self: &Arc<Self>,
        caller: &Caller,
        wait: &api::Wait,
        responder: impl Responder,
    ) -> Result<(Waiting, Option<Duration>), Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        let scope = Scope::Lease { namespace: &wait.namespace, name: &wait.name, holder: None };
        self.permit(caller, identity::Verb::Wait, scope)?;
        let key = parse::key(&wait.namespace, &wait.name)?;
        let timeout = parse::timeout(wait.timeout_ms)?;
        let reply = Box::new(move |waited| responder.respond(Done::Waited(waited)));
        let after = wait.after.map(Revision);
        let place = self.wait_for(key.clone(), after, reply);
        Ok((Waiting { service: Arc::clone(self), place, key, what: WaitsFor::Freedom { after } }, timeout))
    }

    /// Starts an acquire, and returns its handle and timeout. `responder` gets the result.
    ///
    /// # Errors
    /// The call was rejected. `responder` gets nothing.
    pub(crate) fn acquire(
        self: &Arc<Self>,
        caller: &Caller,
        acquire: api::Acquire,
        responder: impl Responder,
    ) -> Result<(Waiting, Option<Duration>), Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        let api::Acquire { namespace, name, holder, .. } = &acquire;
        let scope = Scope::Lease { namespace, name, holder: Some(holder) };
        let leave = self.permit(caller, identity::Verb::Claim, scope)?;
        let prepared = parse::timeout(acquire.timeout_ms)
            .and_then(|timeout| prepare::acquire(acquire).map(|prepared| (timeout, prepared)));
        let (timeout, (asked, claim)) = match prepared {
            Ok(prepared) => prepared,
            Err(problem) => {
                leave.finish(identity::Came::of(&problem), None);
                return Err(problem);
            }
        };
        let responder = AuditedResponder::for_acquire(leave, responder);
        let key = claim.key.clone();
        let (service, asks) = (Arc::downgrade(self), key.clone());
        let reply = move |answer| match (answer, service.upgrade()) {
            (Answer::NotItsTurn { at }, Some(service)) => service.tell_not_its_turn(asks, at, responder),
            (answer, _) => responder.respond(Done::Answered { asked, answer }),
        };
        let place = self.acquire_for(claim, Box::new(reply));
        Ok((Waiting { service: Arc::clone(self), place, key, what: WaitsFor::Turn }, timeout))
    }
}

impl Service {
    fn look(
        &self,
        key: &Key,
        worded: impl Fn(Option<lease::LeaseView>, replica::Reading) -> Problem,
    ) -> Problem {
        let mut problem = None;
        self.backend.look(&mut |table, at| problem = Some(worded(self.stored.get(table, key), at)));
        problem.unwrap_or_else(|| worded(None, replica::Reading::default()))
    }
}

impl Waiting {
    /// Cancels the call. An acquire loses its queue position, and its responder still gets a
    /// result.
    pub(crate) fn cancel(&self) {
        let how = if self.is_acquire() { End::GivenUp } else { End::Cancelled };
        self.place.end(&*self.service.backend, how);
    }

    /// Ends the call because its connection closed. An acquire keeps its queue position for a
    /// while, so that the client can resume.
    pub(crate) fn leave(&self) {
        let how = if self.is_acquire() { End::Left } else { End::Cancelled };
        self.place.end(&*self.service.backend, how);
    }

    /// Cancels the call at its timeout. For a wait, returns the error to send.
    ///
    /// Returns `None` for an acquire, because its responder gets the result. If no result arrives
    /// within [`TURN_SLACK`], the outcome is unknown.
    pub(crate) fn time_out(&self) -> Option<Problem> {
        self.cancel();
        let WaitsFor::Freedom { after } = self.what else { return None };
        let trouble = self.service.backend.status().trouble;
        Some(self.service.look(&self.key, |view, at| overdue::wait(&self.key, after, trouble, view, at)))
    }

    /// Whether this is an acquire rather than a wait.
    pub(crate) fn is_acquire(&self) -> bool {
        matches!(self.what, WaitsFor::Turn)
    }
}

/// How long a protocol waits for the result of `call` before it reports a timeout.
pub(crate) fn patience(call: &Call) -> Duration {
    let deadline_ms = match call {
        Call::Claim(claim) => claim.deadline_ms,
        Call::Extend(extend) => extend.deadline_ms,
        Call::Release(release) => release.deadline_ms,
        Call::Transfer(transfer) => transfer.deadline_ms,
        Call::Revoke(revoke) => revoke.deadline_ms,
        Call::Pin(pin) => pin.deadline_ms,
        Call::Unpin(unpin) => unpin.deadline_ms,
        Call::Members(members) => members.deadline_ms,
        Call::Tokens(tokens) => tokens.deadline_ms,
        Call::Namespaces(namespaces) => namespaces.deadline_ms,
        // A step without a deadline has the default, which may be the longest.
        Call::Bulk(steps) => {
            let default = DEADLINE_DEFAULT.as_millis();
            steps.iter().map(|step| bulk::deadline_ms(step).unwrap_or(default)).max()
        }
        _ => None,
    };
    let deadline_ms =
        deadline_ms.map_or(DEADLINE_DEFAULT.as_millis(), |millis| millis.min(DEADLINE_MAX.as_millis()));
    Duration::from_millis(deadline_ms) + GUARD_SLACK
}

/// The error for a call that the replica did not answer. A command may have been applied; a read
/// had no effect.
pub(crate) fn unanswered(is_command: bool) -> Problem {
    match is_command {
        true => word::unknown(),
        false => word::overloaded(Ttl::from_millis(200), rand::random()),
    }
}

/// The error for a call that arrives during shutdown.
pub(crate) fn stopping() -> Problem {
    word::stopping(rand::random())
}
