//! A claim of several leases. It is one command, but each lease is authorized separately, counts
//! against the caller's claim rate, and gets an audit entry.

use std::time::Instant;

use api::wire::{ClaimAll, Code, Problem};
use lease::batches::Command;
use lease::{CLAIM_NAMES_MAX, Claim, Key, Outcome, Quoted, Ttl};
use replica::{Answer, Proposal};

use crate::identity::{Caller, Operation, PendingAuditEntry};
use crate::service::observation::ObservedClaim;
use crate::service::responder::{TimedResponder, audit_outcome};
use crate::service::{CallResult, Responder, Service, parse, prepare, rights};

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
