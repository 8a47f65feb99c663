// promise:access-control

use super::*;
use crate::identity::Source;

fn who(role: Role, namespace: Option<&str>) -> Principal {
    let leases = if matches!(role, Role::Unit | Role::App) { vec!["mysql".into()] } else { Vec::new() };
    let namespace = namespace.map(Into::into);
    let name = if role == Role::AppAdmin { "mysql" } else { "mysql/0" };
    Principal {
        name: name.into(),
        role,
        namespace,
        leases,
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
    let mut scopes =
        vec![Scope::Cluster, Scope::Namespace(None), Scope::Prefix { namespace: None, prefix: "" }];
    for namespace in ["mine", "theirs"] {
        scopes.push(Scope::Namespace(Some(namespace)));
        for prefix in ["", "my", "mysql", "mysql/", "mysql/b", "mysql2", "redis"] {
            scopes.push(Scope::Prefix { namespace: Some(namespace), prefix });
        }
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
    ReadsKeys,
    WritesKeys,
}

fn column(operation: Operation) -> Column {
    match operation {
        Operation::Claim
        | Operation::Extend
        | Operation::Release
        | Operation::ReleaseAny
        | Operation::Transfer
        | Operation::TransferAny
        | Operation::RegisterJob
        | Operation::RunJob
        | Operation::PauseJob
        | Operation::ResumeJob => Column::Holders,
        Operation::Wait | Operation::Get | Operation::Check | Operation::Watch | Operation::History => {
            Column::SeesOne
        }
        Operation::List | Operation::Count => Column::SeesMany,
        Operation::Revoke
        | Operation::RevokeNow
        | Operation::EndCooldown
        | Operation::Pin
        | Operation::Unpin
        | Operation::Dismiss
        | Operation::ForgetJob => Column::Manages,
        Operation::Members | Operation::Namespaces | Operation::Tokens => Column::SeesCluster,
        Operation::ChangeMembers
        | Operation::Backup
        | Operation::ChangeNamespaces
        | Operation::ChangeTokens => Column::ChangesCluster,
        Operation::ReadKeys => Column::ReadsKeys,
        Operation::WriteKeys => Column::WritesKeys,
    }
}

/// An independent implementation of the table.
fn expected(role: Role, scoped: bool, operation: Operation, scope: Scope<'_>) -> bool {
    use Column::*;
    let (of_cluster, mine, mysqls, held_by) = match scope {
        Scope::Cluster => (true, false, false, None),
        Scope::Prefix { .. } if !matches!(column(operation), SeesOne | SeesMany) => return false,
        Scope::Namespace(namespace) | Scope::Prefix { namespace, .. } => {
            (false, namespace == Some("mine"), false, None)
        }
        Scope::Lease { namespace, name, holder } => {
            let mine = namespace == "mine";
            (false, mine, mine && matches!(name, "mysql" | "mysql/backup"), holder)
        }
    };
    let own = mysqls && matches!(held_by, None | Some("mysql/0"));
    let its_units = mysqls && matches!(held_by, None | Some("mysql/0" | "mysql/1" | "mysql/10"));
    let inside = !of_cluster && (mine || !scoped);
    let whole = of_cluster && !scoped;
    let may_match =
        mine && matches!(scope, Scope::Prefix { prefix, .. } if !matches!(prefix, "mysql2" | "redis"));
    let keyspace = inside && matches!(scope, Scope::Namespace(Some(_)));
    match (role, column(operation)) {
        (Role::Reader | Role::Auditor, ReadsKeys) => keyspace,
        (Role::AppAdmin | Role::Operator, ReadsKeys | WritesKeys) => keyspace,
        (_, ReadsKeys | WritesKeys) => false,
        (Role::App, Holders) => {
            mysqls && !matches!(operation, Operation::ReleaseAny | Operation::TransferAny)
        }
        (Role::App, Manages) => {
            mysqls
                && matches!(
                    operation,
                    Operation::Revoke | Operation::EndCooldown | Operation::ForgetJob | Operation::Dismiss
                )
        }
        (Role::App, SeesOne | SeesMany) => mysqls || may_match,
        (Role::App, SeesCluster | ChangesCluster) => false,
        (Role::Unit, Holders | SeesOne) => {
            own && !matches!(operation, Operation::PauseJob | Operation::ResumeJob)
        }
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
    for &role in Role::KNOWN {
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
fn denial_names_what_was_wrong() {
    let lease = |namespace, name, holder| Scope::Lease { namespace, name, holder: Some(holder) };
    let own = lease("mine", "mysql", "mysql/0");
    for (role, operation, scope, words) in [
        (
            Role::Unit,
            Operation::Claim,
            lease("mine", "mysql", "pod-7"),
            r#"holder "pod-7": use the holder "mysql/0""#,
        ),
        (
            Role::AppAdmin,
            Operation::Claim,
            lease("mine", "mysql", "pod-7"),
            r#"holder "pod-7": use one of its units"#,
        ),
        (
            Role::Unit,
            Operation::Claim,
            lease("mine", "redis", "mysql/0"),
            r#"the lease "redis": use "mysql""#,
        ),
        (
            Role::App,
            Operation::Get,
            lease("default", "mysql", "a"),
            r#"namespace "default": use the namespace "mine""#,
        ),
        (
            Role::App,
            Operation::List,
            Scope::Prefix { namespace: Some("mine"), prefix: "r" },
            r#"start with "r""#,
        ),
        (Role::App, Operation::ReleaseAny, own, "release without the holder's instance"),
        (Role::App, Operation::RevokeNow, own, "revoke with `now`"),
        (Role::App, Operation::Pin, own, "the role app lacks"),
        (Role::Operator, Operation::Tokens, Scope::Cluster, "a credential for the whole cluster"),
    ] {
        let denied = authorize(&who(role, Some("mine")), operation, scope).unwrap_err().to_string();
        assert!(denied.contains(words), "{denied}");
    }
}

#[test]
fn unit_owns_the_lease_of_its_application() {
    let by_certificate = Source::Certificate { until: 9 };
    let unit = Principal::unit("mysql/0", "m", by_certificate);
    assert_eq!(unit.leases, ["mysql"]);
    assert_eq!(Principal::unit("cron", "m", by_certificate).leases, ["cron"]);
    assert_eq!(Principal::unit("a/b/0", "m", by_certificate).leases, ["a/b"]);
}
