//! Chooses the namespace of a request.

use api::calls::Call;
use api::wire::Step;

use crate::machine::steps::Request;
use crate::{Acquire, Claim, Error, LeaseSet};

/// The namespace that the `tenure` command uses in this environment. See [`Namespace::from_env`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Namespace(pub(crate) String);

impl Namespace {
    /// The name, for calls that take a namespace as an argument.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Like [`Claim::new`], in this namespace.
    pub fn claim(&self, name: impl Into<String>, holder: impl Into<String>) -> Claim {
        Claim { namespace: self.0.clone(), ..Claim::new(name, holder) }
    }

    /// Like [`Acquire::new`], in this namespace.
    pub fn acquire(&self, name: impl Into<String>, holder: impl Into<String>) -> Acquire {
        Acquire { namespace: self.0.clone(), ..Acquire::new(name, holder) }
    }

    /// Like [`LeaseSet::new`], in this namespace.
    pub fn lease_set(
        &self,
        names: impl IntoIterator<Item: Into<String>>,
        holder: impl Into<String>,
    ) -> LeaseSet {
        LeaseSet::new(names, holder).namespace(&self.0)
    }
}

/// The namespace of a new request. It is empty, and so invalid, if the environment has a mistake.
pub(crate) fn of_new_request() -> String {
    Namespace::current().map(|namespace| namespace.0).unwrap_or_default()
}

/// Reports the mistake in the environment for which [`of_new_request`] has named no namespace.
pub(crate) fn check(request: &Request) -> Result<(), Error> {
    if is_taken_in(request, "") {
        Namespace::current().map_err(|error| error.refusal())?;
    }
    Ok(())
}

/// Whether the request takes a lease in this namespace.
pub(crate) fn is_taken_in(request: &Request, namespace: &str) -> bool {
    match request {
        Request::Call(Call::Claim(claim)) => claim.namespace == namespace,
        Request::Call(Call::Acquire(acquire)) => acquire.namespace == namespace,
        Request::Call(Call::ClaimAll(claim)) | Request::HoldAll { claim, .. } => claim.namespace == namespace,
        Request::Call(Call::Bulk(steps)) => {
            steps.iter().any(|step| matches!(step, Step::Claim(claim) if claim.namespace == namespace))
        }
        _ => false,
    }
}
