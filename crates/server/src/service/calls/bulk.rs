//! Calls for several leases. The steps of a bulk call are proposed together, and one reply lists
//! their outcomes in order.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use api::wire::{ClaimAll, Code, Problem, Step};
use auth::identity::{AuditOutcome, Caller, Operation, PendingAuditEntry, Scope};
use lease::batches::Command;
use lease::{CLAIM_NAMES_MAX, Claim, FRAME_OPERATIONS_MAX, Key, Outcome, Quoted, Ttl};
use replica::{Answer, Proposal};

use crate::service::observation::ObservedClaim;
use crate::service::replies::unavailable;
use crate::service::responder::{AuditedResponder, TimedResponder, audit_outcome};
use crate::service::{CallResult, Responder, Service, parse, prepare, rights};

/// Starts all steps of a bulk call. An invalid step fails without affecting the others.
pub(in crate::service) fn begin(
    service: &Service,
    caller: &Arc<Caller>,
    steps: Vec<Step>,
    responder: impl Responder,
) {
    if steps.len() > FRAME_OPERATIONS_MAX {
        let message = format!(
            "the bulk call has {} steps, and the limit is {FRAME_OPERATIONS_MAX}: send it in parts",
            steps.len()
        );
        return responder.reject(Problem::new(Code::TooLarge, message).in_field("call.bulk"));
    }
    if steps.is_empty() {
        return responder.respond(CallResult::Bulk(Vec::new()));
    }
    // Under overload, a bulk call that contains only claims gets a single rejection. Formatting an
    // error for each claim would add to the load.
    if let Some(after) = service.backend.claims_retry_after()
        && steps.iter().all(|step| matches!(step, Step::Claim(_)))
    {
        return responder.reject(service.reject_claims(caller, after, || steps.len()));
    }
    let results = steps.iter().map(|_| None).collect();
    let collector =
        Arc::new(Mutex::new(Collector { results, pending: steps.len(), responder: Some(responder) }));
    let (only, began) = (caller.only(), Instant::now());
    let mut proposals = Vec::with_capacity(steps.len());
    for (index, step) in steps.into_iter().enumerate() {
        let responder = StepResponder { collector: Arc::clone(&collector), index };
        let (operation, scope) = rights::operation_of_step(&step);
        let responder = match service.permit(caller, operation, scope) {
            Ok(permit) => AuditedResponder::new(service.describe_step(caller, permit, &step), responder),
            Err(problem) => {
                responder.reject(problem);
                continue;
            }
        };
        match prepare::step(step) {
            Ok((request, draft)) => {
                // Timing these holds would add 6 % to the cost of a step, and they are no locks.
                let responder = TimedResponder::new(service, None, began, responder);
                proposals.push(service.proposal(draft, caller, only.clone(), request, responder))
            }
            Err(problem) => responder.reject(problem),
        }
    }
    service.backend.propose_all(proposals);
}

impl Service {
    /// The retry hint, if this member rejects new claims because their queue is full.
    pub(crate) fn claims_retry_after(&self, caller: &Caller) -> Option<Ttl> {
        // Shutdown and a revoked credential have their own errors.
        self.backend
            .claims_retry_after()
            .filter(|_| !self.is_stopping() && self.reauthenticate(caller).is_ok())
    }

    /// Audits the rejection of a bulk call of `count` claims in one entry, and returns its error.
    pub(crate) fn reject_claims(
        &self,
        caller: &Caller,
        after: Ttl,
        count: impl FnOnce() -> usize,
    ) -> Problem {
        if let Some(entry) = self.access_control.audit_entry(caller, Operation::Claim, Scope::Namespace(None))
        {
            let entry = entry.about(format_args!("a bulk call of {} claims", count()));
            entry.outcome(AuditOutcome::Refused(Code::Overloaded.as_str()), None);
        }
        unavailable::overloaded(after, rand::random())
    }
}

/// The explicit deadline of a step, if any.
pub(in crate::service) fn deadline_ms(step: &Step) -> Option<u64> {
    match step {
        Step::Claim(claim) => claim.deadline_ms,
        Step::Extend(extend) => extend.deadline_ms,
        Step::Release(release) => release.deadline_ms,
    }
}

/// Collects the results of a bulk call's steps.
struct Collector<R> {
    results: Vec<Option<CallResult>>,
    /// The number of `None`s in `results`.
    pending: usize,
    /// The responder of the whole call. The last step takes it.
    responder: Option<R>,
}

/// Stores the result of one step, and responds to the bulk call if it was the last.
struct StepResponder<R> {
    collector: Arc<Mutex<Collector<R>>>,
    index: usize,
}

impl<R: Responder> Responder for StepResponder<R> {
    fn respond(self, result: CallResult) {
        let mut collector = self.collector.lock().unwrap_or_else(PoisonError::into_inner);
        collector.results[self.index] = Some(result);
        collector.pending -= 1;
        if collector.pending == 0
            && let Some(responder) = collector.responder.take()
        {
            let results = std::mem::take(&mut collector.results);
            // Unlock first, because the responder takes the session's lock.
            drop(collector);
            responder.respond(CallResult::Bulk(results.into_iter().flatten().collect()));
        }
    }
}

// A claim of several leases. It is one command, but each lease is authorized separately, counts
// against the caller's claim rate, and gets an audit entry.

impl Service {
    pub(in crate::service) fn claim_all(&self, caller: &Caller, claim: ClaimAll, responder: impl Responder) {
        let responder = match self.permit_all(caller, &claim) {
            Ok(entries) => GroupResponder { entries, inner: responder },
            Err(problem) => return responder.reject(problem),
        };
        let (command, deadline) = match command(&claim) {
            Ok(prepared) => prepared,
            Err(problem) => return responder.reject(problem),
        };
        let responder =
            TimedResponder::new(self, ObservedClaim::new(self, caller), Instant::now(), responder);
        let ClaimAll { namespace, names, .. } = claim;
        let reply =
            Box::new(move |answer| responder.respond(CallResult::ClaimedAll { namespace, names, answer }));
        self.backend
            .propose(Proposal { credential: caller.credential(), ..Proposal::new(command, deadline, reply) });
    }

    /// Authorizes the claim of each lease, and starts its audit entry.
    fn permit_all(&self, caller: &Caller, claim: &ClaimAll) -> Result<Vec<PendingAuditEntry>, Problem> {
        // Checked first, so that one call cannot flood the audit log.
        let count = claim.names.len();
        if !(2..=CLAIM_NAMES_MAX).contains(&count) {
            return Err(bad_names(format!(
                "names has length {count}: give 2 to {CLAIM_NAMES_MAX} names, or use `name` for one lease"
            )));
        }
        let scopes: Vec<_> = rights::scopes_of(claim).collect();
        self.access_control.check_all(caller, Operation::Claim, &scopes).map_err(rights::denial)?;
        caller.record_call(Operation::Claim, scopes[0]);
        let entry = |scope| self.access_control.audit_entry(caller, Operation::Claim, scope);
        Ok(scopes
            .into_iter()
            .filter_map(entry)
            .map(|entry| entry.about(format_args!("one of {count} leases")))
            .collect())
    }
}

/// Validates a claim of at least one name, and returns its command and deadline.
fn command(claim: &ClaimAll) -> Result<(Command, Ttl), Problem> {
    let namespace = parse::namespace(&claim.namespace)?;
    let mut keys = Vec::new();
    for text in &claim.names {
        let name = parse::name(text).map_err(|problem| problem.in_field("names"))?;
        let key = Key { namespace: namespace.clone(), name };
        if keys.contains(&key) {
            return Err(bad_names(format!("names has {} twice: give each name once", Quoted(text))));
        }
        keys.push(key);
    }
    let identity = parse::instance(claim.instance, claim.seq, rand::random)?;
    let options = prepare::grant_options(claim.instance, claim.manual);
    let first = prepare::claim_of(
        keys[0].clone(),
        &claim.holder,
        identity,
        claim.ttl_ms,
        claim.value.as_deref(),
        options,
    )?;
    let claims = lease::ClaimAll::new(keys.into_iter().map(|key| Claim { key, ..first.clone() }).collect());
    let claims = claims.ok_or_else(|| bad_names(format!("give 2 to {CLAIM_NAMES_MAX} different names")))?;
    Ok((Command::ClaimAll(claims), parse::deadline(claim.deadline_ms)?))
}

fn bad_names(message: String) -> Problem {
    Problem::new(Code::BadRequest, message).in_field("names")
}

/// Audits the result for each lease, then passes it on.
struct GroupResponder<R> {
    /// In the order of the names. Empty without an audit log.
    entries: Vec<PendingAuditEntry>,
    inner: R,
}

impl<R: Responder> Responder for GroupResponder<R> {
    fn respond(self, result: CallResult) {
        let (outcome, _) = audit_outcome(&result, false);
        let grants = match &result {
            CallResult::ClaimedAll {
                answer: Answer::Decided { outcome: Outcome::GrantedAll(grants), .. },
                ..
            } => &grants[..],
            _ => &[],
        };
        for (index, entry) in self.entries.into_iter().enumerate() {
            entry.outcome(outcome, grants.get(index).map(|grant| grant.token));
        }
        self.inner.respond(result);
    }
}
