//! One call of a job with named occurrences, as `tenure run --once-for` makes it.
//!
//! ```text
//!   acquire the marker ──▶ acquire the job's lease ──▶ run ──▶ release the marker, then the lease
//!     │      ▲                 │                                 (a success starts a cooldown)
//!     ▼      └─ either is lost ┘
//!   done, if a release has started a cooldown
//! ```
//!
//! With at-most-once, the release of the marker comes before the run.

use std::time::Duration;

use api::calls::{Call, Reply, ReportAttempt};
use api::wire::{self, Code, Problem};
use lease::planted;
use tenure_client::machine::steps::Response;
use tenure_client::{Error, Instant, Unknown};

use super::session::Session;
use crate::counters::Counter;
use crate::invariants::JobEvent;
use crate::rng::MILLI;
use crate::workload::{NAMES, NIGHTLY, Schedule};

/// The timeout of one acquire. A call repeats its acquires, because a simulated network can lose a
/// frame without breaking the connection.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(10);

pub(super) struct JobCall {
    pub(super) session: Session,
    pub(super) schedule: Schedule,
    pub(super) holder: String,
    pub(super) instance: u64,
    pub(super) ttl_ms: u64,
    pub(super) request_timeout: Duration,
    /// The timeout of one release with a cooldown. If it is long, only the state machine retries.
    pub(super) cooldown_timeout: Duration,
    /// The occurrence's marker.
    pub(super) marker: usize,
    /// When the caller stops waiting for the two leases.
    pub(super) timeout_at: Option<Instant>,
    /// How long the job takes, and whether it then succeeds.
    pub(super) length: Duration,
    pub(super) succeeds: bool,
}

/// The tokens of a call's grants.
#[derive(Clone, Copy)]
struct Tokens {
    marker: u64,
    lease: u64,
}

impl JobCall {
    pub(super) async fn run(self) {
        self.session.record(JobEvent::Called { marker: self.marker });
        if let Some(tokens) = self.acquire_both().await {
            let has_succeeded = if self.schedule.at_most_once {
                self.run_after_cooldown(tokens).await
            } else {
                self.run_under_marker(tokens).await
            };
            self.report(tokens.lease, Some(has_succeeded)).await;
            self.release(NIGHTLY, tokens.lease).await;
        }
        self.session.record(JobEvent::Returned);
    }

    /// Returns `None` if the occurrence is done, or at the timeout.
    async fn acquire_both(&self) -> Option<Tokens> {
        while self.may_wait() {
            let marker = match self.acquire(self.marker).await {
                Ok(token) => token,
                Err(error) => {
                    let Some(token) = done_by(&error) else { continue };
                    self.session.record(JobEvent::FoundDone { token });
                    self.session.count(Counter::JobFoundDone);
                    return None;
                }
            };
            let mut lease = None;
            while lease.is_none() && self.may_wait() && self.session.is_held(marker) {
                lease = self.acquire(NIGHTLY).await.ok();
            }
            if let Some(lease) = lease {
                self.report(lease, None).await;
                let has_marker = self.session.is_held(marker) || planted!(MarkerLossIgnored);
                if has_marker && self.session.is_held(lease) {
                    self.session.record(JobEvent::Acquired { marker, lease });
                    return Some(Tokens { marker, lease });
                }
                self.release(NIGHTLY, lease).await;
            }
            let is_lost = lease.is_some() || !self.session.is_held(marker);
            self.session.count(if is_lost { Counter::JobBegunAgain } else { Counter::JobTimedOut });
            if !is_lost && planted!(MarkerKeptAtTimeout) {
                return None;
            }
            self.release(self.marker, marker).await;
        }
        None
    }

    fn may_wait(&self) -> bool {
        self.timeout_at.is_none_or(|at| self.session.now() < at)
    }

    async fn run_under_marker(&self, tokens: Tokens) -> bool {
        self.session.reserve(NAMES[self.marker], tokens.marker);
        let has_succeeded = self.run_job(&[tokens.marker, tokens.lease]).await;
        if has_succeeded || planted!(FailureCountsAsDone) {
            self.start_cooldown(tokens.marker).await;
        } else {
            self.release(self.marker, tokens.marker).await;
        }
        has_succeeded
    }

    async fn run_after_cooldown(&self, tokens: Tokens) -> bool {
        let may_start = self.start_cooldown(tokens.marker).await;
        if may_start && self.session.is_held(tokens.lease) {
            return self.run_job(&[tokens.lease]).await;
        }
        self.session.count(Counter::JobNotStarted);
        false
    }

    /// Runs the job until it ends, or until the belief in one of `tokens` does. As with `tenure
    /// run`, both happen on time even if the process is paused. Returns true after a success.
    async fn run_job(&self, tokens: &[u64]) -> bool {
        let session = &self.session;
        session.record(JobEvent::Started);
        session.count(if self.schedule.at_most_once { Counter::JobStartedOnce } else { Counter::JobStarted });
        let finishes_at = session.now().after(self.length);
        let guards: &[u64] = if planted!(JobOutlivesLease) { &[] } else { tokens };
        let stops_at = || guards.iter().map(|token| session.safe_until(*token)).fold(finishes_at, Ord::min);
        session.until(|| stops_at() <= session.now()).await;
        let (succeeded, counter) = match (stops_at() == finishes_at, self.succeeds) {
            (true, true) => (true, Counter::JobSucceeded),
            (true, false) => (false, Counter::JobFailed),
            (false, _) => (false, Counter::JobTerminated),
        };
        session.record_at(stops_at(), JobEvent::Stopped { succeeded });
        session.count(counter);
        succeeded
    }

    /// Releases the marker with its cooldown, and returns whether the cluster has confirmed that.
    /// The grant can outlast the belief in it, so the retries do too.
    async fn start_cooldown(&self, token: u64) -> bool {
        let session = &self.session;
        let (belief_ends, remember) = (session.safe_until(token), self.schedule.remember);
        let ends = if planted!(ReleaseEndsWithBelief) { belief_ends } else { session.now().after(remember) };
        session.record(JobEvent::CooldownRequested);
        while session.now() < ends {
            let release = self.release_call(self.marker, token, Some(remember.as_millis() as u64));
            let is_confirmed = match session.call(release, self.cooldown_timeout).await {
                // A retry also succeeds after a plain release, which starts no cooldown.
                Ok(_) if self.schedule.at_most_once => self.finds_cooldown(token).await,
                Ok(_) => Some(true),
                Err(Error::Unknown(_)) if self.schedule.at_most_once && planted!(UnknownReleaseStartsJob) => {
                    return true;
                }
                Err(error) => match refusal(&error).filter(|problem| problem.code == Code::Lost) {
                    Some(lost) if released(lost) == Some(token) => self.finds_cooldown(token).await,
                    Some(_) => Some(false),
                    None => None,
                },
            };
            if let Some(is_confirmed) = is_confirmed {
                session.record(JobEvent::CooldownAnswered { is_confirmed });
                if !is_confirmed {
                    session.count(Counter::JobCooldownRefused);
                } else if belief_ends < session.now() {
                    session.count(Counter::JobCooldownAfterBelief);
                }
                return is_confirmed;
            }
            session.sleep(RETRY_PAUSE).await;
        }
        false
    }

    /// Whether the release of `token` has started a cooldown. `None` if the read fails.
    async fn finds_cooldown(&self, token: u64) -> Option<bool> {
        let (namespace, name) = (api::NAMESPACE_DEFAULT.to_owned(), NAMES[self.marker].to_owned());
        let get = Call::Get(wire::Get { namespace, name, stale: false });
        let Ok(Response::Reply(Reply::Lease(lease))) = self.session.call(get, self.request_timeout).await
        else {
            return None;
        };
        Some(lease.cooldown.is_some() && lease.last_end.is_some_and(|end| end.token == token))
    }

    /// Acquires a lease and keeps it. Returns its token.
    async fn acquire(&self, key: usize) -> Result<u64, Option<Error>> {
        let acquire = Call::Acquire(wire::Acquire {
            namespace: api::NAMESPACE_DEFAULT.to_owned(),
            name: NAMES[key].to_owned(),
            holder: self.holder.clone(),
            ttl_ms: Some(self.ttl_ms),
            timeout_ms: Some(ACQUIRE_TIMEOUT.as_millis() as u64),
            ..Default::default()
        });
        let result = self.session.call(acquire, ACQUIRE_TIMEOUT + self.request_timeout).await;
        if let Ok(Response::Granted { grant, safe_until: Some(until), .. }) = result {
            self.session.keep(NAMES[key], grant.token, until);
            return Ok(grant.token);
        }
        self.session.sleep(RETRY_PAUSE).await;
        Err(result.err())
    }

    /// Reports the start or the outcome of a run. Reports decide nothing, but they become part of
    /// the state that the members must agree on. Some have a schedule or details, which an older
    /// cluster version must refuse.
    async fn report(&self, token: u64, has_succeeded: Option<bool>) {
        let report = wire::Report {
            namespace: api::NAMESPACE_DEFAULT.to_owned(),
            name: NAMES[NIGHTLY].to_owned(),
            token,
            instance: Some(self.instance),
            occurrence: self.marker.to_string(),
            started_at_ms: self.session.now().as_nanos() / MILLI,
            ran_ms: has_succeeded.map(|_| self.length.as_millis() as u64),
            outcome: has_succeeded.map(|yes| if yes { "succeeded" } else { "failed" }.to_owned()),
            cron: token.is_multiple_of(3).then(|| "@daily".to_owned()),
            ..Default::default()
        };
        let call = if (token ^ self.instance).is_multiple_of(2) {
            let mut call = ReportAttempt::default();
            *call.report = report;
            call.reason = (has_succeeded == Some(false)).then(|| "error".to_owned());
            call.attempts = Some(4);
            Call::ReportAttempt(call)
        } else {
            Call::Report(report)
        };
        if self.session.call(call, self.request_timeout).await.is_ok() {
            self.session.count(Counter::JobReported);
        }
    }

    /// Releases a grant without a cooldown. The state machine repeats a release that fails.
    async fn release(&self, key: usize, token: u64) {
        let _ = self.session.call(self.release_call(key, token, None), self.request_timeout).await;
    }

    fn release_call(&self, key: usize, token: u64, cooldown_ms: Option<u64>) -> Call {
        let (namespace, name) = (api::NAMESPACE_DEFAULT.to_owned(), NAMES[key].to_owned());
        let instance = Some(self.instance);
        Call::Release(wire::Release { namespace, name, token, instance, cooldown_ms, ..Default::default() })
    }
}

/// The last response to a failed call. It describes the lease even if an earlier attempt is
/// unanswered.
fn refusal(error: &Error) -> Option<&Problem> {
    match error {
        Error::Refused(problem) | Error::Unknown(Unknown { last: Some(problem), .. }) => Some(problem),
        _ => None,
    }
}

/// The token whose release has started the cooldown that refused an acquire.
fn done_by(error: &Option<Error>) -> Option<u64> {
    refusal(error.as_ref()?).filter(|problem| problem.code == Code::Cooldown).and_then(released)
}

/// The token in a refusal, if its grant was released.
fn released(problem: &Problem) -> Option<u64> {
    problem.end.as_ref().filter(|end| end.why == "released").map(|end| end.token)
}
