//! Authorization: one pure function, called for every protocol before anything is read or proposed.
//!
//! ```text
//!              claim extend     wait get check  list       revoke     see: members, change each
//!              release transfer watch history   count      pin unpin  tokens,       of these;
//!                                                                     namespaces    back up
//!  app         prefix           prefix          prefix     (1)        -             -
//!  unit        own              own             -          -          -             -
//!  reader      -                namespace       namespace  -          -             -
//!  app-admin   application      namespace       namespace  namespace  -             -
//!  auditor     -                namespace       namespace  -          cluster       -
//!  operator    namespace        namespace       namespace  namespace  cluster       cluster
//!  backup      -                -               -          -          -             back up
//! ```
//!
//! * *Prefix*: the app's leases in its namespace, with any holder. (1) An app may revoke these, but
//!   it cannot end a grant in which a holder may still believe: it cannot release without the
//!   instance, and its revoke with `now` ends only the cooldown of a release. It can forget a
//!   job and dismiss a problem, but cannot pin.
//! * *Own*: the leases of the unit's application in its namespace, with the unit itself as holder.
//! * *Application*: the leases of the app-admin's application in its namespace, with one of that
//!   application's units as holder (`mysql/0` for `mysql`).
//! * *Namespace*: the principal's namespace, or all namespaces if it has none.
//! * *Cluster*: allowed only for a principal without a namespace.
//!
//! Registering or running a job needs the right to claim its lease. A pause also needs that to revoke.
//!
//! A keyspace has no rights by prefix. Readers and auditors may read the keys of their namespace, and
//! app-admins and operators may also write them. Apps and units may do neither. Nor may they change a
//! lease that is named like an etcd lease, even if it is under their prefix: an application called
//! `etcd` could otherwise delete keys with a revoke, or forge such a lease with a claim.
//!
//! Everything else is denied. A principal's names are normalized, so a name in a call is normalized
//! where it is compared with one.
//!
//! Some calls identify a grant by its token and name no holder. For a unit, the service attaches
//! the unit's name, and the leader refuses the call if the grant has another holder. An app-admin
//! needs no such check, because it can revoke or pin any grant in its namespace anyway. On its
//! application's leases, however, it may name only that application's units. This includes the
//! successor in a revoke, because the app-admin could confirm that grant with an extend.

#[cfg(test)]
mod tests;

use input::spelling::composed;
use lease::{Role, is_under, keys};

use super::denial::{Cause, Denial};
use super::operation::{Operation, Scope};
use super::principal::{Principal, is_unit_of};

/// Checks that `principal` may perform `operation` on `scope`.
///
/// # Errors
/// The operation is denied.
pub fn authorize(principal: &Principal, operation: Operation, scope: Scope<'_>) -> Result<(), Denial> {
    let cause = if !fits(operation, scope) || !has_operation(principal.role, operation) {
        Cause::Role
    } else if !has_namespace(principal, scope) {
        Cause::Namespace
    } else if !has_lease(principal, operation, scope) {
        Cause::Lease
    } else if changes_etcd_lease_without_keys(principal.role, operation, scope) {
        Cause::EtcdLease
    } else if !has_holder(principal, operation, scope) {
        Cause::Holder
    } else {
        return Ok(());
    };
    Err(Denial::new(principal, operation, scope, cause))
}

/// Whether the scope suits the operation. Cluster operations need the cluster scope, and other
/// operations must not have it. Only reads may have a prefix. Keys belong to one whole namespace.
/// A mismatch is a bug in the calling code, and the operation is denied.
fn fits(operation: Operation, scope: Scope<'_>) -> bool {
    operation.is_of_the_cluster() == (scope == Scope::Cluster)
        && (operation.is_read() || !matches!(scope, Scope::Prefix { .. }))
        && (!operation.is_of_keys() || matches!(scope, Scope::Namespace(Some(_))))
}

/// Whether the role may perform the operation on anything.
fn has_operation(role: Role, operation: Operation) -> bool {
    use Operation::{Backup, Claim, Count, EndCooldown, Extend, List, ReadKeys, Release, Revoke, Transfer};
    if matches!(operation, Operation::PauseJob | Operation::ResumeJob) && !has_operation(role, Revoke) {
        return false;
    }
    let is_read = operation.is_read();
    match role {
        Role::App => {
            is_read
                || operation.steers_job()
                || matches!(
                    operation,
                    Claim
                        | Extend
                        | Release
                        | Transfer
                        | Revoke
                        | EndCooldown
                        | Operation::ForgetJob
                        | Operation::Dismiss
                )
        }
        Role::Unit => operation.is_holders() || (is_read && !matches!(operation, List | Count)),
        Role::Reader => is_read || operation == ReadKeys,
        Role::AppAdmin => is_read || operation.is_holders() || operation.manages() || operation.is_of_keys(),
        Role::Auditor => is_read || operation == ReadKeys || operation.is_read_of_the_cluster(),
        Role::Operator => true,
        Role::Backup => operation == Backup,
    }
}

/// Whether the scope lies in the principal's namespace.
fn has_namespace(principal: &Principal, scope: Scope<'_>) -> bool {
    let Some(own) = principal.namespace.as_deref() else { return true };
    scope.namespace().is_some_and(|namespace| composed(namespace) == own)
}

/// Whether the principal may perform the operation on the leases of the scope.
fn has_lease(principal: &Principal, operation: Operation, scope: Scope<'_>) -> bool {
    match (principal.role, scope) {
        (Role::App | Role::Unit, Scope::Lease { name, .. }) => principal.owns(name),
        (Role::App, Scope::Prefix { prefix, .. }) => {
            let start = composed(prefix);
            principal.owns(prefix) || principal.leases.iter().any(|root| root.starts_with(&*start))
        }
        (Role::App | Role::Unit, _) => false,
        (Role::AppAdmin, _) if operation.is_holders() => {
            matches!(scope, Scope::Lease { name, .. } if is_under(&principal.name, &composed(name)))
        }
        _ => true,
    }
}

/// Whether a role that may not write keys would change an etcd lease. No other spelling normalizes
/// to the name of one.
fn changes_etcd_lease_without_keys(role: Role, operation: Operation, scope: Scope<'_>) -> bool {
    !has_operation(role, Operation::WriteKeys)
        && operation.changes()
        && matches!(scope, Scope::Lease { name, .. } if keys::lease_id(name).is_some())
}

/// Whether the principal may name the scope's holder or successor.
fn has_holder(principal: &Principal, operation: Operation, scope: Scope<'_>) -> bool {
    let Scope::Lease { name, holder: Some(holder), .. } = scope else { return true };
    match principal.role {
        Role::Unit => composed(holder) == *principal.name,
        Role::AppAdmin if !operation.is_read() && is_under(&principal.name, &composed(name)) => {
            is_unit_of(&principal.name, &composed(holder))
        }
        _ => true,
    }
}
