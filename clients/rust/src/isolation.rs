//! Keeps a test away from the cluster of the developer's shell.
//!
//! While a `TestServer` runs, endpoints from the environment must be those of such servers. The calls
//! are refused, not redirected: tests run in parallel, so the right server is unknown.

use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use api::calls::Call;
use api::wire::{Code, Problem, Step};

use crate::machine::steps::Request;
use crate::{Endpoint, Error, Namespace, namespace};

/// The loopback ports of this process's test servers. A shared server counts as port 0: a session from
/// the environment would miss the test's namespace.
pub(crate) fn test_ports() -> MutexGuard<'static, Vec<u16>> {
    static PORTS: Mutex<Vec<u16>> = Mutex::new(Vec::new());
    PORTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The endpoints that [`check`] can refuse, or that name a test's namespace.
pub(crate) fn implicit(endpoints: &[Endpoint]) -> impl Iterator<Item = &Endpoint> {
    endpoints
        .iter()
        .filter(|it| cfg!(feature = "testing") && (it.source.is_environment || it.source.test.is_some()))
}

pub(crate) fn check(endpoints: &[Endpoint]) -> Result<(), Error> {
    let Some(endpoint) = implicit(endpoints).find(|endpoint| is_outside_the_test(endpoint)) else {
        return Ok(());
    };
    let message = format!(
        "a TestServer is running, but this client uses {endpoint}, from TENURE_ENDPOINTS or its default. \
         Nothing was done; give the code under test TestServer::session or TestServer::options, or name \
         another cluster with Options::new"
    );
    Err(Error::Refused(Problem::new(Code::BadRequest, message).in_field("TENURE_ENDPOINTS")))
}

/// Refuses to take a lease in the environment's namespace if that is invalid, or if the server is
/// shared, where parallel tests would collide.
pub(crate) fn check_namespace(endpoints: &[Endpoint], request: &Request) -> Result<(), Error> {
    // A new request has the empty namespace if the environment has a mistake.
    if is_taken_in(request, "") {
        Namespace::current().map_err(|error| error.refusal())?;
    }
    let is_shared = endpoints.iter().any(|endpoint| endpoint.source.test.is_some());
    if !is_shared || !is_taken_in(request, &namespace::of_new_request()) {
        return Ok(());
    }
    let message = "other tests share the default namespace of this server. Nothing was done; build the \
                   claim with TestServer::namespace";
    Err(Error::Refused(Problem::new(Code::BadRequest, message).in_field("namespace")))
}

fn is_outside_the_test(endpoint: &Endpoint) -> bool {
    let host = endpoint.host();
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let ports = test_ports();
    let is_test_server = is_local && ports.contains(&endpoint.port());
    endpoint.source.is_environment && !ports.is_empty() && !is_test_server
}

/// Whether the request takes a lease in this namespace.
fn is_taken_in(request: &Request, namespace: &str) -> bool {
    match request {
        Request::Call(Call::Claim(claim)) => claim.namespace == namespace,
        Request::Call(Call::Acquire(acquire)) => acquire.namespace == namespace,
        Request::Call(Call::Start(start)) => start.runner.namespace == namespace,
        Request::Call(Call::ClaimAll(claim)) | Request::HoldAll { claim, .. } => claim.namespace == namespace,
        Request::Call(Call::Bulk(steps)) => {
            steps.iter().any(|step| matches!(step, Step::Claim(claim) if claim.namespace == namespace))
        }
        _ => false,
    }
}
