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
//! names a [`Responder`], which receives the result as a [`CallResult`]. The protocol converts that
//! to a reply on its own task, which keeps formatting off the replica's thread.
//!
//! Every call is authorized here, by [`auth::identity`], before anything is read or proposed.

mod backend;
mod calendars;
mod call_result;
mod calls;
mod describe;
#[cfg(test)]
pub(crate) mod fake;
mod idle_time;
mod invitations;
mod migration;
mod monitoring;
mod observation;
mod parse;
mod peer_query;
mod prepare;
mod problems;
mod replies;
mod responder;
mod rights;
mod search;
mod standbys;
mod subscriptions;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use api::calls::{Call, Reply};
use api::wire::{Problem, Welcome};
use auth::identity::{AccessControl, Caller};
use lease::{DEADLINE_DEFAULT, DEADLINE_MAX, Holder, Time, Ttl};
use member::connection_limit::ConcurrencyLimit;
use replica::{MemberView, Proposal, Status};
use serde::de::DeserializeOwned;

use crate::metrics::{QueryError, RequestMetrics};
use peer_query::PeerClient;
use prepare::Draft;
use responder::TimedResponder;

pub(crate) use backend::Backend;
pub(crate) use call_result::{CallResult, CheckFailure, LeaseAction, LeaseRequest};
pub(crate) use calls::by_name::NamedClaim;
pub(crate) use calls::reads::WatchHandle;
pub(crate) use calls::tokens::CredentialChange;
pub(crate) use calls::waits::PendingWait;
pub(crate) use invitations::{Applicant, InvitationService};
pub(crate) use migration::UpgradePolicy;
pub(crate) use monitoring::Monitor;
pub(crate) use monitoring::key_exchange::KeyExchange;
pub(crate) use monitoring::watch::Watch as ProblemWatch;
pub(crate) use parse::{REPORT_MS_MAX, bounds};
pub(crate) use peer_query::{PeerQuery, Target};
pub(crate) use replies::time::retry_after_ms;
pub(crate) use responder::Responder;
pub(crate) use rights::lookup_rate_exceeded;
pub(crate) use rights::{ended_credential, refused_credential, unauthenticated};
pub(crate) use subscriptions::{JobChanges, SubscriptionHandle};

/// How long after a call's deadline the protocol reports a timeout itself. This lets the replica's
/// more precise response arrive first.
pub(crate) const RESPONSE_SLACK: Duration = Duration::from_millis(250);

/// How long to wait for the result of a timed-out acquire. The leader must process the
/// cancellation, and a grant may be in flight.
pub(crate) const CANCEL_SLACK: Duration = Duration::from_millis(1_000);

/// The service of one member.
pub(crate) struct Service {
    backend: Arc<dyn Backend>,
    welcome: Welcome,
    stopping: AtomicBool,
    /// The installation of the first operator token, while it is pending.
    first_token: Mutex<Option<CredentialChange>>,
    /// The number of held leases at the last upkeep.
    held: AtomicU64,
    pub(crate) migration: migration::Migration,
    scans: search::ScanThread,
    calendars: calendars::Calendars,
    subscriptions: subscriptions::Subscriptions,
    shards: crate::shards::Pools,
    pub(crate) problems: problems::ProblemState,
    idle: idle_time::IdleTime,
    pub(crate) standbys: standbys::Standbys,
    cluster: u128,
    /// Whether this member joins, or has joined, an existing cluster.
    joins: bool,
    /// Client certificates of these other clusters are accepted too.
    former: BTreeSet<u128>,
    peer_ca: Option<PathBuf>,
    /// The highest `extend_after_ms` in a reply, if it is limited.
    extend_after_ms_max: Option<u64>,
    backups: Arc<ConcurrencyLimit>,
    peers: PeerClient,
    pub(crate) requests: Arc<RequestMetrics>,
    pub(crate) access_control: Arc<AccessControl>,
}

impl Service {
    /// Creates the service on top of a member's replica.
    pub(crate) fn new(backend: Arc<dyn Backend>, cluster: u128, member: u64) -> Service {
        let server = concat!("tenure ", env!("CARGO_PKG_VERSION")).to_owned();
        let welcome = Welcome {
            version: api::VERSION,
            server,
            cluster: format!("{cluster:032x}"),
            member,
            cluster_version_max: Some(lease::CLUSTER_VERSION_KNOWN),
            ..Welcome::default()
        };
        Service {
            migration: migration::Migration::finished(),
            peers: PeerClient::new(Arc::clone(&backend)),
            backend,
            welcome,
            stopping: AtomicBool::new(false),
            first_token: Mutex::new(None),
            held: AtomicU64::new(0),
            scans: search::ScanThread::default(),
            calendars: calendars::Calendars::default(),
            subscriptions: subscriptions::Subscriptions::default(),
            shards: crate::shards::Pools::default(),
            problems: problems::ProblemState::default(),
            idle: idle_time::IdleTime::default(),
            standbys: standbys::Standbys::default(),
            cluster,
            joins: false,
            former: BTreeSet::new(),
            peer_ca: None,
            extend_after_ms_max: None,
            backups: ConcurrencyLimit::new(calls::cluster::BACKUPS_MAX),
            requests: Arc::default(),
            access_control: Arc::new(AccessControl::open(cluster)),
        }
    }

    /// Sets the file of the CAs that members use to authenticate each other.
    pub(crate) fn with_peer_ca(self, peer_ca: Option<PathBuf>) -> Service {
        Service { peer_ca, ..self }
    }

    /// Tells holders to extend at least this often.
    pub(crate) fn with_extend_after_max(self, interval: Option<Duration>) -> Service {
        Service { extend_after_ms_max: interval.map(|interval| interval.as_millis() as u64), ..self }
    }

    /// Lets the batches that `changes` sees wake the schedulers of their jobs.
    pub(crate) fn with_job_changes(mut self, changes: Arc<JobChanges>) -> Service {
        self.subscriptions.changes = changes;
        self
    }

    /// Converts the result of a call to its reply.
    pub(crate) fn reply_of(&self, result: CallResult) -> Reply {
        let idle = match &result {
            CallResult::Ends { ends, .. } => self.idle.since_each(ends.iter().map(|(_, end)| end.at)),
            _ => Vec::new(),
        };
        let mut reply = result.reply(&mut rand::random);
        if let Reply::Ends(history) = &mut reply {
            for (item, idle_ms) in history.ends.iter_mut().zip(idle) {
                item.end.ago_ms += idle_ms;
            }
        }
        if let Some(max_ms) = self.extend_after_ms_max {
            replies::time::limit_extend_after(&mut reply, max_ms);
        }
        reply
    }

    /// The cluster id and the member id.
    pub(crate) fn identity(&self) -> (u128, u64) {
        (self.cluster, self.welcome.member)
    }

    /// Whether this member has begun to stop.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// The member's status. It does not serve before its data is migrated.
    pub(crate) fn status(&self) -> Status {
        let status = self.backend.status();
        Status { serving: status.serving && self.migration.is_done(), ..status }
    }

    /// The lease time of this member's table.
    pub(crate) fn lease_time(&self) -> Time {
        let mut now = Time::ZERO;
        self.backend.peek(&mut |table, _| now = table.now());
        now
    }

    /// The other members, according to the applied entries.
    pub(crate) fn other_members(&self) -> Vec<MemberView> {
        let mut members = self.backend.members();
        members.retain(|member| member.id != self.welcome.member);
        members
    }

    /// Sends a query to another member.
    pub(crate) async fn query_member<T: DeserializeOwned>(
        &self,
        member: u64,
        query: &PeerQuery,
    ) -> Result<T, QueryError> {
        self.peers.query(member, query).await
    }

    /// Whether the load is so high that new connections must be paced.
    pub(crate) fn is_under_pressure(&self) -> bool {
        self.backend.is_under_pressure()
    }

    /// Periodic upkeep: tends to the activity, and records the number of held leases.
    pub(crate) fn run_upkeep(&self, status: &Status) {
        self.maintain_activity();
        self.idle.observe(status.reading.now, Instant::now());
        self.held.store(status.held, Ordering::Relaxed);
    }

    /// Rejects all further calls with `stopping`.
    pub(crate) fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Submits a call and waits for its reply, at most until its deadline.
    pub(crate) async fn execute(&self, caller: &Arc<Caller>, call: Call) -> Reply {
        self.reply_of(self.result_of(caller, call).await)
    }

    /// Like [`Service::execute`], without the conversion to a reply.
    pub(crate) async fn result_of(&self, caller: &Arc<Caller>, call: Call) -> CallResult {
        let timeout = response_timeout(&call);
        let is_command = call.has_effect();
        let (sender, receiver) = tokio::sync::oneshot::channel();
        self.submit(caller, call, sender);
        match tokio::time::timeout(timeout, receiver).await {
            Ok(Ok(result)) => result,
            _ => CallResult::refused(unanswered(is_command)),
        }
    }

    fn propose(
        &self,
        caller: &Caller,
        prepared: Result<(LeaseRequest, Draft), Problem>,
        responder: impl Responder,
    ) {
        match prepared {
            Ok((request, draft)) => {
                let observed = observation::ObservedClaim::of(self, caller, &request);
                let responder = TimedResponder::new(self, observed, Instant::now(), responder);
                self.backend.propose(self.proposal(draft, caller, caller.only(), request, responder))
            }
            Err(problem) => responder.reject(problem),
        }
    }

    /// Completes a proposal, and records what the timing of the next extend depends on.
    fn proposal(
        &self,
        draft: Draft,
        caller: &Caller,
        only_holder: Option<Holder>,
        request: LeaseRequest,
        responder: impl Responder,
    ) -> Proposal {
        let held = Some(self.held.load(Ordering::Relaxed));
        let request = LeaseRequest { keep_alive_delay: draft.patience.clone(), held, ..request };
        draft.into_proposal(caller, only_holder, request, responder)
    }
}

/// How long a protocol waits for the result of `call` before it reports a timeout.
pub(crate) fn response_timeout(call: &Call) -> Duration {
    let deadline_ms = match call {
        // A step without a deadline gets the default, which may exceed the other steps' deadlines.
        Call::Bulk(steps) => {
            let default = DEADLINE_DEFAULT.as_millis();
            steps.iter().map(|step| calls::bulk::deadline_ms(step).unwrap_or(default)).max()
        }
        call => call.deadline_ms(),
    };
    let deadline_ms =
        deadline_ms.map_or(DEADLINE_DEFAULT.as_millis(), |millis| millis.min(DEADLINE_MAX.as_millis()));
    Duration::from_millis(deadline_ms) + RESPONSE_SLACK
}

/// The error for a call that the replica did not answer. A command may have been applied; a read
/// had no effect.
pub(crate) fn unanswered(is_command: bool) -> Problem {
    if is_command {
        replies::unavailable::unknown()
    } else {
        replies::unavailable::overloaded(Ttl::from_millis(200), rand::random())
    }
}

/// The error for a call that arrives during shutdown.
pub(crate) fn stopping() -> Problem {
    replies::unavailable::stopping(rand::random())
}
