//! Describes a call in the field `what` of its audit entry.

use api::calls::Call;
use api::wire::{
    ChangeMembers, ChangeNamespaces, ChangeTokens, Extend, Release, Revoke, Span, Step, TokenChange,
};
use auth::identity::{CallPermit, Caller, Operation, Scope};
use lease::CLUSTER_VERSION_KNOWN;

use super::Service;

impl Service {
    /// Adds the details of a call to its audit entry.
    pub(super) fn describe(&self, caller: &Caller, permit: CallPermit, call: &Call) -> CallPermit {
        match call {
            Call::Extend(extend) => self.describe_extend(caller, permit, extend),
            Call::Release(release) => describe_release(permit, release),
            Call::Revoke(Revoke { now: true, .. }) => permit.about("now"),
            Call::Members(ChangeMembers { change: Some(change), .. }) => {
                permit.about(format_args!("{change:?}"))
            }
            Call::Namespaces(ChangeNamespaces { change: Some(change), .. }) => {
                permit.about(format_args!("{change:?}"))
            }
            Call::Tokens(ChangeTokens { change: Some(change), .. }) => permit.about(token_change(change)),
            Call::ResumeGrants(_) => permit.about("resume grants"),
            Call::Upgrade(upgrade) => {
                let version = upgrade.to.unwrap_or(CLUSTER_VERSION_KNOWN);
                permit.about(format_args!("upgrade to cluster version {version}"))
            }
            _ => permit,
        }
    }

    /// Adds the details of a bulk step to its audit entry.
    pub(super) fn describe_step(&self, caller: &Caller, permit: CallPermit, step: &Step) -> CallPermit {
        match step {
            Step::Claim(_) => permit,
            Step::Extend(extend) => self.describe_extend(caller, permit, extend),
            Step::Release(release) => describe_release(permit, release),
        }
    }

    /// An extend is audited only if it sets a value. The entry omits the value, which may be secret.
    fn describe_extend(&self, caller: &Caller, permit: CallPermit, extend: &Extend) -> CallPermit {
        if extend.value.is_none() {
            return permit;
        }
        let scope = Scope::Lease { namespace: &extend.namespace, name: &extend.name, holder: None };
        let audit_entry = self.access_control.any_audit_entry(caller, Operation::Extend, scope);
        CallPermit { audit_entry, ..permit }.about("value")
    }
}

fn describe_release(permit: CallPermit, release: &Release) -> CallPermit {
    match release.cooldown_ms {
        None | Some(0) => permit,
        Some(millis) => permit.about(format_args!("cooldown {}", Span(millis))),
    }
}

fn token_change(change: &TokenChange) -> String {
    match change {
        TokenChange::Create(it) => {
            let of = it.namespace.as_deref().unwrap_or("every namespace");
            format!("create {}: {} {} of {of}", it.id, it.role, it.principal)
        }
        TokenChange::Revoke { id } => format!("revoke {id}"),
        TokenChange::Forget { id } => format!("forget {id}"),
    }
}
