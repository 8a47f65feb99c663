//! Repeated operations must not grow the table. `Table::check` bounds the deadline index by the
//! number of records.

use lease::batches::{Batch, Command, Request};
use lease::*;

fn key() -> Key {
    Key { namespace: Namespace::parse("db").unwrap(), name: Name::parse("primary").unwrap() }
}

fn claim(seq: u64, ttl_s: u64) -> Command {
    claim_of(key(), seq, ttl_s)
}

fn claim_of(key: Key, seq: u64, ttl_s: u64) -> Command {
    Command::Claim(Claim {
        key,
        holder: Holder::parse("h1").unwrap(),
        instance: Instance(7),
        seq: Seq(seq),
        ttl: Ttl::from_millis(ttl_s * 1_000),
        value: None,
        options: GrantOptions::default(),
    })
}

fn apply(table: &mut Table, command: Command) -> Outcome {
    let stamp = Time::from_nanos(table.now().as_nanos() + 10_000_000);
    let requests = vec![Request::new(None, command)];
    table.apply_batch(1, &Batch::new(1, stamp, SWEEP_MAX, requests)).outcomes.remove(0)
}

/// Claims and releases the key with ever changing ttls, 20,000 times.
fn claim_and_release(table: &mut Table, leader_asks: impl Fn(&mut Table)) {
    for seq in 1..20_000 {
        let token = table.next_token();
        assert!(matches!(
            apply(table, claim(seq, [80_000, 1, 3_000][seq as usize % 3])),
            Outcome::Granted(_)
        ));
        leader_asks(table);
        assert_eq!(apply(table, Command::Release { token }), Outcome::Released { token });
    }
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn repeated_claim_and_release_leaves_one_record() {
    claim_and_release(&mut Table::new(0), |_| ());
    claim_and_release(&mut Table::new(0), |table| assert!(table.next_deadline().is_some()));
}

#[test]
fn claiming_and_releasing_without_history_leaves_nothing() {
    let mut table = Table::new(0);
    let limits = NamespaceSettings { history_max: 0, ..NamespaceSettings::default() };
    let change = Change::Namespace(key().namespace, Some(limits));
    apply(&mut table, Command::Set { version: 0, changes: vec![change] });
    claim_and_release(&mut table, |_| ());
    assert_eq!(table.get(&key()), None);
    assert_eq!((table.next_deadline(), table.needs_ticks()), (None, false));
}

#[test]
fn stale_deadlines_after_a_live_one_are_cleaned() {
    let mut table = Table::new(0);
    let limits = NamespaceSettings { history_max: 0, ..NamespaceSettings::default() };
    let change = Change::Namespace(key().namespace, Some(limits));
    apply(&mut table, Command::Set { version: 0, changes: vec![change] });
    // This grant has the earliest deadline, so the sweep never reaches the others.
    let first = Key { name: Name::parse("first").unwrap(), ..key() };
    apply(&mut table, claim_of(first, 1, 1_000));
    for seq in 1..20_000 {
        let token = table.next_token();
        apply(&mut table, claim(seq, 80_000));
        apply(&mut table, Command::Release { token });
    }
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn repeated_pin_and_unpin_leaves_one_deadline() {
    let mut table = Table::new(0);
    apply(&mut table, claim(1, 80_000));
    let entity = Entity::parse("machine-0").unwrap();
    for _ in 0..20_000 {
        apply(
            &mut table,
            Command::Pin { key: key(), entity: entity.clone(), why: Reason::parse("").unwrap() },
        );
        assert_eq!(table.next_deadline(), None);
        apply(&mut table, Command::Unpin { key: key(), entity: entity.clone() });
        assert!(table.next_deadline().is_some());
    }
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn repeated_transfers_keep_the_index_bounded() {
    let mut table = Table::new(0);
    apply(&mut table, claim(1, 10));
    let heir = |seq: u64| Successor {
        holder: Holder::parse("h2").unwrap(),
        instance: Instance(seq),
        ttl: Ttl::from_millis(10_000),
        confirm: Ttl::from_millis(2_000),
        options: GrantOptions::default(),
    };
    for seq in 1..20_000 {
        let token = Token::from_u64(table.next_token().as_u64() - 1);
        table.next_deadline();
        apply(&mut table, Command::Transfer { token, to: heir(seq) });
    }
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn deadline_is_upcoming_for_its_last_two_seconds() {
    let mut table = Table::new(0);
    let token = table.next_token();
    apply(&mut table, claim(1, 3));
    let Outcome::Extended(grant) = apply(&mut table, Command::Extend { token, ttl: Ttl::from_millis(9_000) })
    else {
        panic!("the extend was refused")
    };
    for (nanos_left, is_upcoming) in
        [(7_000_000_000, false), (2_000_000_001, false), (2_000_000_000, true), (0, true)]
    {
        let stamp = Time::from_nanos(grant.deadline.as_nanos() - nanos_left);
        table.apply_batch(1, &Batch::new(1, stamp, SWEEP_MAX, Vec::new()));
        assert_eq!(table.upcoming_deadline(), is_upcoming.then_some(grant.deadline));
    }
}

#[test]
fn lease_with_64_bytes_of_text_takes_at_most_190_bytes() {
    const LEASES: i64 = 8_192;
    let claims = (0..LEASES).map(|n| {
        let name = Name::parse(&format!("{:062}", n * 377 % LEASES)).unwrap();
        Request::new(None, claim_of(Key { name, ..key() }, 1, 60))
    });
    let batch = Batch::new(1, Time::ZERO, SWEEP_MAX, claims.collect());
    let mut table = Table::new(0);
    let used = allocation_counter::measure(|| drop(table.apply_batch(1, &batch)));
    assert_eq!(table.count(&Filter::default()), LEASES as u64);
    // An allocator adds about 16 bytes to each block.
    let each = (used.bytes_current + 16 * used.count_current) / LEASES;
    assert!(each <= 190, "{each} bytes for each lease");
}
