//! The message of a denied operation. It uses only the request and the caller's own credential, so
//! it reveals nothing about stored state.

use lease::{Quoted, Role};

use super::operation::{Operation, Scope};
use super::principal::Principal;

const ASK: &str = "ask an operator for another token (`tenure token create`)";

/// The first part of a request that the credential does not allow.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause {
    /// The role never allows the operation.
    Role,
    Namespace,
    Lease,
    /// The name is reserved for etcd's leases.
    EtcdLease,
    Holder,
}

/// A denied operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Denial(String);

impl Denial {
    pub(super) fn new(principal: &Principal, operation: Operation, scope: Scope<'_>, cause: Cause) -> Denial {
        let rest = match (cause, scope) {
            (Cause::Namespace, _) => wrong_namespace(principal, scope),
            (Cause::Lease, _) => wrong_lease(principal, scope),
            (Cause::EtcdLease, _) => " a lease that is named etcd/ and 16 hexadecimal digits, because such \
                 names are reserved for etcd's clients: use another name"
                .to_owned(),
            (Cause::Holder, Scope::Lease { holder: Some(holder), .. }) => wrong_holder(principal, holder),
            (Cause::Role | Cause::Holder, _) => wrong_role(principal.role, operation),
        };
        let verb = match (operation, cause) {
            (Operation::History, Cause::Lease) => "read the history of",
            (Operation::History, _) => "read the history",
            (Operation::Wait, Cause::Lease) => "wait for",
            (_, Cause::Lease) => operation.as_str().trim_end_matches(" the job"),
            _ => operation.as_str(),
        };
        Denial(format!("{principal} may not {verb}{rest}"))
    }
}

fn wrong_role(role: Role, operation: Operation) -> String {
    match (role, operation) {
        (Role::App, Operation::ReleaseAny | Operation::TransferAny) => {
            " without the holder's instance, because the holder may still act on its grant: give the \
             secret instance of the claim (--instance), or revoke the grant"
                .to_owned()
        }
        (Role::App, Operation::RevokeNow) => {
            " with `now`, because the holder may still act on its grant: revoke without `now`, or ask an \
             operator"
                .to_owned()
        }
        _ => format!(", because the role {role} lacks that permission: {ASK}"),
    }
}

fn wrong_namespace(principal: &Principal, scope: Scope<'_>) -> String {
    let own = Quoted(principal.namespace.as_deref().unwrap_or_default());
    match scope.namespace() {
        Some(namespace) => format!(
            " in namespace {}: use the namespace {own} (TENURE_NAMESPACE), or {ASK}",
            Quoted(namespace)
        ),
        None => format!(", because that needs a credential for the whole cluster: {ASK}"),
    }
}

fn wrong_lease(principal: &Principal, scope: Scope<'_>) -> String {
    let target = match scope {
        Scope::Lease { name, .. } => format!("the lease {}", Quoted(name)),
        Scope::Prefix { prefix, .. } if !prefix.is_empty() => {
            format!("leases that start with {}", Quoted(prefix))
        }
        _ => "the whole namespace".to_owned(),
    };
    let roots: Vec<_> = if principal.role == Role::AppAdmin {
        vec![Quoted(&principal.name).to_string()]
    } else {
        principal.leases.iter().map(|root| Quoted(root).to_string()).collect()
    };
    let them = if roots.len() == 1 { "it" } else { "one of them" };
    format!(" {target}: use {} or a name under {them} (NAME/…), or {ASK}", roots.join(", "))
}

fn wrong_holder(principal: &Principal, holder: &str) -> String {
    let allowed = if principal.role == Role::Unit {
        format!("the holder {}", Quoted(&principal.name))
    } else {
        format!("one of its units, such as {}", Quoted(&format!("{}/0", principal.name)))
    };
    format!(
        " for the holder {}: use {allowed}, or ask an operator for a token of the role app, which \
         allows any holder",
        Quoted(holder)
    )
}
