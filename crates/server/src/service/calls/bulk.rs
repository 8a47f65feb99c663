//! Bulk calls: the steps are proposed together, and one reply lists their outcomes in order.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use api::wire::{Code, Problem, Step};
use lease::{FRAME_OPERATIONS_MAX, Ttl};

use crate::identity::{self, AuditOutcome, Caller, Scope};
use crate::service::replies::unavailable;
use crate::service::responder::{AuditedResponder, TimedResponder};
use crate::service::{CallResult, Responder, Service, prepare, rights};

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
        if let Some(entry) =
            self.access_control.audit_entry(caller, identity::Operation::Claim, Scope::Namespace(None))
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
