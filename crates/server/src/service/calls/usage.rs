//! The read of the namespaces in use.

use api::wire::{NamespaceUsage, NamespacesInUse, Problem};

use crate::identity::{Caller, Operation, Scope};
use crate::service::Service;

impl Service {
    /// The namespaces in the local state that the caller may count.
    pub(crate) fn usage(&self, caller: &Caller) -> Result<NamespacesInUse, Problem> {
        let only = caller.principal.namespace.as_deref();
        let _permit = self.permit(caller, Operation::Count, Scope::Namespace(only))?;
        let mut namespaces = Vec::new();
        self.backend.peek(&mut |table, _| {
            for (namespace, held) in table.held_by_namespace() {
                if only.is_none_or(|only| only == namespace.as_str()) {
                    namespaces.push(NamespaceUsage { namespace: namespace.to_string(), held });
                }
            }
        });
        Ok(NamespacesInUse { namespaces })
    }
}
