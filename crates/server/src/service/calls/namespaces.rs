//! Lists and changes namespace settings.
//!
//! Earlier versions stored namespace names without normalizing them ([`crate::spelling`]). Such
//! settings are copied to the normalized name, which all calls use. Both copies are changed
//! together, because the old one still governs leases stored under the old name.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::calls::Reply;
use api::wire::{ChangeNamespaces, NamespaceChange, Problem};
use lease::{
    COOLDOWN_LIMIT_SINCE, Change, CredentialId, DEADLINE_DEFAULT, Namespace, NamespaceSettings,
    RELEASE_COOLDOWN_MAX, Settings, Ttl,
};

use super::settings::{SettingsUpdate, show};
use crate::service::replies::convert::namespaces_of;
use crate::service::replies::refusals::version_too_low;
use crate::service::responder::NoResponder;
use crate::service::{CallResult, Responder, Service, parse};
use crate::spelling::is_same;

/// Every cluster version supports namespace settings. A limit for cooldowns needs a higher version,
/// but does not raise it: an upgrade rules out a rollback, so the operator must ask for it.
const SINCE: u32 = 0;

impl Service {
    pub(in crate::service) fn namespaces(
        &self,
        credential: Option<CredentialId>,
        request: ChangeNamespaces,
        responder: impl Responder,
    ) {
        let parsed = || -> Result<_, Problem> {
            let change = request.change.map(|change| Ok((parse::namespace(&change.namespace)?, change)));
            Ok((parse::deadline(request.deadline_ms)?, change.transpose()?))
        };
        match parsed() {
            Ok((deadline, None)) => show(&self.backend, view, deadline, responder),
            Ok((deadline, Some((namespace, change)))) => SettingsUpdate {
                backend: Arc::clone(&self.backend),
                changes: Box::new(move |settings| changes(settings, &namespace, &change)),
                credential,
                since: SINCE,
                view,
                deadline,
            }
            .begin(responder),
            Err(problem) => responder.reject(problem),
        }
    }
}

impl Service {
    /// On the leader, copies settings from legacy spellings to normalized names that have none.
    pub(in crate::service) fn copy_namespaces(&self) {
        let mut is_any = false;
        self.backend.peek(&mut |table, _| is_any = !missing(table.settings()).is_empty());
        if is_any && self.status().leads {
            let update = SettingsUpdate {
                backend: Arc::clone(&self.backend),
                changes: Box::new(|settings| {
                    Ok(Some(missing(settings)).filter(|missing| !missing.is_empty()))
                }),
                credential: None,
                since: SINCE,
                view,
                deadline: DEADLINE_DEFAULT,
            };
            update.begin(NoResponder);
        }
    }
}

fn view(settings: &Settings) -> CallResult {
    CallResult::Reply(Reply::Namespaces(namespaces_of(settings)))
}

/// The changes that add the missing copies under normalized names.
fn missing(settings: &Settings) -> Vec<Change> {
    let spelt = settings.namespaces.iter().filter(|(namespace, _)| !namespace.as_str().is_ascii());
    let composed =
        spelt.filter_map(|(namespace, it)| Some((parse::namespace(namespace.as_str()).ok()?, *it)));
    let composed = composed.filter(|(namespace, _)| !settings.namespaces.contains_key(namespace));
    composed.map(|(namespace, it)| Change::Namespace(namespace, Some(it))).collect()
}

/// The changes needed for each stored spelling; `None` if nothing would change.
fn changes(
    settings: &Settings,
    namespace: &Namespace,
    change: &NamespaceChange,
) -> Result<Option<Vec<Change>>, Problem> {
    let stored = |other: &&Namespace| is_same(other.as_str(), namespace.as_str());
    let mut spellings: BTreeSet<&Namespace> = settings.namespaces.keys().filter(stored).collect();
    let before = if settings.namespaces.contains_key(namespace) {
        settings.of(namespace)
    } else {
        spellings.first().map_or_else(NamespaceSettings::default, |stored| settings.of(stored))
    };
    let after = changed(before, change);
    spellings.insert(namespace);
    spellings.extend(settings.release_cooldown_limits.keys().filter(stored));
    let kept =
        if change.from_defaults { RELEASE_COOLDOWN_MAX } else { settings.release_cooldown_max(namespace) };
    let cooldown_max = change.release_cooldown_ms_max.map_or(kept, Ttl::from_millis);
    if cooldown_max != RELEASE_COOLDOWN_MAX && settings.cluster_version < COOLDOWN_LIMIT_SINCE {
        return Err(version_too_low(COOLDOWN_LIMIT_SINCE, settings.cluster_version));
    }
    let mut changes = Vec::new();
    for spelling in spellings {
        if settings.of(spelling) != after {
            changes.push(Change::Namespace(spelling.clone(), Some(after)));
        }
        if settings.release_cooldown_max(spelling) != cooldown_max {
            changes.push(Change::ReleaseCooldownMax(spelling.clone(), cooldown_max));
        }
    }
    Ok(Some(changes).filter(|changes| !changes.is_empty()))
}

/// Applies a change without validating it. The table checks the bounds.
fn changed(before: NamespaceSettings, change: &NamespaceChange) -> NamespaceSettings {
    let before = if change.from_defaults { NamespaceSettings::default() } else { before };
    NamespaceSettings {
        ttl_min: change.ttl_ms_min.map_or(before.ttl_min, Ttl::from_millis),
        ttl_max: change.ttl_ms_max.map_or(before.ttl_max, Ttl::from_millis),
        cooldown: change.cooldown_ms.map_or(before.cooldown, Ttl::from_millis),
        leases_max: change.leases_max.unwrap_or(before.leases_max),
        history_max: change.history_max.unwrap_or(before.history_max),
    }
}
