//! Bulk calls: the steps are proposed together, and one reply lists their outcomes in order.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use api::wire::{Code, Problem, Step};
use lease::FRAME_OPERATIONS_MAX;

use super::responder::{AuditedResponder, TimedResponder};
use super::{CallResult, Responder, Service, prepare, rights, unavailable};
use crate::identity::{self, AuditOutcome, Caller, Scope};

/// Starts all steps of a bulk call. An invalid step fails without affecting the others.
pub(super) fn begin(service: &Service, caller: &Arc<Caller>, steps: Vec<Step>, responder: impl Responder) {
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
        // One audit entry covers all steps.
        if let Some(audit_entry) =
            service.access_control.audit_entry(caller, identity::Operation::Claim, Scope::Namespace(None))
        {
            let audit_entry = audit_entry.about(format_args!("a bulk call of {} claims", steps.len()));
            audit_entry.outcome(AuditOutcome::Refused(Code::Overloaded.as_str()), None);
        }
        return responder.reject(unavailable::overloaded(after, rand::random()));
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
                let responder = TimedResponder::new(&service.requests, began, responder);
                proposals.push(draft.into_proposal(caller, only.clone(), request, responder))
            }
            Err(problem) => responder.reject(problem),
        }
    }
    service.send_proposals(proposals);
}

/// The explicit deadline of a step, if any.
pub(super) fn deadline_ms(step: &Step) -> Option<u64> {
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
