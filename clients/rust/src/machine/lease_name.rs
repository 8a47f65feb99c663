//! The key under which the session tracks a lease.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use smallvec::SmallVec;

use super::instance::Instance;

/// The namespace and name of a lease, and the instance that claims or holds it. The
/// cluster treats each instance as a separate client, so each has its own state. Cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct LeaseName(Arc<Key>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    /// The namespace, a NUL and the name. One comparison orders by namespace and then by name.
    text: String,
    namespace_len: usize,
    instance: Option<Instance>,
}

impl LeaseName {
    pub(super) fn new(namespace: &str, name: &str, instance: Option<Instance>) -> LeaseName {
        let text = [namespace, name].join("\0");
        LeaseName(Arc::new(Key { text, namespace_len: namespace.len(), instance }))
    }

    pub(super) fn parts(&self) -> (&str, &str) {
        let (namespace, rest) = self.0.text.split_at(self.0.namespace_len);
        (namespace, &rest[1..])
    }

    pub(super) fn namespace(&self) -> String {
        self.parts().0.to_owned()
    }

    pub(super) fn name(&self) -> String {
        self.parts().1.to_owned()
    }

    /// `None` stands for the configured instance.
    pub(super) fn instance(&self) -> Option<Instance> {
        self.0.instance
    }
}

impl Ord for LeaseName {
    fn cmp(&self, other: &LeaseName) -> Ordering {
        if Arc::ptr_eq(&self.0, &other.0) { Ordering::Equal } else { self.0.cmp(&other.0) }
    }
}

impl PartialOrd for LeaseName {
    fn partial_cmp(&self, other: &LeaseName) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for LeaseName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (namespace, name) = self.parts();
        write!(f, "{namespace}:{name}")
    }
}

/// For each part of a call, the lease that it names. `None` for a part that names no lease, or that
/// acts for another instance.
pub(super) type Names = SmallVec<[Option<LeaseName>; 1]>;
