//! Checks a fencing token against the current grant of a lease.
//!
//! Tokens are sequential across the cluster, so a caller could enumerate them. A token of a lease
//! that the caller may not see is therefore treated like a token that was never issued.

use std::sync::Arc;

use api::wire::Check;
use lease::batches::Command;
use lease::{GrantOwner, GrantView, Key, Refusal, Table, Token};

use super::reads::LINEARIZABLE;
use crate::identity::{self, Caller, Scope, authorize};
use crate::service::{CallResult, CheckFailure, LeaseAction, LeaseRequest, Responder, Service, parse};

impl Service {
    pub(in crate::service) fn check(&self, caller: &Arc<Caller>, check: Check, responder: impl Responder) {
        let key = match parse::key(&check.namespace, &check.name) {
            Ok(key) => key,
            Err(problem) => return responder.reject(problem),
        };
        let caller = Arc::clone(caller);
        self.read(LINEARIZABLE, responder, move |table, at| {
            let token = Token::from_u64(check.token);
            let found = checked(table, &key, token, |other| may_see(&caller, other)).map(Box::new);
            let request =
                LeaseRequest::of(check.namespace, check.name, LeaseAction::Check(token)).seen_by(&caller);
            CallResult::Checked { request, found, at }
        });
    }
}

fn may_see(caller: &Caller, grant: GrantOwner<'_>) -> bool {
    let scope = Scope::Lease { namespace: grant.namespace.as_str(), name: grant.name, holder: None };
    authorize(&caller.principal, identity::Operation::Check, scope).is_ok()
}

/// The current grant of `key` if it has this token, or the reason why it does not.
fn checked(
    table: &Table,
    key: &Key,
    token: Token,
    may_see: impl Fn(GrantOwner<'_>) -> bool,
) -> Result<GrantView, CheckFailure> {
    let is_hidden = match table.grant_owner(token) {
        Some(grant) if !grant.is_of(key) && may_see(grant) => {
            return Err(CheckFailure::OtherLease(token));
        }
        Some(grant) => !grant.is_of(key),
        None => false,
    };
    let grant = table.get(key).and_then(|lease| lease.grant);
    Err(CheckFailure::Refused(match grant {
        Some(grant) if grant.token == token => return Ok(grant),
        Some(grant) if grant.token > token => Refusal::StaleToken { current: grant.token },
        _ if is_hidden => Refusal::Lost { end: None },
        _ => {
            let why = table.predict_refusal(table.now(), &Command::Release { token });
            why.unwrap_or(Refusal::Lost { end: None })
        }
    }))
}
