//! Lists and changes namespace settings.

use std::sync::Arc;

use api::calls::Reply;
use api::wire::{ChangeNamespaces, NamespaceChange, Problem};
use lease::{Change, CredentialId, Namespace, NamespaceSettings, RELEASE_COOLDOWN_MAX, Settings, Ttl};

use super::settings::{SettingsUpdate, show};
use crate::service::replies::convert::namespaces_of;
use crate::service::{CallResult, Responder, Service, parse};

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
                changes: Box::new(move |settings| Ok(changes(settings, &namespace, &change))),
                credential,
                view,
                deadline,
            }
            .begin(responder),
            Err(problem) => responder.reject(problem),
        }
    }
}

fn view(settings: &Settings) -> CallResult {
    CallResult::Reply(Reply::Namespaces(namespaces_of(settings)))
}

/// The changes of the settings; `None` if nothing would change.
fn changes(settings: &Settings, namespace: &Namespace, change: &NamespaceChange) -> Option<Vec<Change>> {
    let mut changes = Vec::new();
    let limits = changed(settings.of(namespace), change);
    if limits != settings.of(namespace) {
        changes.push(Change::Namespace(namespace.clone(), Some(limits)));
    }
    let before = settings.release_cooldown_max(namespace);
    let kept = if change.from_defaults { RELEASE_COOLDOWN_MAX } else { before };
    let cooldown_max = change.release_cooldown_ms_max.map_or(kept, Ttl::from_millis);
    if cooldown_max != before {
        changes.push(Change::ReleaseCooldownMax(namespace.clone(), cooldown_max));
    }
    Some(changes).filter(|changes| !changes.is_empty())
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
