//! Authorization: one pure function, called for every protocol before anything is read or proposed.
//!
//! ```text
//!              claim extend     wait get check  list       revoke     see: members, change each
//!              release transfer watch history   count      pin unpin  tokens,       of these;
//!                                                                     namespaces    back up
//!  unit        own              own             -          -          -             -
//!  reader      -                namespace       namespace  -          -             -
//!  app-admin   application      namespace       namespace  namespace  -             -
//!  auditor     -                namespace       namespace  -          cluster       -
//!  operator    namespace        namespace       namespace  namespace  cluster       cluster
//!  backup      -                -               -          -          -             back up
//! ```
//!
//! * *Own*: the leases of the unit's application in its namespace, with the unit itself as holder.
//! * *Application*: the leases of the app-admin's application in its namespace, with one of that
//!   application's units as holder (`mysql/0` for `mysql`).
//! * *Namespace*: the principal's namespace, or all namespaces if it has none.
//! * *Cluster*: allowed only for a principal without a namespace.
//!
//! Everything else is denied. A principal's names are normalized, so a name in a call is normalized
//! where it is compared with one.
//!
//! Some calls identify a grant by its token and name no holder. For a unit, the service attaches
//! the unit's name, and the leader refuses the call if the grant has another holder. An app-admin
//! needs no such check, because it can revoke or pin any grant in its namespace anyway. On its
//! application's leases, however, it may name only that application's units. This includes the
//! successor in a revoke, because the app-admin could confirm that grant with an extend.

use std::fmt;

use lease::{Quoted, Role};

use super::Principal;
use super::principal::is_unit_of;
use crate::spelling::composed;

macro_rules! operations {
    ($($(#[$doc:meta])* $name:ident = $words:literal;)*) => {
        /// An operation that needs authorization.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Operation { $($(#[$doc])* $name,)* }

        impl Operation {
            /// All operations, so that tests cannot miss one.
            #[cfg(test)]
            pub(crate) const ALL: &[Operation] = &[$(Operation::$name,)*];

            /// The operation's name in error messages and the audit log.
            pub(crate) const fn as_str(self) -> &'static str {
                match self { $(Operation::$name => $words,)* }
            }
        }
    };
}

operations! {
    /// Claim a lease, or queue for it.
    Claim = "claim";
    /// Extend a grant.
    Extend = "extend";
    /// End a grant.
    Release = "release";
    /// Transfer a grant to another holder.
    Transfer = "transfer";
    /// Revoke a grant.
    Revoke = "revoke";
    /// Keep a lease from expiring.
    Pin = "pin";
    /// Remove a pin.
    Unpin = "unpin";
    /// Wait until a lease is free.
    Wait = "wait";
    /// Read one lease.
    Get = "get";
    /// Check a fencing token.
    Check = "check";
    /// List leases.
    List = "list";
    /// Count leases.
    Count = "count";
    /// Read how grants ended.
    History = "history";
    /// Stream changes.
    Watch = "watch";
    /// List the members.
    Members = "see members";
    /// Change the members.
    ChangeMembers = "change members";
    /// Download the whole state.
    Backup = "back up";
    /// List namespace settings.
    Namespaces = "see namespaces";
    /// Change namespace settings. This is cluster-wide, so that a namespace's operators cannot
    /// raise their own quotas.
    ChangeNamespaces = "change namespaces";
    /// List client tokens.
    Tokens = "see tokens";
    /// Create, revoke or forget client tokens.
    ChangeTokens = "change tokens";
}

/// The target of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope<'a> {
    /// The cluster.
    Cluster,
    /// One namespace, or all if `None`.
    Namespace(Option<&'a str>),
    /// One lease.
    Lease {
        /// Its namespace.
        namespace: &'a str,
        /// Its name.
        name: &'a str,
        /// The holder or successor, if the call names one.
        holder: Option<&'a str>,
    },
}

/// A denied operation. It describes only the request and reveals nothing about stored state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{principal} may not {operation} that: ask an operator for a token with this permission (`tenure \
     token create`)"
)]
pub(crate) struct Denial {
    operation: Operation,
    principal: String,
}

/// Checks that `principal` may perform `operation` on `scope`.
///
/// # Errors
/// The operation is denied.
pub(crate) fn authorize(principal: &Principal, operation: Operation, scope: Scope<'_>) -> Result<(), Denial> {
    let here = is_within(principal, scope);
    let may = match principal.role {
        Role::Unit => {
            let of_one = is_read(operation) && !matches!(operation, Operation::List | Operation::Count);
            here && owns(principal, scope) && (is_holders(operation) || of_one)
        }
        Role::Reader => here && is_read(operation),
        Role::AppAdmin => {
            let manages = matches!(operation, Operation::Revoke | Operation::Pin | Operation::Unpin);
            let may = match scope {
                Scope::Lease { name, holder, .. } if is_under(&principal.name, name) => {
                    let is_its_units =
                        holder.is_none_or(|holder| is_unit_of(&principal.name, &composed(holder)));
                    is_its_units && (manages || is_holders(operation))
                }
                _ => manages,
            };
            here && (is_read(operation) || may)
        }
        Role::Auditor => {
            here && (is_read(operation)
                || matches!(operation, Operation::Members | Operation::Namespaces | Operation::Tokens))
        }
        Role::Operator => here,
        Role::Backup => here && operation == Operation::Backup,
    };
    if may && fits(operation, scope) {
        Ok(())
    } else {
        Err(Denial { operation, principal: principal.to_string() })
    }
}

/// Whether this is an operation of a holder.
fn is_holders(operation: Operation) -> bool {
    matches!(operation, Operation::Claim | Operation::Extend | Operation::Release | Operation::Transfer)
}

fn is_read(operation: Operation) -> bool {
    use Operation::{Check, Count, Get, History, List, Wait, Watch};
    matches!(operation, Wait | Get | Check | History | Watch | List | Count)
}

fn is_of_the_cluster(operation: Operation) -> bool {
    use Operation::{Backup, ChangeMembers, ChangeNamespaces, ChangeTokens, Members, Namespaces, Tokens};
    matches!(
        operation,
        Members | ChangeMembers | Backup | Namespaces | ChangeNamespaces | Tokens | ChangeTokens
    )
}

/// Whether the scope suits the operation. Cluster operations need the cluster scope, and other
/// operations must not have it. A mismatch is a bug in the calling code, and the operation is
/// denied.
fn fits(operation: Operation, scope: Scope<'_>) -> bool {
    is_of_the_cluster(operation) == (scope == Scope::Cluster)
}

/// Whether the scope lies in the principal's namespace.
fn is_within(principal: &Principal, scope: Scope<'_>) -> bool {
    let Some(own) = principal.namespace.as_deref() else { return true };
    match scope {
        Scope::Cluster | Scope::Namespace(None) => false,
        Scope::Namespace(Some(namespace)) | Scope::Lease { namespace, .. } => composed(namespace) == own,
    }
}

/// Whether the scope is one of the unit's leases and names no other holder.
fn owns(principal: &Principal, scope: Scope<'_>) -> bool {
    let (Scope::Lease { name, holder, .. }, Some(own)) = (scope, principal.lease.as_deref()) else {
        return false;
    };
    is_under(own, name) && holder.is_none_or(|holder| composed(holder) == *principal.name)
}

/// Whether `name` equals `own` or starts with `own/`.
fn is_under(own: &str, name: &str) -> bool {
    composed(name).strip_prefix(own).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Operation {
    /// Whether the operation counts as a change for auditing.
    pub(crate) fn changes(self) -> bool {
        !is_read(self) && !matches!(self, Operation::Members | Operation::Namespaces | Operation::Tokens)
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Scope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scope::Cluster => f.write_str("the cluster"),
            Scope::Namespace(None) => f.write_str("every namespace"),
            Scope::Namespace(Some(namespace)) => write!(f, "namespace {}", Quoted(namespace)),
            Scope::Lease { namespace, name, .. } => write!(f, "{} {}", Quoted(namespace), Quoted(name)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Source;

    fn who(role: Role, namespace: Option<&str>) -> Principal {
        let lease = (role == Role::Unit).then(|| "mysql".into());
        let namespace = namespace.map(Into::into);
        let name = if role == Role::AppAdmin { "mysql" } else { "mysql/0" };
        Principal {
            name: name.into(),
            role,
            namespace,
            lease,
            claims_per_second: None,
            source: Source::Certificate { until: 9 },
        }
    }

    /// Holder names: units of mysql, and lookalikes.
    const HOLDERS: [Option<&str>; 14] = [
        None,
        Some("mysql/0"),
        Some("mysql/1"),
        Some("mysql/10"),
        Some("mysql"),
        Some("mysql/"),
        Some("mysql/0/x"),
        Some("mysql/0/1"),
        Some("mysql/01"),
        Some("mysql/+1"),
        Some("mysql/x"),
        Some("mysql2/0"),
        Some("redis/0"),
        Some("0"),
    ];

    /// One scope for each case that the rules distinguish.
    fn scopes() -> Vec<Scope<'static>> {
        let mut scopes = vec![Scope::Cluster, Scope::Namespace(None)];
        for namespace in ["mine", "theirs"] {
            scopes.push(Scope::Namespace(Some(namespace)));
            for name in ["mysql", "mysql/backup", "mysql2", "redis", "my"] {
                for holder in HOLDERS {
                    scopes.push(Scope::Lease { namespace, name, holder });
                }
            }
        }
        scopes
    }

    /// A column of the table in the module documentation. A new operation does not compile until it
    /// has a column.
    #[derive(PartialEq)]
    enum Column {
        Holders,
        SeesOne,
        SeesMany,
        Manages,
        SeesCluster,
        ChangesCluster,
    }

    fn column(operation: Operation) -> Column {
        match operation {
            Operation::Claim | Operation::Extend | Operation::Release | Operation::Transfer => {
                Column::Holders
            }
            Operation::Wait | Operation::Get | Operation::Check | Operation::Watch | Operation::History => {
                Column::SeesOne
            }
            Operation::List | Operation::Count => Column::SeesMany,
            Operation::Revoke | Operation::Pin | Operation::Unpin => Column::Manages,
            Operation::Members | Operation::Namespaces | Operation::Tokens => Column::SeesCluster,
            Operation::ChangeMembers
            | Operation::Backup
            | Operation::ChangeNamespaces
            | Operation::ChangeTokens => Column::ChangesCluster,
        }
    }

    /// An independent implementation of the table.
    fn expected(role: Role, scoped: bool, operation: Operation, scope: Scope<'_>) -> bool {
        use Column::*;
        let (of_cluster, mine, mysqls, held_by) = match scope {
            Scope::Cluster => (true, false, false, None),
            Scope::Namespace(namespace) => (false, namespace == Some("mine"), false, None),
            Scope::Lease { namespace, name, holder } => {
                let mine = namespace == "mine";
                (false, mine, mine && matches!(name, "mysql" | "mysql/backup"), holder)
            }
        };
        let own = mysqls && matches!(held_by, None | Some("mysql/0"));
        let its_units = mysqls && matches!(held_by, None | Some("mysql/0" | "mysql/1" | "mysql/10"));
        let inside = !of_cluster && (mine || !scoped);
        let whole = of_cluster && !scoped;
        match (role, column(operation)) {
            (Role::Unit, Holders | SeesOne) => own,
            (Role::AppAdmin, Holders) => its_units,
            (Role::AppAdmin, Manages) => inside && (!mysqls || its_units),
            (Role::Operator, Holders | Manages) => inside,
            (Role::Reader | Role::AppAdmin | Role::Auditor | Role::Operator, SeesOne | SeesMany) => inside,
            (Role::Auditor, SeesCluster) | (Role::Operator, SeesCluster | ChangesCluster) => whole,
            (Role::Backup, ChangesCluster) => whole && operation == Operation::Backup,
            (Role::Backup, _) => false,
            (Role::Unit, SeesMany | Manages)
            | (Role::Reader | Role::Auditor, Holders)
            | (Role::Reader | Role::Auditor, Manages)
            | (Role::Unit | Role::Reader | Role::AppAdmin, SeesCluster)
            | (Role::Unit | Role::Reader | Role::AppAdmin | Role::Auditor, ChangesCluster) => false,
        }
    }

    #[test]
    fn every_role_matches_the_permission_table() {
        let (mut allowed, mut denied) = (0, 0);
        for role in Role::ALL {
            for namespace in [Some("mine"), None] {
                if namespace.is_none() && role.needs_namespace() {
                    continue;
                }
                let principal = who(role, namespace);
                for &operation in Operation::ALL {
                    for scope in scopes() {
                        let may = authorize(&principal, operation, scope).is_ok();
                        let should = expected(role, namespace.is_some(), operation, scope);
                        assert_eq!(may, should, "{principal}: {operation} {scope:?}");
                        if may { allowed += 1 } else { denied += 1 }
                    }
                }
            }
        }
        assert!(allowed > 1_000 && denied > 3_000, "{allowed} allowed, {denied} denied");
    }

    #[test]
    fn names_are_compared_after_normalization() {
        let unit = Principal::unit("bu\u{308}ro/0", "\u{e4}", Source::Certificate { until: 9 });
        for (namespace, name, holder) in
            [("\u{e4}", "b\u{fc}ro", "b\u{fc}ro/0"), ("a\u{308}", "bu\u{308}ro", "bu\u{308}ro/0")]
        {
            let scope = Scope::Lease { namespace, name, holder: Some(holder) };
            assert_eq!(authorize(&unit, Operation::Claim, scope), Ok(()));
            let scope = Scope::Lease { namespace, name, holder: Some("buro/0") };
            assert!(authorize(&unit, Operation::Claim, scope).is_err());
        }
    }

    #[test]
    fn name_that_is_not_compared_is_not_normalized() {
        let scope = Scope::Lease { namespace: "mine", name: "bu\u{308}ro", holder: Some("bu\u{308}ro/0") };
        let operator = who(Role::Operator, Some("mine"));
        let counted = allocation_counter::measure(|| authorize(&operator, Operation::Claim, scope).unwrap());
        assert_eq!(counted.count_total, 0);
    }

    #[test]
    fn denial_reveals_nothing_about_the_lease() {
        let unit = who(Role::Unit, Some("mine"));
        let scope = Scope::Lease { namespace: "mine", name: "redis", holder: None };
        let denied = authorize(&unit, Operation::Get, scope).unwrap_err().to_string();
        assert!(denied.starts_with("unit \"mysql/0\" of namespace \"mine\" may not get that"), "{denied}");
    }

    #[test]
    fn unit_owns_the_lease_of_its_application() {
        let by_certificate = Source::Certificate { until: 9 };
        let unit = Principal::unit("mysql/0", "m", by_certificate);
        assert_eq!(unit.lease.as_deref(), Some("mysql"));
        assert_eq!(Principal::unit("cron", "m", by_certificate).lease.as_deref(), Some("cron"));
        assert_eq!(Principal::unit("a/b/0", "m", by_certificate).lease.as_deref(), Some("a/b"));
    }
}
