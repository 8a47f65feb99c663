//! The key under which the session tracks a lease.

use std::fmt;
use std::sync::Arc;

/// The namespace and name of a lease. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LeaseName(Arc<(String, String)>);

impl LeaseName {
    pub(super) fn new(namespace: String, name: String) -> LeaseName {
        LeaseName(Arc::new((namespace, name)))
    }

    pub(super) fn parts(&self) -> (&str, &str) {
        (&self.0.0, &self.0.1)
    }

    pub(super) fn namespace(&self) -> String {
        self.0.0.clone()
    }

    pub(super) fn name(&self) -> String {
        self.0.1.clone()
    }
}

impl fmt::Debug for LeaseName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.0.0, self.0.1)
    }
}

/// For each part of a call, the lease that it names. `None` for a part that names no lease, or that
/// acts for another instance.
pub(super) type Names = Vec<Option<LeaseName>>;
