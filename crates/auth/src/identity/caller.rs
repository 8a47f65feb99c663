//! The authenticated client of one session or request.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use activity::{Application, CallKind, ClientUse};
use api::calls::Reply;
use api::wire::{Code, Problem};
use lease::{CredentialId, Holder, Key, Role};
use os::clock::wall_millis;
use replica::shares::{Account, Exhausted, Resource, Slot};

use super::quotas::InflightQuota;
use super::token_usage::TokenUse;
use super::{Operation, Principal, Scope, Source};

/// A principal and its connection. A session keeps the same caller until it closes.
#[derive(Debug)]
pub struct Caller {
    /// The authenticated identity.
    pub principal: Arc<Principal>,
    /// The client's address.
    pub peer: Option<SocketAddr>,
    /// The in-flight quota that all connections of this principal share; `None` if its requests are
    /// not counted.
    pub(super) inflight_quota: Option<Arc<InflightQuota>>,
    /// Its credential name's use of the member's limits; `None` if that is not counted.
    pub account: Option<Arc<Account>>,
    /// Its credential name's figures; `None` if nothing is recorded.
    pub application: Option<Arc<Application>>,
    /// Counts its kind of client as connected until the caller is dropped.
    client: Mutex<Option<Arc<ClientUse>>>,
    /// Counts the caller's token as in use until the caller is dropped.
    _token_use: Option<TokenUse>,
    /// The generation of the credential cache in which the credential was last verified.
    seen: AtomicU64,
}

/// A generation that the cache never reaches.
const NEVER: u64 = u64::MAX;

impl Caller {
    /// Creates a caller without an in-flight quota.
    pub fn new(principal: Arc<Principal>, peer: Option<SocketAddr>) -> Caller {
        Caller {
            principal,
            peer,
            inflight_quota: None,
            account: None,
            application: None,
            client: Mutex::default(),
            _token_use: None,
            seen: AtomicU64::new(NEVER),
        }
    }

    /// Counts the requests of this caller against a quota.
    pub(super) fn with_inflight_quota(self, inflight_quota: Option<Arc<InflightQuota>>) -> Caller {
        Caller { inflight_quota, ..self }
    }

    /// Ties the use of a token to this caller.
    pub(super) fn with_token_use(self, token_use: Option<TokenUse>) -> Caller {
        Caller { _token_use: token_use, ..self }
    }

    /// The caller of a member without authentication.
    #[cfg(any(test, feature = "testing"))]
    pub fn anyone() -> Arc<Caller> {
        Arc::new(Caller::new(Principal::anyone(), None))
    }

    /// Takes a slot of a resource that the member's applications share.
    pub fn take(&self, resource: Resource) -> Result<Option<Slot>, Exhausted> {
        self.account.as_ref().map(|account| account.take(resource)).transpose()
    }

    /// Records the agent from a request's header or a session's hello.
    pub fn record_agent(&self, agent: &str) {
        if let Some(application) = self.application.as_ref().filter(|_| !agent.is_empty()) {
            let client = application.connect(agent, wall_millis());
            *self.client.lock().unwrap_or_else(PoisonError::into_inner) = Some(client);
        }
    }

    /// Counts an authorized call.
    pub fn record_call(&self, operation: Operation, scope: Scope<'_>) {
        if let Some(application) = &self.application {
            let kind = kind_of(operation);
            // A health check, or a person who looks for the fault, must not end the alert by a read.
            application.record_call(kind, kind != CallKind::Read && is_work(operation, scope), wall_millis());
        }
    }

    /// Counts a call that the caller's role does not allow.
    pub(super) fn record_forbidden(&self, operation: Operation, scope: Scope<'_>, message: &str) {
        let Some(application) = &self.application else { return };
        let now_ms = wall_millis();
        application.record_call(kind_of(operation), false, now_ms);
        if is_work(operation, scope) && self.principal.may_be_service() {
            application.record_denial(Code::Forbidden, message, self.principal.roots(), now_ms);
        } else {
            application.record_refusal(Code::Forbidden, message, self.principal.roots(), now_ms);
        }
    }

    /// Counts an error response. The access control counts denials itself, because it knows more.
    pub fn record_refusal(&self, problem: &Problem) {
        let Some(application) = self.application.as_ref().filter(|_| !is_routine(problem)) else { return };
        if !matches!(problem.code, Code::Forbidden | Code::Unauthenticated) {
            application.record_refusal(problem.code, &problem.message, self.principal.roots(), wall_millis());
        }
    }

    /// Notes the job, if the problem is its cron expression or its time zone.
    pub fn record_refused_schedule(&self, job: &Key, problem: &Problem) {
        if let Some(application) = &self.application
            && matches!(problem.field.as_deref(), Some("cron" | "zone"))
        {
            application.record_refused_schedule(job, &problem.message, wall_millis());
        }
    }

    /// Counts the errors in a reply. Each step of a bulk call counts separately.
    pub fn record_errors(&self, reply: &Reply) {
        if let Reply::Bulk(steps) = reply {
            for step in steps {
                self.record_errors(step);
            }
        } else if let Some(problem) = reply.problem() {
            self.record_refusal(problem);
        }
    }

    /// The only holder that this caller may act for; `None` if it is not restricted to one.
    pub fn only(&self) -> Option<Holder> {
        let is_unit = self.principal.role == Role::Unit;
        is_unit.then(|| Holder::parse(&self.principal.name).ok()).flatten()
    }

    /// The id of the caller's token, which the leader checks again.
    pub fn credential(&self) -> Option<CredentialId> {
        if let Source::Token(id) = self.principal.source { Some(id) } else { None }
    }

    /// Whether the credential was verified in this generation.
    pub(super) fn was_seen_in(&self, generation: u64) -> bool {
        self.seen.load(Ordering::Relaxed) == generation
    }

    pub(super) fn see_in(&self, generation: u64) {
        self.seen.store(generation, Ordering::Relaxed);
    }
}

fn kind_of(operation: Operation) -> CallKind {
    use Operation::{Claim, Extend, Release, ReleaseAny, Transfer, TransferAny};
    match operation {
        Claim => CallKind::Claim,
        Extend => CallKind::Extend,
        Release | ReleaseAny | Transfer | TransferAny => CallKind::Release,
        _ if operation.changes() => CallKind::Other,
        _ => CallKind::Read,
    }
}

/// Whether a service needs this call for its work, unlike a list or a status.
fn is_work(operation: Operation, scope: Scope<'_>) -> bool {
    matches!(scope, Scope::Lease { .. }) || operation.is_of_keys()
}

/// Whether healthy clients provoke this refusal. They find a job done, search a pool for a slot that
/// they may have won, and offer a shard to a worker that has just got another.
fn is_routine(problem: &Problem) -> bool {
    match problem.code {
        Code::Cooldown => problem.end.is_some(),
        Code::NotYours | Code::NotWaiting => true,
        _ => false,
    }
}
