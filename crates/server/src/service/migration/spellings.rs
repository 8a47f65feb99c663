//! Finds the stored texts that are not normalized ([`input::spelling`]). This module is pure.
//!
//! Only the data of release 0.1.0 has them. A text whose composed form is no valid name stays as it
//! is: no call can name it, so no lease can conflict with it.

use std::borrow::Cow;

use input::spelling::composed;
use lease::{
    Change, Holder, InvalidName, Key, Name, Namespace, RELEASE_COOLDOWN_MAX, Record, Rename, Settings, Table,
};

/// What a table has in old spellings.
pub(super) struct OldSpellings {
    /// The leases that are in use come last. If a kill interrupts the renames, some are left, and
    /// the next start does all the rest.
    pub(super) renames: Vec<Rename>,
    /// Whether one of those leases is held, pinned or in a cooldown.
    pub(super) has_lease_in_use: bool,
    has_settings: bool,
}

impl OldSpellings {
    /// Returns the scan, which no longer needs the table.
    pub(super) fn scan(table: &Table) -> impl FnOnce() -> OldSpellings + use<> {
        let has_settings = !namespace_changes(table.settings(), false).is_empty();
        let records = table.records();
        move || {
            let mut found: Vec<_> =
                records.all().filter_map(|it| Some((it.is_in_use(), rename_of(it)?))).collect();
            found.sort_by_key(|(is_in_use, _)| *is_in_use);
            let has_lease_in_use = found.last().is_some_and(|(is_in_use, _)| *is_in_use);
            let renames = found.into_iter().map(|(_, rename)| rename).collect();
            OldSpellings { renames, has_lease_in_use, has_settings }
        }
    }

    /// Whether a call could have a wrong result. A mere history is not worth an early upgrade.
    pub(super) fn any_matter(&self) -> bool {
        self.has_lease_in_use || self.has_settings
    }
}

/// The composed form of `text`, if that differs.
fn respelt<T>(text: &str, parse: fn(&str) -> Result<T, InvalidName>) -> Option<T> {
    match composed(text) {
        Cow::Borrowed(_) => None,
        Cow::Owned(text) => parse(&text).ok(),
    }
}

fn rename_of(record: Record<'_>) -> Option<Rename> {
    let texts = record.texts();
    let namespace = respelt(texts.namespace.as_str(), Namespace::parse);
    let name = respelt(texts.name, Name::parse);
    let spelling = |text| respelt(text, Holder::parse).and_then(|new| Some((Holder::parse(text).ok()?, new)));
    let spellings: Vec<_> = record.parties().filter_map(spelling).collect();
    if namespace.is_none() && name.is_none() && spellings.is_empty() {
        return None;
    }
    let from = record.view().key;
    let to = Key {
        namespace: namespace.unwrap_or_else(|| from.namespace.clone()),
        name: name.unwrap_or_else(|| from.name.clone()),
    };
    Some(Rename { from, to, spellings })
}

/// Copies the settings of namespaces to their composed names, unless those have their own. Unless
/// `keeps_old`, it also removes the originals.
pub(super) fn namespace_changes(settings: &Settings, keeps_old: bool) -> Vec<Change> {
    let mut changes = Vec::new();
    for (old, limits) in &settings.namespaces {
        let Some(new) = respelt(old.as_str(), Namespace::parse) else { continue };
        if !settings.namespaces.contains_key(&new) {
            changes.push(Change::Namespace(new, Some(*limits)));
        }
        if !keeps_old {
            changes.push(Change::Namespace(old.clone(), None));
        }
    }
    // The composed name always has this limit too.
    for old in settings.release_cooldown_limits.keys() {
        if respelt(old.as_str(), Namespace::parse).is_some() {
            changes.push(Change::ReleaseCooldownMax(old.clone(), RELEASE_COOLDOWN_MAX));
        }
    }
    changes
}
