//! Groups names into *applications*, which share the limits of a namespace.
//!
//! An application is a prefix of names. The first of these rules that applies defines it:
//!
//! | rule | name | application |
//! |---|---|---|
//! | the longest root of a stored credential that covers the name | `locks/a/7` | `locks/a/` |
//! | the name through its first slash, except a leading one | `orders/for/7` | `orders/` |
//! | the name before its first digit | `order-7` | `order-` |
//! | the name and a slash | `mysql` | `mysql/` |
//!
//! It depends only on the name and the settings, so no record stores an owner.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Name, Namespace, Role, Settings};

/// The leases that the credentials name, by namespace.
#[derive(Debug)]
pub(crate) struct Applications(BTreeMap<Namespace, BTreeSet<Name>>);

impl Applications {
    pub(crate) fn new(settings: &Settings) -> Applications {
        let mut spaces: BTreeMap<Namespace, BTreeSet<Name>> = BTreeMap::new();
        for credential in settings.credentials.values() {
            let Some(namespace) = &credential.namespace else { continue };
            let roots = spaces.entry(namespace.clone()).or_default();
            roots.extend(credential.leases.iter().chain(&credential.lease).cloned());
            if matches!(credential.role, Role::App | Role::AppAdmin) && credential.leases.is_empty() {
                roots.insert(Name::unchecked(credential.principal.as_str()));
            }
        }
        Applications(spaces)
    }

    /// The application of a lease or job.
    pub(crate) fn of(&self, namespace: &Namespace, name: &str) -> String {
        let parents = name.rmatch_indices('/').map(|(at, _)| &name[..at]);
        let mut covering = std::iter::once(name).chain(parents);
        match self.0.get(namespace).and_then(|roots| covering.find(|root| roots.contains(*root))) {
            Some(root) => format!("{root}/"),
            // Without the slash, `mysql` would be charged for the names of `mysql-router`.
            None if !name.contains(|c: char| c == '/' || c.is_ascii_digit()) => format!("{name}/"),
            None => name[..stem(name.as_bytes()).len()].to_owned(),
        }
    }
}

/// The application of a name or key that no credential covers. It splits no character.
pub(crate) fn stem(name: &[u8]) -> &[u8] {
    let slash = (1..name.len()).find(|at| name[*at] == b'/');
    let end = slash.map(|at| at + 1).or_else(|| name.iter().position(u8::is_ascii_digit));
    &name[..end.unwrap_or(name.len())]
}
