//! Tests credentials in the settings: version gating, validation, snapshots and recovery.

use lease::batches::{Batch, Command, Request};
use lease::*;

pub(crate) fn credential(role: Role, namespace: Option<&str>) -> Credential {
    Credential {
        hash: SecretHash([7; 32]),
        principal: Holder::parse("mysql/0").unwrap(),
        role,
        namespace: namespace.map(|namespace| Namespace::parse(namespace).unwrap()),
        lease: None,
        leases: Vec::new(),
        audience: 1,
        created_ms: None,
        expires: Some(9),
        revoked: false,
        claims_per_second: Some(3),
    }
}

pub(crate) fn set(table: &mut Table, changes: Vec<Change>) -> Outcome {
    let command = Command::Set { version: table.settings().version, changes };
    let requests = vec![Request::new(None, command)];
    let batch = Batch::new(1, Time::ZERO, 0, requests);
    table.apply_batch(1, &batch).outcomes.remove(0)
}

pub(crate) fn put(id: u64, credential: Credential) -> Change {
    Change::Credential(CredentialId(id), Some(credential))
}

fn known() -> Table {
    let mut table = Table::new(0);
    let unit = put(1, credential(Role::Unit, Some("prod")));
    let reader = put(2, credential(Role::Reader, None));
    let changes = vec![Change::ClusterVersion(CREDENTIALS_SINCE), unit, reader];
    assert_eq!(set(&mut table, changes), Outcome::Set { version: 1 });
    table
}

fn refused(outcome: &Outcome) -> &str {
    match outcome {
        Outcome::Refused(Refusal::Settings(why)) => why,
        other => panic!("not refused: {other:?}"),
    }
}

#[test]
fn credentials_require_their_cluster_version() {
    let mut table = Table::new(0);
    let outcome = set(&mut table, vec![put(1, credential(Role::Operator, None))]);
    assert!(refused(&outcome).contains("credentials need 1"), "{outcome:?}");
    assert!(table.settings().credentials.is_empty());
}

/// An older member would fail to decode the role, and stop.
#[test]
fn backup_role_waits_for_its_cluster_version() {
    let mut table = known();
    let backup = put(3, credential(Role::Backup, None));
    let outcome = set(&mut table, vec![backup.clone()]);
    assert!(refused(&outcome).contains("role backup need 2"), "{outcome:?}");
    let outcome = set(&mut table, vec![Change::ClusterVersion(BACKUP_ROLE_SINCE), backup]);
    assert_eq!(outcome, Outcome::Set { version: 2 });
    let scoped = set(&mut table, vec![put(4, credential(Role::Backup, Some("prod")))]);
    assert!(refused(&scoped).contains("leave it out"), "{scoped:?}");
}

#[test]
fn app_role_waits_for_its_cluster_version_and_survives_a_snapshot() {
    let mut table = known();
    let with_leases = |count: usize| {
        let leases = (0..count).map(|number| Name::parse(&format!("l{number}")).unwrap()).collect();
        put(3, Credential { leases, ..credential(Role::App, Some("prod")) })
    };
    let outcome = set(&mut table, vec![Change::ClusterVersion(APP_ROLE_SINCE - 1), with_leases(2)]);
    assert!(refused(&outcome).contains("role app need 5"), "{outcome:?}");
    let outcome = set(&mut table, vec![Change::ClusterVersion(APP_ROLE_SINCE), with_leases(APP_LEASES_MAX)]);
    assert_eq!(outcome, Outcome::Set { version: 2 });
    let outcome = set(&mut table, vec![with_leases(APP_LEASES_MAX + 1)]);
    assert!(refused(&outcome).contains("17 leases, and the limit is 16"), "{outcome:?}");
    let thawed = Table::thaw(table.freeze().sections().map(Ok)).unwrap();
    assert_eq!(thawed.settings(), table.settings());
}

#[test]
fn inconsistent_credential_is_rejected() {
    let mut table = known();
    let nowhere = credential(Role::Unit, None);
    let owner = Credential { lease: Some(Name::parse("db").unwrap()), ..credential(Role::Reader, None) };
    let never = Credential { claims_per_second: Some(0), ..credential(Role::Reader, None) };
    for (wrong, words) in [
        (nowhere, "role unit has no namespace"),
        (Credential { leases: owner.lease.iter().cloned().collect(), ..never.clone() }, "only an app has"),
        (owner, "only a unit has"),
        (never, "claims_per_second is 0"),
    ] {
        let outcome = set(&mut table, vec![put(3, wrong)]);
        assert!(refused(&outcome).contains(words), "{outcome:?}");
    }
    assert_eq!(table.settings().credentials.len(), 2);
}

#[test]
fn snapshot_has_a_credentials_section_only_if_needed() {
    let table = known();
    let sections: Vec<Vec<u8>> = table.freeze().sections().collect();
    let thawed = Table::thaw(sections.iter().cloned().map(Ok)).unwrap();
    assert_eq!(thawed.settings(), table.settings());
    assert_eq!(thawed.freeze().sections().collect::<Vec<_>>(), sections);
    assert_eq!(sections.iter().filter(|section| section[0] == 7).count(), 1);
    // Older versions can read the snapshot of a table without credentials.
    assert!(Table::new(0).freeze().sections().all(|section| section[0] != 7));
}

#[test]
fn snapshot_with_invalid_credentials_is_rejected() {
    let sections: Vec<Vec<u8>> = known().freeze().sections().collect();
    let thaw = |sections: Vec<Vec<u8>>| Table::thaw(sections.into_iter().map(Ok)).is_ok();
    assert!(thaw(sections.clone()));
    let at = sections.iter().position(|section| section[0] == 7).unwrap();
    // Zero the cluster version. It is stored in the previous section, after the settings version.
    let mut older = sections.clone();
    older[at - 1][6 + 8] = 0;
    assert!(!thaw(older), "below their cluster version");
    let mut twice = sections.clone();
    twice.insert(at, sections[at].clone());
    assert!(!thaw(twice), "an id twice");
    let mut late = sections.clone();
    late.swap(at, at + 1);
    assert!(!thaw(late), "out of order");
}

#[test]
fn many_credentials_take_several_sections() {
    let mut table = known();
    for hundred in 0..30 {
        let ids = hundred * 100 + 10..hundred * 100 + 110;
        set(&mut table, ids.map(|id| put(id, credential(Role::Unit, Some("prod")))).collect());
    }
    let sections: Vec<Vec<u8>> = table.freeze().sections().collect();
    assert!(sections.iter().all(|section| section.len() <= 256 * 1024));
    let thawed = Table::thaw(sections.into_iter().map(Ok)).unwrap();
    assert_eq!(thawed.settings(), table.settings());
}

#[test]
fn recovery_keeps_credentials_and_restore_deletes_them() {
    let mut survivor = known();
    survivor.readdress(5, Recovery::SoleSurvivor);
    assert!(survivor.settings().credentials.values().all(|it| it.audience == 5));
    assert_eq!(survivor.settings().credentials.len(), 2);
    for how in [Recovery::Restore, Recovery::DiscardGrants] {
        let mut restored = known();
        restored.readdress(5, how);
        assert!(restored.settings().credentials.is_empty(), "{how:?}");
    }
}

#[test]
fn deleting_a_credential_is_idempotent() {
    let mut table = known();
    for _ in 0..2 {
        assert!(matches!(
            set(&mut table, vec![Change::Credential(CredentialId(1), None)]),
            Outcome::Set { .. }
        ));
    }
    assert_eq!(table.settings().credentials.keys().collect::<Vec<_>>(), [&CredentialId(2)]);
}

#[test]
fn history_of_credentials_needs_its_version_and_survives_a_snapshot() {
    let mut table = known();
    let dated = put(3, Credential { created_ms: Some(5), revoked: true, ..credential(Role::Reader, None) });
    let first = |id| Change::FirstToken(CredentialId(id));
    for change in [dated.clone(), first(1)] {
        let refusal = Refusal::ClusterVersion { needed: 8, current: 7 };
        assert_eq!(set(&mut table, vec![Change::ClusterVersion(7), change]), Outcome::Refused(refusal));
    }
    set(&mut table, vec![Change::ClusterVersion(8), dated, first(1), first(3), first(4)]);
    let mut thawed = Table::thaw(table.freeze().sections().map(Ok)).unwrap();
    assert_eq!(thawed.settings(), table.settings());
    thawed.readdress(2, Recovery::Restore);
    assert_eq!(thawed.settings().first_tokens, [3, 4].map(CredentialId).into(), "only 1 was valid");
}
