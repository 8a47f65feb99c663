//! Claims and waits for all facades: validates them, calls the service, and converts the errors.

use std::sync::Arc;
use std::time::Duration;

use api::calls::Reply;
use api::wire::{Code, Problem, Wait};
use lease::Ttl;

use super::connection::{Connection, Identity};
use super::errors::Error;
use super::secretary::LeaseKind;
use super::service::Service;

/// Why a claim was not granted.
pub(super) enum ClaimError {
    /// The lease is taken. Each facade has its own message for this.
    Denied,
    /// Any other error.
    Failed(Error),
}

/// Claims or extends a lease for at least `ttl` from now.
pub(super) async fn claim<S: Service>(
    connection: &Connection<S>,
    identity: &Identity<S>,
    kind: LeaseKind,
    name: &str,
    holder: &str,
    ttl: Duration,
) -> Result<(), ClaimError> {
    kind.check_claim(connection.uuids(), name, holder, ttl).map_err(ClaimError::Failed)?;
    let namespace =
        connection.namespace(kind).ok_or_else(|| ClaimError::Failed(Error::permission_denied()))?;
    // Juju's response has no validity period, so the agent relies on the full duration by its own
    // clock. Lengthen the lease to allow for clock drift.
    let asked_for = Ttl::from_nanos(u64::try_from(ttl.as_nanos()).unwrap_or(u64::MAX));
    let ttl_ms = lease::surely_around(asked_for).as_nanos().div_ceil(1_000_000);
    connection
        .service
        .claim(&identity.caller, namespace, name, holder, ttl_ms)
        .await
        .map_err(|problem| claim_error(&problem))
}

fn claim_error(problem: &Problem) -> ClaimError {
    match problem.code {
        Code::Held | Code::Cooldown | Code::Queued | Code::Ending => ClaimError::Denied,
        _ => ClaimError::Failed(Error::of(problem)),
    }
}

/// Waits until a lease is free. Dropping the future cancels the wait.
pub(super) async fn wait<S: Service>(
    connection: &Connection<S>,
    identity: &Identity<S>,
    kind: LeaseKind,
    lease: &str,
) -> Result<(), Error> {
    kind.check_wait(connection.uuids(), lease)?;
    let namespace = connection.namespace(kind).ok_or_else(Error::permission_denied)?;
    let wait = Wait { namespace, name: lease.to_owned(), ..Wait::default() };
    match connection.service.wait(&identity.caller, wait).await {
        Reply::Error(problem) => Err(Error::of(&problem)),
        Reply::Free(_) => Ok(()),
        _ => Err(Error::timed_out()),
    }
}

/// The connection and the caller of a call in flight.
pub(super) type CallContext<S> = (Arc<Connection<S>>, Arc<Identity<S>>);
