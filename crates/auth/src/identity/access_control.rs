//! Combines authentication, authorization, quotas and auditing for the service and all protocols.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use activity::{Activity, Application};
use api::wire::{Code, Problem};
use lease::Token;
use os::clock::wall_millis;
use replica::shares::{Shares, Slot};

use super::audit::{Audit, Entry};
use super::audit_sampler::{AuditSampler, RefusalSummary};
use super::quotas::{InflightQuotaExceeded, InflightQuotas, InflightSlot, Quotas};
use super::token_usage::TokenUsage;
use super::unknown_token_limiter::{LookupRateExceeded, UnknownTokenLimiter};
use super::{
    AuthFailure, Caller, CredentialCache, Denial, LocalIdentities, Operation, Principal, Scope, Source,
    authorize,
};
use crate::bindings::Bindings;

/// The access control of one member.
#[derive(Debug)]
pub struct AccessControl {
    /// Authentication is disabled.
    open: bool,
    /// The credentials that tokens are checked against.
    pub cache: CredentialCache,
    /// The roles of JWTs and of a site's own certificates.
    pub bindings: Bindings,
    /// The tokens of a sidecar's application, and of `tenure login`.
    pub local: LocalIdentities,
    /// The tokens that are in use at this member.
    pub token_usage: TokenUsage,
    /// Each credential name's use of the member's limits.
    pub shares: Arc<Shares>,
    /// What each credential name does at this member.
    pub activity: Arc<Activity>,
    audit: Option<Audit>,
    /// Gets a copy of each administrative change, so that locks cannot rotate those out.
    pub admin_audit: Option<Audit>,
    quotas: Quotas,
    inflight_quotas: InflightQuotas,
    unknown_tokens: UnknownTokenLimiter,
    sampler: AuditSampler,
    /// Authentication failures omitted from the audit log since the last summary entry.
    left_out: AtomicU64,
}

/// Why a call is not permitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessDenied {
    /// The caller's credential is no longer valid.
    Ended(Source),
    /// The caller's role does not allow the operation.
    Denied(Denial),
    /// The caller's claim rate is exceeded. Holds the time until the next claim is allowed.
    RateExceeded(Duration),
    /// The principal has as many requests of this kind in flight as its quota allows.
    InflightQuotaExceeded(InflightQuotaExceeded),
}

impl AccessControl {
    /// Access control without authentication or an audit log.
    pub fn open(cluster: u128) -> AccessControl {
        AccessControl {
            open: true,
            cache: CredentialCache::new(cluster),
            bindings: Bindings::default(),
            local: LocalIdentities::default(),
            token_usage: TokenUsage::default(),
            shares: Shares::new(lease::CONNECTIONS_MAX, lease::CONNECTIONS_MAX),
            activity: Arc::default(),
            audit: None,
            admin_audit: None,
            quotas: Quotas::default(),
            inflight_quotas: InflightQuotas::new(lease::QUEUE_MAX),
            unknown_tokens: UnknownTokenLimiter::default(),
            sampler: AuditSampler::new(Instant::now()),
            left_out: AtomicU64::new(0),
        }
    }

    /// Access control for the cluster with this id. `open` disables authentication, but not
    /// auditing.
    pub fn new(cluster: u128, open: bool, audit: Option<Audit>) -> AccessControl {
        let mut access_control = AccessControl::open(cluster);
        (access_control.open, access_control.audit) = (open, audit);
        access_control
    }

    /// Derives the in-flight quotas from the number of commands of one kind that this member queues
    /// (`limits.commands`).
    pub fn with_queue_capacity(mut self, commands: usize) -> AccessControl {
        self.inflight_quotas = InflightQuotas::new(commands);
        self
    }

    /// Whether authentication is disabled.
    pub fn is_open(&self) -> bool {
        self.open
    }

    /// Reopens the audit log.
    pub fn reopen_audit(&self) {
        for audit in self.audit.iter().chain(&self.admin_audit) {
            audit.reopen();
        }
    }

    /// The entries that could not be written to the audit log since the start.
    pub fn audit_lines_lost(&self) -> u64 {
        self.audit.iter().chain(&self.admin_audit).map(Audit::lost).sum()
    }

    /// Creates the caller for an authenticated principal, with its in-flight quota and its account.
    pub fn admit(&self, principal: Arc<Principal>, peer: Option<SocketAddr>) -> Caller {
        let inflight_quota = self.inflight_quotas.of(&principal);
        let account = self.shares.account(principal.namespace.clone(), principal.credential_name());
        let mut caller = Caller::new(principal, peer).with_inflight_quota(inflight_quota);
        caller.account = Some(account);
        caller.application = Some(self.application_of(&caller.principal));
        let token_use =
            caller.credential().map(|id| self.token_usage.begin(id, |id| self.cache.contains(id)));
        caller.with_token_use(token_use)
    }

    fn application_of(&self, principal: &Principal) -> Arc<Application> {
        self.activity.rows.of(principal.namespace.clone(), principal.credential_name(), wall_millis())
    }

    /// Counts the use of a token that has ended. Its secret has matched, so its owner is known.
    fn record_ended_token(&self, why: &AuthFailure) {
        let (AuthFailure::Revoked(id) | AuthFailure::Expired(id)) = why else { return };
        let Some(principal) = self.cache.owner_of(*id) else { return };
        let (application, now_ms) = (self.application_of(&principal), wall_millis());
        let message = why.to_string();
        if principal.may_be_service() {
            application.record_denial(Code::Unauthenticated, &message, principal.roots(), now_ms);
        } else {
            application.record_refusal(Code::Unauthenticated, &message, principal.roots(), now_ms);
        }
    }

    /// Checks the rate limit for looking up an unknown token.
    ///
    /// # Errors
    /// The limit is exceeded. The audit log only counts these rejections.
    pub fn check_lookup_rate(&self, peer: Option<SocketAddr>) -> Result<(), LookupRateExceeded> {
        self.unknown_tokens.may_read(peer, Instant::now()).inspect_err(|_| self.count_omitted())
    }

    /// Audits a failed authentication and its cause. Beyond a rate limit, failures are only
    /// counted.
    pub fn audit_auth_failure(&self, peer: Option<SocketAddr>, why: AuthFailure) {
        self.record_ended_token(&why);
        let Some(audit) = &self.audit else { return };
        if self.unknown_tokens.may_write(peer, Instant::now()) {
            audit.write(Entry::of_unknown(peer, why))
        } else {
            self.count_omitted()
        }
    }

    fn count_omitted(&self) {
        self.left_out.fetch_add(1, Ordering::Relaxed);
    }

    /// Writes the summary entries for omitted failures and refusals, if any are due.
    pub fn audit_omitted(&self) {
        self.write_summaries(&self.sampler.take_when_due(Instant::now()));
    }

    fn write_summaries(&self, refused: &[RefusalSummary]) {
        let Some(audit) = &self.audit else { return };
        let left_out = self.left_out.swap(0, Ordering::Relaxed);
        if left_out > 0 {
            audit.write(Entry::of_left_out(left_out));
        }
        for RefusalSummary { of, count } in refused {
            let who = of.as_ref().map(|(name, role, _)| (&**name, *role));
            let outcome = of.as_ref().map_or("refused", |(_, _, outcome)| outcome);
            audit.write(Entry::of_refused(who, outcome, *count));
        }
    }

    /// Waits until the caller's credential is no longer valid.
    pub async fn credential_ended(&self, caller: &Caller) {
        loop {
            // Subscribe before checking, so that no change is missed.
            let changed = self.cache.changed();
            if !self.is_authenticated(caller) {
                return;
            }
            changed.await;
        }
    }

    /// Whether the caller's credential is still valid.
    pub fn is_authenticated(&self, caller: &Caller) -> bool {
        let generation = self.cache.generation();
        if caller.was_seen_in(generation) {
            return true;
        }
        match self.cache.current(&caller.principal) {
            Ok(()) => {
                caller.see_in(generation);
                true
            }
            Err(why) => {
                self.audit_auth_failure(caller.peer, why);
                false
            }
        }
    }

    /// Checks the caller's credential, role and claim rate for one operation.
    ///
    /// # Errors
    /// The operation is not permitted. The denial is audited, or counted if there are too many.
    pub fn check(&self, caller: &Caller, operation: Operation, scope: Scope<'_>) -> Result<(), AccessDenied> {
        self.check_all(caller, operation, &[scope])
    }

    /// Like [`AccessControl::check`], for an operation on several scopes. Each scope is authorized
    /// separately, and counts against the claim rate.
    pub fn check_all(
        &self,
        caller: &Caller,
        operation: Operation,
        scopes: &[Scope<'_>],
    ) -> Result<(), AccessDenied> {
        if !self.is_authenticated(caller) {
            return Err(AccessDenied::Ended(caller.principal.source));
        }
        for &scope in scopes {
            if let Err(denied) = authorize(&caller.principal, operation, scope) {
                self.refuse(caller, operation, scope, "denied");
                caller.record_forbidden(operation, scope, &denied.to_string());
                return Err(AccessDenied::Denied(denied));
            }
        }
        if operation == Operation::Claim { self.count_claims(caller, operation, scopes) } else { Ok(()) }
    }

    /// Counts one claim for each scope against the caller's claim rate.
    ///
    /// # Errors
    /// The rate is exceeded. The refusal is audited as one of `operation`.
    pub fn count_claims(
        &self,
        caller: &Caller,
        operation: Operation,
        scopes: &[Scope<'_>],
    ) -> Result<(), AccessDenied> {
        if let Principal { source: Source::Token(id), claims_per_second: Some(rate), .. } = &*caller.principal
            && let Err(again) = self.quotas.take(*id, scopes.len() as u32, *rate, Instant::now())
        {
            for &scope in scopes {
                self.refuse(caller, operation, scope, "over quota");
            }
            return Err(AccessDenied::RateExceeded(again));
        }
        Ok(())
    }

    /// Takes a slot of the caller's in-flight quota. Returns `None` if the request is not counted.
    ///
    /// # Errors
    /// The quota is used up. The audit log records the refusal if it records requests of this kind.
    pub fn acquire_slot(
        &self,
        caller: &Caller,
        operation: Operation,
        scope: Scope<'_>,
    ) -> Result<Option<InflightSlot>, AccessDenied> {
        let Some(inflight_quota) = &caller.inflight_quota else { return Ok(None) };
        inflight_quota.try_acquire(operation).map_err(|exceeded| {
            self.audit_overload(caller, operation, scope);
            AccessDenied::InflightQuotaExceeded(exceeded)
        })
    }

    /// Records that a request was rejected as `overloaded`, if the audit log records requests of
    /// this kind.
    pub fn audit_overload(&self, caller: &Caller, operation: Operation, scope: Scope<'_>) {
        if is_audited(operation) {
            self.refuse(caller, operation, scope, "overloaded");
        }
    }

    /// Starts the audit entry of a permitted operation. Returns `None` if the operation is not
    /// audited.
    pub fn audit_entry(
        self: &Arc<Self>,
        caller: &Caller,
        operation: Operation,
        scope: Scope<'_>,
    ) -> Option<PendingAuditEntry> {
        if is_audited(operation) { self.any_audit_entry(caller, operation, scope) } else { None }
    }

    /// Starts an audit entry, even for an operation that is usually not audited. Returns `None` if
    /// there is no audit log.
    pub fn any_audit_entry(
        self: &Arc<Self>,
        caller: &Caller,
        operation: Operation,
        scope: Scope<'_>,
    ) -> Option<PendingAuditEntry> {
        self.audit.is_some().then(|| PendingAuditEntry {
            access_control: Arc::clone(self),
            principal: Arc::clone(&caller.principal),
            entry: Some(Box::new(Entry::of(caller, operation, scope))),
        })
    }

    fn refuse(&self, caller: &Caller, operation: Operation, scope: Scope<'_>, outcome: &'static str) {
        self.write(&caller.principal, (AuditOutcome::Refused(outcome), None), || {
            Entry::of(caller, operation, scope)
        });
    }

    /// Writes an entry with its outcome. Refusals are sampled.
    fn write(
        &self,
        principal: &Principal,
        (outcome, token): (AuditOutcome, Option<Token>),
        entry: impl FnOnce() -> Entry,
    ) {
        let Some(audit) = &self.audit else { return };
        let is_effective = matches!(outcome, AuditOutcome::Effective(_));
        let outcome = match outcome {
            AuditOutcome::Effective(outcome) => outcome,
            AuditOutcome::Refused(outcome) if self.sampler.may_write(principal, outcome, Instant::now()) => {
                outcome
            }
            AuditOutcome::Refused(_) => return,
        };
        let entry = entry().with(outcome, token);
        if let Some(copies) = self.admin_audit.as_ref().filter(|_| is_effective && entry.is_administrative) {
            copies.write(entry.clone());
        }
        audit.write(entry);
    }
}

impl Drop for AccessControl {
    fn drop(&mut self) {
        self.write_summaries(&self.sampler.take(Instant::now()));
    }
}

/// Whether the audit log records the operation when it is permitted. Denials are audited for all
/// operations.
fn is_audited(operation: Operation) -> bool {
    operation.changes() && operation != Operation::Extend
}

/// The outcome field of an audit entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditOutcome {
    /// The operation took effect, or may have. Such entries are never sampled.
    Effective(&'static str),
    /// The operation had no effect.
    Refused(&'static str),
}

impl AuditOutcome {
    /// The outcome of a call that failed with `problem`.
    pub fn of(problem: &Problem) -> AuditOutcome {
        match problem.code {
            Code::Unknown => AuditOutcome::Effective(problem.code.as_str()),
            code => AuditOutcome::Refused(code.as_str()),
        }
    }
}

/// An audit entry that awaits its outcome. If dropped first, it is written as `unanswered`: the
/// connection or the replica is gone, and the operation may have taken effect.
pub struct PendingAuditEntry {
    access_control: Arc<AccessControl>,
    principal: Arc<Principal>,
    /// `None` once written. Boxed, because every call in flight has room for this struct.
    entry: Option<Box<Entry>>,
}

/// The outcome of an operation that got no response.
const UNANSWERED: &str = "unanswered";

impl PendingAuditEntry {
    /// Adds a description of the change.
    pub fn about(mut self, what: impl ToString) -> PendingAuditEntry {
        self.entry = self.entry.take().map(|entry| Box::new(entry.about(what)));
        self
    }

    /// Writes the entry.
    pub fn outcome(mut self, outcome: AuditOutcome, token: Option<Token>) {
        self.write(outcome, token);
    }

    fn write(&mut self, outcome: AuditOutcome, token: Option<Token>) {
        if let Some(entry) = self.entry.take() {
            self.access_control.write(&self.principal, (outcome, token), || *entry);
        }
    }
}

impl Drop for PendingAuditEntry {
    fn drop(&mut self) {
        self.write(AuditOutcome::Effective(UNANSWERED), None);
    }
}

/// The resources that a permitted call holds until its response.
#[derive(Default)]
pub struct CallPermit {
    /// The pending audit entry; `None` if the call is not audited.
    pub audit_entry: Option<PendingAuditEntry>,
    /// The slot of the caller's in-flight quota; `None` if the call is not counted.
    pub slot: Option<InflightSlot>,
    /// The slot of a read, a wait, an acquire or a watch in the member's limits.
    pub share: Option<Slot>,
}

impl CallPermit {
    /// Adds a description to the audit entry, if there is one.
    pub fn about(self, what: impl ToString) -> CallPermit {
        CallPermit { audit_entry: self.audit_entry.map(|entry| entry.about(what)), ..self }
    }

    /// Writes the audit entry, if there is one, and releases the quota slot.
    pub fn finish(self, outcome: AuditOutcome, token: Option<Token>) {
        if let Some(audit_entry) = self.audit_entry {
            audit_entry.outcome(outcome, token);
        }
        drop(self.slot);
    }
}
