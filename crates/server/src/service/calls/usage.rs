//! The read of the namespaces in use.

use std::collections::BTreeMap;

use api::wire::{NamespaceUsage, NamespacesInUse, Problem};

use crate::identity::{Caller, Operation, Scope};
use crate::service::Service;
use crate::spelling::composed;

impl Service {
    /// The namespaces in the local state that the caller may count.
    pub(crate) fn usage(&self, caller: &Caller) -> Result<NamespacesInUse, Problem> {
        let only = caller.principal.namespace.as_deref();
        let _permit = self.permit(caller, Operation::Count, Scope::Namespace(only))?;
        let mut stored = Vec::new();
        self.backend.peek(&mut |table, _| {
            stored.extend(table.held_by_namespace().map(|(namespace, held)| (namespace.clone(), held)));
        });
        // An earlier version may have stored one namespace in several spellings.
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for (namespace, held) in stored {
            let namespace = composed(namespace.as_str());
            if only.is_none_or(|only| only == namespace) {
                *counts.entry(namespace.into_owned()).or_default() += held;
            }
        }
        let namespaces = counts.into_iter().map(|(namespace, held)| NamespaceUsage { namespace, held });
        Ok(NamespacesInUse { namespaces: namespaces.collect() })
    }
}
