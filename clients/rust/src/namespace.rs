//! Builds claims in the namespace that `TENURE_NAMESPACE` names.

use crate::{Acquire, Claim, LeaseSet};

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
