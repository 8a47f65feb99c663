//! Claims and waits, as every facade makes them: checked by the secretary, asked of the service, and answered in Juju's words.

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
    /// Another holds it. Each facade has its own words for that.
    Denied,
    /// Something else.
    Failed(Error),
}

/// Claims a lease for a holder, or extends it where that holder has it, for at least `ttl` from now.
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
    // Juju's words have no time that it may count on: it believes for all that it asked for, by a clock of its own rate.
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

/// Waits until nobody holds a lease. Dropped, it waits no more: so it ends with its connection.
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

/// What is kept of a connection while a call of it is under way.
pub(super) type Held<S> = (Arc<Connection<S>>, Arc<Known<S>>);
