//! Claims and waits for all facades: validates them, calls the service, and converts the errors.

use std::sync::Arc;
use std::time::Duration;

use api::{Code, Problem, Reply, Wait};
use lease::Ttl;

use super::connection::{Connection, Known};
use super::errors::Error;
use super::secretary::Space;
use super::service::Service;

/// Why a claim was not granted.
pub(super) enum Unclaimed {
    /// The lease is taken. Each facade has its own message for this.
    Denied,
    /// Any other error.
    Failed(Error),
}

/// Claims or extends a lease for at least `ttl` from now.
pub(super) async fn claim<S: Service>(
    line: &Connection<S>,
    known: &Known<S>,
    space: Space,
    name: &str,
    holder: &str,
    ttl: Duration,
) -> Result<(), Unclaimed> {
    space.check_claim(line.uuids(), name, holder, ttl).map_err(Unclaimed::Failed)?;
    let namespace = line.namespace(space).ok_or_else(|| Unclaimed::Failed(Error::permission_denied()))?;
    // Juju's response has no validity period, so the agent relies on the full duration by its own
    // clock. Lengthen the lease to allow for clock drift.
    let asked_for = Ttl::from_nanos(u64::try_from(ttl.as_nanos()).unwrap_or(u64::MAX));
    let ttl_ms = lease::surely_around(asked_for).as_nanos().div_ceil(1_000_000);
    line.service
        .claim(&known.caller, namespace, name, holder, ttl_ms)
        .await
        .map_err(|problem| unclaimed(&problem))
}

fn unclaimed(problem: &Problem) -> Unclaimed {
    match problem.code {
        Code::Held | Code::Cooldown | Code::Queued | Code::Ending => Unclaimed::Denied,
        _ => Unclaimed::Failed(Error::of(problem)),
    }
}

/// Waits until a lease is free. Dropping the future cancels the wait.
pub(super) async fn wait<S: Service>(
    line: &Connection<S>,
    known: &Known<S>,
    space: Space,
    lease: &str,
) -> Result<(), Error> {
    space.check_wait(line.uuids(), lease)?;
    let namespace = line.namespace(space).ok_or_else(Error::permission_denied)?;
    let wait = Wait { namespace, name: lease.to_owned(), ..Wait::default() };
    match line.service.wait(&known.caller, wait).await {
        Reply::Error(problem) => Err(Error::of(&problem)),
        Reply::Free(_) => Ok(()),
        _ => Err(Error::timed_out()),
    }
}

/// The connection and the caller of a call in flight.
pub(super) type Held<S> = (Arc<Connection<S>>, Arc<Known<S>>);
