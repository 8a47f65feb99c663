//! The key under which the session tracks a lease.

use std::fmt;
use std::sync::Arc;

use super::instance::Instance;

/// The namespace and name of a lease, and for a pool slot the instance that acquired it. The
/// cluster treats each instance as a separate client, so each has its own state. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LeaseName(Arc<(String, String, Option<Instance>)>);

impl LeaseName {
    pub(super) fn new(namespace: String, name: String, instance: Option<Instance>) -> LeaseName {
        LeaseName(Arc::new((namespace, name, instance)))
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

    /// `None` stands for the session's instance.
    pub(super) fn instance(&self) -> Option<Instance> {
        self.0.2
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
