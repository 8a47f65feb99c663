//! Which namespaces and credentials are reclaimed. The reference model covers the command's own checks.

use lease::batches::Command;
use lease::*;

use crate::credentials::{credential, put, set};
use crate::jobs::attempt;
use crate::keys::execute;
use crate::snapshot_bytes::{apply, claimed, name, upgrade};

/// Claims and releases a lease in the namespace `number`. Returns whether the claim was granted.
fn use_once(table: &mut Table, number: usize) -> bool {
    let token = table.next_token();
    let key = Key { namespace: Namespace::parse(&format!("n{number}")).unwrap(), ..name("x") };
    let claim = Claim { key, seq: Seq(token.as_u64()), ..claimed("x", 10).claims()[0].clone() };
    apply(table, 0, vec![Command::Claim(claim), Command::Release { token }]);
    table.next_token() > token
}

#[test]
fn oldest_namespaces_are_reclaimed_near_the_limit() {
    let mut table = Table::new(0);
    apply(&mut table, 0, vec![upgrade(0, RECLAIM_SINCE)]);
    assert!((0..3_072).all(|number| use_once(&mut table, number)));
    assert_eq!(table.reclaim_candidates(), []);
    assert!((3_072..NAMESPACES_MAX).all(|number| use_once(&mut table, number)));
    assert!(!use_once(&mut table, NAMESPACES_MAX));

    let commands = table.reclaim_candidates().into_iter().map(Command::Reclaim).collect();
    use_once(&mut table, 7);
    let counters = (table.next_token(), table.revision());
    apply(&mut table, 0, commands);
    assert_eq!((table.next_token(), table.revision()), counters);
    let mut kept: Vec<usize> =
        table.held_by_namespace().map(|(it, _)| it.as_str()[1..].parse().unwrap()).collect();
    kept.sort_unstable();
    assert!(kept.into_iter().eq([7].into_iter().chain(2_048..NAMESPACES_MAX)));
    assert!(use_once(&mut table, NAMESPACES_MAX));
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn settings_cooldowns_and_reports_stay() {
    let mut table = Table::new(0);
    let limits = NamespaceSettings { leases_max: 5, ..NamespaceSettings::default() };
    let changes = vec![
        Change::ClusterVersion(RECLAIM_SINCE),
        Change::Namespace(name("a").namespace, Some(limits)),
        Change::ReleaseCooldownMax(name("b").namespace, Ttl::ZERO),
    ];
    let done = Command::ReleaseWithCooldown { token: table.next_token(), cooldown: TTL_MAX };
    apply(&mut table, 0, vec![Command::Set { version: 0, changes }, claimed("c", 10), done]);
    attempt(&mut table, "a", None);
    attempt(&mut table, "b", None);
    let before = (table.settings().clone(), table.jobs().clone());
    let [unused] = table.unused_namespaces().try_into().unwrap();
    assert_eq!(execute(&mut table, Command::Reclaim(unused)), Outcome::Done);
    assert_eq!(table.get(&name("b")), None);
    assert_eq!((table.settings().clone(), table.jobs().clone()), before);
}

#[test]
fn only_expired_credentials_are_reclaimed() {
    let mut table = Table::new(0);
    let stored = |id| {
        let expires = (id > 0).then_some(id);
        put(id, Credential { expires, revoked: id == 1, ..credential(Role::Reader, None) })
    };
    let deleted =
        |ids: &[u64]| ids.iter().map(|id| Change::Credential(CredentialId(*id), None)).collect::<Vec<_>>();
    set(&mut table, vec![Change::ClusterVersion(CREDENTIALS_SINCE)]);
    set(&mut table, (0..7_500).map(stored).collect());
    assert_eq!(table.settings().credentials_to_reclaim(u64::MAX), []);
    set(&mut table, (7_500..7_503).map(stored).collect());
    assert_eq!(table.settings().credentials_to_reclaim(u64::MAX), deleted(&[2, 3, 4]));
    assert_eq!(table.settings().credentials_to_reclaim(63), deleted(&[2]));
}
