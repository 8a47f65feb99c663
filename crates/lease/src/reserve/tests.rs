//! The reserve of leases. The tests set the counter, instead of claiming two million leases.

use crate::batches::{Batch, Command, Request};
use crate::*;

const FULL: Option<Refusal> = Some(Refusal::Full { what: Resource::Leases, limit: LEASES_MAX_DEFAULT });

fn namespace() -> Namespace {
    Namespace::parse("n").unwrap()
}

fn claim(name: &str) -> Claim {
    let key = Key { namespace: namespace(), name: Name::unchecked(name) };
    let holder = Holder::unchecked("h");
    Claim {
        key,
        holder,
        instance: Instance(1),
        seq: Seq(1),
        ttl: TTL_DEFAULT,
        value: None,
        options: GrantOptions::default(),
    }
}

fn apply(table: &mut Table, command: Command) -> Option<Refusal> {
    let predicted = table.predict_refusal(Time::ZERO, &command);
    let requests = vec![Request { not_after: None, command }];
    let applied = table.apply_batch(1, &Batch { term: 1, stamp: Time::ZERO, sweep: 0, requests });
    assert_eq!(predicted.is_some(), matches!(applied.outcomes[0], Outcome::Refused(_)));
    predicted
}

fn take(table: &mut Table, name: &str) -> Option<Refusal> {
    apply(table, Command::Claim(claim(name)))
}

fn set(table: &mut Table, change: Change) {
    let version = table.settings.version;
    assert_eq!(apply(table, Command::Set { version, changes: vec![change] }), None);
}

fn set_count(table: &mut Table, leases: u64) {
    let id = table.spaces.id(&namespace()).unwrap();
    table.spaces.get_mut(id).leases = leases;
}

#[test]
fn reserve_admits_only_small_applications() {
    let table = &mut Table::new(0);
    set(table, Change::ClusterVersion(RESERVE_SINCE - 1));
    for number in 1..LEASES_RESERVE.share {
        take(table, &format!("orders/{number}"));
    }
    set_count(table, LEASES_MAX_DEFAULT);
    assert_eq!(take(table, "billing/leader"), FULL);
    set(table, Change::ClusterVersion(RESERVE_SINCE));
    assert_eq!(take(table, "billing/leader"), None);
    assert_eq!(take(table, "orders/last"), None);
    assert_eq!(take(table, "orders/more"), FULL);
    assert_eq!(take(table, "orders/last"), None, "a held lease needs no room");
    let both = ClaimAll::new(vec![claim("billing/x"), claim("orders/x")]).unwrap();
    let refusal = apply(table, Command::ClaimAll(both));
    assert!(matches!(refusal, Some(Refusal::OneOf { name, .. }) if name.as_str() == "orders/x"));

    set_count(table, LEASES_MAX_DEFAULT + LEASES_RESERVE.size as u64 - 1);
    assert_eq!(take(table, "mail"), None);
    assert_eq!(take(table, "search"), FULL);
}

#[test]
fn operators_limit_has_no_reserve() {
    let table = &mut Table::new(0);
    set(table, Change::ClusterVersion(RESERVE_SINCE));
    let limits = NamespaceSettings { leases_max: 1, ..NamespaceSettings::default() };
    set(table, Change::Namespace(namespace(), Some(limits)));
    assert_eq!(take(table, "orders/1"), None);
    assert_eq!(take(table, "billing/1"), Some(Refusal::Full { what: Resource::Leases, limit: 1 }));
}

#[test]
fn name_without_a_credential_belongs_to_its_stem() {
    let table = Table::new(0);
    for (name, application) in
        [("app2/for/7", "app2/"), ("/pg/leader", "/pg/"), ("é7", "é"), ("leader", "leader/"), ("7a", "")]
    {
        assert_eq!(table.name_prefixes().of(&namespace(), name), application);
    }
}
