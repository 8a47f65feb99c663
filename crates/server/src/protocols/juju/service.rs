//! Implements the `juju` crate's service trait for one connection.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use api::calls::{Call, Reply};
use api::wire::{Code, Problem, Wait};
use auth::bindings::Mismatch;
use auth::identity::{AuthFailure, Caller, Operation, Principal, Scope, Source, authorize};
use juju::apiserver::{self, Change, LoginError};
use lease::{CLAMP, DEADLINE_DEFAULT, Role};
use member::connection_limit::Permit;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::close_signal::CloseSignal;
use super::directory::Port;
use super::retry::{Backoff, is_failover, through_failover};
use super::state::JujuState;
use super::throttle::LoginPermit;
use crate::protocols::authentication::{AuthError, by_token};
use crate::protocols::http::respond::CancelGuard;
use crate::protocols::session::SessionGuard;
use crate::protocols::{Registry, RouterState};
use crate::service::{NamedClaim, Service, stopping, unanswered};

/// Attempts per claim. A claim is retried if it was based on stale local state.
const CLAIM_ATTEMPTS: usize = 3;

/// The service, bound to one Juju connection.
pub(super) struct JujuService {
    service: Arc<Service>,
    sessions: Arc<Registry>,
    shared: Arc<JujuState>,
    port: Port,
    peer: Option<SocketAddr>,
    permit: Option<Arc<Permit>>,
    pub(super) close_signal: Arc<CloseSignal>,
    /// The connection's entry in `sessions`. It is replaced at login, so that revoking the token
    /// closes the connection.
    registration: Mutex<SessionGuard>,
}

impl JujuService {
    pub(super) fn new(
        state: &RouterState,
        shared: Arc<JujuState>,
        port: Port,
        peer: Option<SocketAddr>,
        permit: Option<Arc<Permit>>,
    ) -> Self {
        let (service, sessions) = (Arc::clone(&state.service), Arc::clone(&state.sessions));
        let close_signal = Arc::new(CloseSignal::new());
        // A placeholder until login, used only to register the connection. No operation is executed
        // for this caller.
        let anonymous = Arc::new(Caller::new(Principal::anyone(), peer));
        let registration = Mutex::new(sessions.join(Arc::clone(&close_signal) as _, &anonymous));
        JujuService { service, sessions, shared, port, peer, permit, close_signal, registration }
    }

    /// Registers the connection under the principal that logged in.
    fn register(&self, principal: Arc<Principal>) -> Result<(Arc<Caller>, Role), LoginError> {
        let role = principal.role;
        let caller = Arc::new(self.service.access_control.admit(principal, self.peer));
        if self.permit.as_ref().is_some_and(|permit| permit.assign(&caller).is_err()) {
            self.service.requests.count_rejection(Code::Overloaded);
            self.close_signal.set();
            return Err(LoginError::Unavailable);
        }
        let registration = self.sessions.join(Arc::clone(&self.close_signal) as _, &caller);
        *self.registration.lock().unwrap_or_else(PoisonError::into_inner) = registration;
        // The token may have been revoked between authentication and registration.
        if !self.service.access_control.is_authenticated(&caller) {
            self.close_signal.set();
        }
        Ok((caller, role))
    }

    /// Authenticates a token. Only the leader can tell whether an unknown token is new, so this
    /// waits out a failover.
    async fn authenticate(&self, token: &str) -> Result<Arc<Principal>, AuthError> {
        let attempts = async {
            let mut backoff = Backoff::new();
            loop {
                match by_token(&self.service, token, self.peer).await {
                    Err(AuthError::NotYet) => {}
                    result => return result,
                }
                // Each attempt counts against the rate limit of lookups, so none is made in vain.
                loop {
                    if !backoff.pause(&self.close_signal).await {
                        return Err(AuthError::NotYet);
                    }
                    if self.service.status().trouble.is_none() {
                        break;
                    }
                }
            }
        };
        timeout(self.shared.outage.patience, attempts).await.unwrap_or(Err(AuthError::NotYet))
    }

    async fn claim_once(&self, caller: &Arc<Caller>, claim: &NamedClaim) -> Result<(), Problem> {
        for attempt in 0..CLAIM_ATTEMPTS {
            // The previous attempt was based on stale local state. A read barrier brings that state
            // up to date.
            if attempt > 0 {
                self.service.barrier().await?;
            }
            match self.service.execute(caller, self.service.by_name(caller, claim)).await {
                Reply::Error(problem) if is_overtaken(&problem) => {
                    self.service.requests.count_rejection(problem.code);
                }
                Reply::Error(problem) => return Err(problem),
                Reply::Granted(_) => return Ok(()),
                _ => break,
            }
        }
        Err(Problem::new(Code::Late, "the lease changed during the claim; nothing was done"))
    }

    async fn wait_once(&self, caller: &Arc<Caller>, wait: &Wait) -> Reply {
        let (sender, result) = oneshot::channel();
        let _guard = match self.service.wait(caller, wait, sender) {
            Ok((waiting, _)) => CancelGuard(waiting),
            Err(problem) => return Reply::Error(problem),
        };
        let result = tokio::select! {
            result = result => result,
            () = self.close_signal.wait() => return Reply::Error(stopping()),
        };
        result.map_or_else(|_| Reply::Error(unanswered(false)), |done| done.reply(&mut rand::random))
    }

    /// Executes an idempotent call, and returns once none of its attempts can still take effect.
    /// Otherwise a delayed unpin could remove the client's next pin.
    async fn execute_settled(&self, caller: &Arc<Caller>, call: &Call) -> Result<Reply, Problem> {
        // The lease time, in nanoseconds, from which the table refuses all unanswered attempts.
        let settled_at = AtomicU64::new(0);
        let attempt = || async {
            let problem = match self.service.execute(caller, call.clone()).await {
                Reply::Error(problem) => problem,
                reply => return Ok(reply),
            };
            if problem.code == Code::Unknown {
                // A leader's clock is at most one clamp ahead of its table, and the attempt
                // expires one clamp after its deadline.
                let expiry = self.service.lease_time().after(CLAMP).after(DEADLINE_DEFAULT).after(CLAMP);
                settled_at.fetch_max(expiry.as_nanos() + 1, Ordering::Relaxed);
            }
            Err(problem)
        };
        let mut backoff = Backoff::new();
        loop {
            let result = through_failover(&self.shared.outage, &self.close_signal, &attempt).await;
            if self.service.lease_time().as_nanos() >= settled_at.load(Ordering::Relaxed) {
                return result;
            }
            // The clock of an idle table stands still. Each repetition advances it.
            if result.is_err() || !backoff.pause(&self.close_signal).await {
                return Err(unanswered(true));
            }
        }
    }
}

impl apiserver::Service for JujuService {
    type Caller = Arc<Caller>;
    type LoginPermit = LoginPermit;

    async fn admit_login(&self) -> Option<LoginPermit> {
        let result = self.shared.limiter.try_admit(std::time::Instant::now(), rand::random());
        let pause = result.as_ref().map_or_else(|rejection| rejection.pause, |permit| permit.pause);
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        result.ok()
    }

    async fn log_in(
        &self,
        token: &str,
        accepts: impl Fn(apiserver::Principal<'_>) -> bool + Send,
    ) -> Result<(Arc<Caller>, Role), LoginError> {
        if self.service.access_control.is_open() {
            return self.register(Principal::anyone());
        }
        let cause = match self.authenticate(token).await {
            Ok(principal) => {
                let Principal { name, role, namespace, .. } = &*principal;
                if accepts(apiserver::Principal { name, role: *role, namespace: namespace.as_deref() }) {
                    return self.register(principal);
                }
                match principal.source {
                    Source::Token(id) => AuthFailure::AnotherTag(id),
                    Source::Jwt { .. } => {
                        AuthFailure::Unbound(Mismatch::Invalid("the JWT is not for the tag of this login"))
                    }
                    Source::Certificate { .. } | Source::Sidecar | Source::Login { .. } | Source::Unasked => {
                        AuthFailure::Nameless
                    }
                }
            }
            Err(AuthError::Unknown(cause)) => cause,
            Err(AuthError::TooMany(_) | AuthError::NotYet) => return Err(LoginError::Unavailable),
        };
        self.service.access_control.audit_auth_failure(self.peer, cause);
        self.service.requests.count_rejection(Code::Unauthenticated);
        Err(LoginError::Rejected)
    }

    fn has_tokens(&self, namespace: &str) -> bool {
        // A token may have been created since the cache was last refreshed.
        self.service.refresh_credentials();
        self.service.access_control.cache.has_any_of(namespace)
    }

    fn may_claim(&self, caller: &Arc<Caller>, namespace: &str, names: [&str; 2], holder: &str) -> bool {
        let scopes = names.map(|name| Scope::Lease { namespace, name, holder: Some(holder) });
        if scopes.iter().any(|scope| authorize(&caller.principal, Operation::Claim, *scope).is_ok()) {
            return true;
        }
        // Unlike `authorize`, this writes the denial to the audit log.
        let denied = self.service.access_control.check(caller, Operation::Claim, scopes[0]);
        debug_assert!(denied.is_err(), "both checks must agree");
        self.service.requests.count_rejection(Code::Forbidden);
        false
    }

    async fn claim(
        &self,
        caller: &Arc<Caller>,
        namespace: String,
        name: &str,
        holder: &str,
        ttl_ms: u64,
    ) -> Result<(), Problem> {
        let claim = NamedClaim { namespace, name: name.to_owned(), holder: holder.to_owned(), ttl_ms };
        let attempt = || self.claim_once(caller, &claim);
        let result = through_failover(&self.shared.outage, &self.close_signal, attempt).await;
        result.inspect_err(|problem| {
            self.service.requests.count_rejection(problem.code);
            caller.record_refusal(problem);
        })
    }

    async fn wait(&self, caller: &Arc<Caller>, wait: Wait) -> Reply {
        let began = Instant::now();
        let outage = &self.shared.outage;
        let mut backoff = Backoff::new();
        loop {
            match self.wait_once(caller, &wait).await {
                Reply::Error(problem) if is_failover(&problem) => {}
                reply => return reply,
            }
            let is_over = outage.is_too_long(Instant::now()) && began.elapsed() >= outage.patience;
            if is_over || !backoff.pause(&self.close_signal).await {
                return Reply::Error(stopping());
            }
        }
    }

    async fn call(&self, caller: &Arc<Caller>, call: Call) -> Reply {
        let reply = self.execute_settled(caller, &call).await.unwrap_or_else(Reply::Error);
        self.service.requests.count_errors(&reply);
        caller.record_errors(&reply);
        reply
    }

    fn other_members(&self) -> Vec<String> {
        self.shared.directory.others(&self.service, self.port)
    }

    fn audit_overload(&self, caller: &Arc<Caller>, change: Change, namespace: Option<&str>) {
        let operation = match change {
            Change::Claim => Operation::Claim,
            Change::Pin => Operation::Pin,
            Change::Unpin => Operation::Unpin,
        };
        self.service.access_control.audit_overload(caller, operation, Scope::Namespace(namespace));
        self.service.requests.count_rejection(Code::Overloaded);
    }
}

/// Whether the leader refused the call because this member's view of the lease was stale.
fn is_overtaken(problem: &Problem) -> bool {
    matches!(problem.code, Code::Lost | Code::StaleToken | Code::NotYours | Code::Late)
}
