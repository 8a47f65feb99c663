//! Records a cluster's predecessors. Recovery from a lost quorum creates a cluster with a new id,
//! in which the old grants stay valid. Their holders must be able to recognize that cluster.
//!
//! Every member needs this list, including members that join later or run the first released
//! version. It is therefore stored in a form that all versions replicate: as the settings of a
//! namespace named `tenure:predecessor:` plus the old cluster id. That namespace allows no leases.
//! Operators see it in the list of namespaces.

use crate::{Namespace, NamespaceSettings, Recovery, Settings, Table};

/// The prefix of a predecessor's namespace. The cluster id follows as 32 hexadecimal digits.
const PREFIX: &str = "tenure:predecessor:";

impl Settings {
    /// The ids of the clusters that this one inherited its grants from, in ascending order.
    pub fn predecessors(&self) -> impl Iterator<Item = u128> + '_ {
        let named = self.namespaces.keys().filter_map(|namespace| namespace.as_str().strip_prefix(PREFIX));
        named.filter(|digits| digits.len() == 32).filter_map(|digits| u128::from_str_radix(digits, 16).ok())
    }
}

impl Table {
    /// Adds `old` to the predecessors after a sole survivor's recovery. The other kinds of recovery
    /// clear the list, because they end all grants.
    pub fn follow(&mut self, old: u128, how: Recovery) {
        let namespaces = &mut self.settings.namespaces;
        match how {
            Recovery::SoleSurvivor => {
                let Ok(namespace) = Namespace::parse(&format!("{PREFIX}{old:032x}")) else { return };
                let nothing = NamespaceSettings { leases_max: 0, ..NamespaceSettings::default() };
                namespaces.insert(namespace, nothing);
            }
            Recovery::Restore | Recovery::DiscardGrants => {
                namespaces.retain(|namespace, _| !namespace.as_str().starts_with(PREFIX));
            }
        }
    }
}
