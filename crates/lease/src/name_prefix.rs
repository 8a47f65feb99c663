//! Groups names by *name prefix*. The prefixes share the limits of a namespace.
//!
//! The first of these rules that applies gives a name's prefix:
//!
//! | rule | name | name prefix |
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
pub(crate) struct NamePrefixes(BTreeMap<Namespace, BTreeSet<Name>>);

impl NamePrefixes {
    pub(crate) fn new(settings: &Settings) -> NamePrefixes {
        let mut spaces: BTreeMap<Namespace, BTreeSet<Name>> = BTreeMap::new();
        for credential in settings.credentials.values() {
            let Some(namespace) = &credential.namespace else { continue };
            let roots = spaces.entry(namespace.clone()).or_default();
            roots.extend(credential.leases.iter().chain(&credential.lease).cloned());
            if matches!(credential.role, Role::App | Role::AppAdmin) && credential.leases.is_empty() {
                roots.insert(Name::unchecked(credential.principal.as_str()));
            }
        }
        NamePrefixes(spaces)
    }

    /// The name prefix of a lease or job.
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

/// The name prefix of a name or key that no credential covers. It splits no character.
pub(crate) fn stem(name: &[u8]) -> &[u8] {
    let slash = (1..name.len()).find(|at| name[*at] == b'/');
    let end = slash.map(|at| at + 1).or_else(|| name.iter().position(u8::is_ascii_digit));
    &name[..end.unwrap_or(name.len())]
}
