//! Where the result of a call goes.
//!
//! | responder | destination |
//! |---|---|
//! | `oneshot::Sender` | a task that awaits one call, such as an HTTP handler |
//! | `SessionResponder` | the outbox of a session |
//! | `StepResponder` | one position in the reply to a bulk call |
//! | [`AuditedResponder`] | the audit log, and then another responder |
//! | `GroupResponder` | an audit entry for each lease of a claim, and then another responder |
//! | [`TimedResponder`] | a latency histogram, and then another responder |
//!
//! Responders are plain structs that nest by value. A command boxes its responder once, at the
//! boundary to the replica (`Draft::into_proposal`).

use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::identity::{AuditOutcome, CallPermit};
use lease::{Outcome, Token};
use replica::{Answer, Unavailable};
use tokio::sync::oneshot;

use super::observation::ObservedClaim;
use super::{CallResult, LeaseAction, Service};
use crate::metrics::RequestMetrics;

/// The receiver of one call's result.
pub(crate) trait Responder: Sized + Send + 'static {
    /// Delivers the result. This may run before the call's submission returns, or on the replica's
    /// thread, so it must not block.
    fn respond(self, result: CallResult);

    /// Delivers an error.
    fn reject(self, problem: api::wire::Problem) {
        self.respond(CallResult::refused(problem));
    }
}

impl Responder for oneshot::Sender<CallResult> {
    fn respond(self, result: CallResult) {
        // The receiver may have timed out.
        drop(self.send(result));
    }
}

#[cfg(test)]
impl<F: FnOnce(CallResult) + Send + 'static> Responder for F {
    fn respond(self, result: CallResult) {
        self(result);
    }
}

/// Records the latency of a claim or an extend, and notes the grants of a claim. It then passes the result on.
pub(super) struct TimedResponder<R> {
    metrics: Arc<RequestMetrics>,
    began: Instant,
    /// Boxed, because every extend in flight has room for it.
    claim: Option<Box<ObservedClaim>>,
    inner: R,
}

impl<R> TimedResponder<R> {
    pub(super) fn new(service: &Service, claim: Option<ObservedClaim>, began: Instant, inner: R) -> Self {
        let claim = claim.map(Box::new);
        TimedResponder { metrics: Arc::clone(&service.requests), began, claim, inner }
    }
}

impl<R: Responder> Responder for TimedResponder<R> {
    fn respond(self, result: CallResult) {
        // Most unavailable calls fail at once, and would make an overloaded member look fast.
        if let CallResult::Answered { request, answer } = &result
            && !matches!(answer, Answer::Unavailable(_))
        {
            // A keep-alive that waits for others does not show a slow member.
            let took =
                || self.began.elapsed().saturating_sub(Duration::from_nanos(request.waited().as_nanos()));
            match request.action {
                LeaseAction::Claim => self.metrics.claim.record(took()),
                LeaseAction::Extend(_) => self.metrics.extend.record(took()),
                _ => {}
            }
        } else if let CallResult::ClaimedAll { answer, .. } = &result
            && !matches!(answer, Answer::Unavailable(_))
        {
            self.metrics.claim.record(self.began.elapsed());
        }
        if let Some(claim) = self.claim {
            claim.finish(&result);
        }
        self.inner.respond(result);
    }
}

/// Audits the result and releases the call's quota slot, then passes the result on. Dropping it
/// unused also releases the slot, and audits the call as unanswered.
pub(super) struct AuditedResponder<R> {
    permit: CallPermit,
    is_acquire: bool,
    inner: R,
}

impl<R> AuditedResponder<R> {
    pub(super) fn new(permit: CallPermit, inner: R) -> Self {
        AuditedResponder { permit, is_acquire: false, inner }
    }

    pub(super) fn for_acquire(permit: CallPermit, inner: R) -> Self {
        AuditedResponder { permit, is_acquire: true, inner }
    }
}

impl<R: Responder> Responder for AuditedResponder<R> {
    fn respond(self, result: CallResult) {
        let (outcome, token) = audit_outcome(&result, self.is_acquire);
        let permit = match &result {
            CallResult::Answered { answer: Answer::Slot { slot, .. }, .. } => {
                self.permit.about(format_args!("slot {slot}"))
            }
            _ => self.permit,
        };
        permit.finish(outcome, token);
        self.inner.respond(result);
    }
}

/// The audit outcome of a change, and the token of the affected grant.
pub(super) fn audit_outcome(done: &CallResult, is_acquire: bool) -> (AuditOutcome, Option<Token>) {
    let answer = match done {
        CallResult::Answered { answer, .. } | CallResult::ClaimedAll { answer, .. } => answer,
        CallResult::Members(Ok(_), _)
        | CallResult::Tokens(_)
        | CallResult::Reply(api::calls::Reply::Namespaces(_) | api::calls::Reply::Upgraded(_)) => {
            return (AuditOutcome::Effective("done"), None);
        }
        CallResult::Reply(api::calls::Reply::Error(problem)) => return (AuditOutcome::of(problem), None),
        CallResult::Members(Err(replica::MemberChangeError::Unknown), _) => {
            return (AuditOutcome::Effective("unknown"), None);
        }
        // A refusal can leave a partial effect: a draining member that still leads, or a leadership
        // transfer that did not complete.
        CallResult::Members(Err(replica::MemberChangeError::Refused(_)), _) => {
            return (AuditOutcome::Effective("refused"), None);
        }
        CallResult::Unavailable(_) => return (AuditOutcome::Refused("unavailable"), None),
        _ => return (AuditOutcome::Refused("refused"), None),
    };
    answer_outcome(answer, is_acquire)
}

/// Like [`audit_outcome`], for the replica's answer to a command.
pub(super) fn answer_outcome(answer: &Answer, is_acquire: bool) -> (AuditOutcome, Option<Token>) {
    let (outcome, token) = match answer {
        Answer::Decided { outcome: Outcome::Written { .. }, .. } => ("written", None),
        Answer::Decided { outcome: Outcome::Granted(it), .. } => ("granted", Some(it.token)),
        Answer::Decided { outcome: Outcome::Extended(it), .. } => ("extended", Some(it.token)),
        Answer::Decided { outcome: Outcome::Released { token }, .. } => ("released", Some(*token)),
        Answer::Decided { outcome: Outcome::Ending { token, .. }, .. } => ("ending", Some(*token)),
        Answer::Decided { outcome: Outcome::Done | Outcome::Set { .. }, .. } => ("done", None),
        Answer::Decided { outcome: Outcome::GrantedAll(_), .. } => ("granted", None),
        Answer::Slot { grant, .. } => ("granted", Some(grant.token)),
        Answer::Unknown => ("unknown", None),
        Answer::Unauthenticated => return (AuditOutcome::Refused("unauthenticated"), None),
        // An interrupted acquire may have a claim in flight. It counts as effective, so that
        // sampling never omits its audit entry.
        Answer::Unavailable(why) if is_acquire && !matches!(why, Unavailable::Overloaded { .. }) => {
            ("unavailable", None)
        }
        Answer::Unavailable(_) | Answer::NotBegun(_) => return (AuditOutcome::Refused("unavailable"), None),
        _ => return (AuditOutcome::Refused("refused"), None),
    };
    (AuditOutcome::Effective(outcome), token)
}
