//! Each limit of the keys admits its own value, and refuses one more.

use lease::batches::{Command, Request};
use lease::keys::*;
use lease::*;

use super::{everything, execute, grant, namespace, put, txn, unconditional, write};
use crate::snapshot_bytes::{sections, thaw, upgrade};

const FULL: Result<i64, Refusal> = Err(Refusal::Keys(KeyError::Full));

fn new_table() -> Table {
    let mut table = Table::new(0);
    execute(&mut table, upgrade(0, KEYS_SINCE));
    table
}

fn invalid(branch: Branch) -> Option<InvalidTxn> {
    Txn::new(namespace("a"), branch).err()
}

fn key(number: usize) -> [u8; 4] {
    (number as u32).to_be_bytes()
}

fn put_of(number: usize, value_bytes: usize) -> Operation {
    put(key(number), vec![0; value_bytes], PutLease::None)
}

fn delete(number: usize) -> Operation {
    Operation::Delete(KeyRange::one(key(number)))
}

fn read(keys: KeyRange) -> Operation {
    Operation::Range { keys, revision: 0 }
}

fn exists(keys: KeyRange) -> Compare {
    Compare { keys, relation: Relation::Greater, target: Target::Version(0) }
}

/// Writes the keys `0..count`, and returns the last revision.
fn fill(table: &mut Table, count: usize, lease: PutLease) -> i64 {
    let puts: Vec<_> = (0..count).map(|number| put(key(number), *b"", lease)).collect();
    puts.chunks(100).map(|puts| write(table, "a", puts.to_vec()).unwrap()).max().unwrap()
}

/// Checks the table and its snapshot, whose sections must stay small.
fn check_snapshot(table: &Table) {
    assert_eq!(table.check(), Ok(()));
    let written = sections(table);
    assert!(written.iter().all(|section| section.len() <= 128 * 1024));
    assert!(sections(&thaw(&written).unwrap()) == written);
}

#[test]
fn key_is_neither_empty_nor_too_long() {
    let with_key = |bytes| invalid(unconditional(vec![put(vec![1; bytes], *b"", PutLease::None)]));
    assert_eq!(with_key(0), Some(InvalidTxn::EmptyKey));
    assert_eq!(with_key(KEY_BYTES_MAX), None);
    assert_eq!(with_key(KEY_BYTES_MAX + 1), Some(InvalidTxn::KeyTooLong { bytes: KEY_BYTES_MAX + 1 }));
    let empty = || KeyRange::one(*b"");
    for branch in [
        unconditional(vec![read(empty())]),
        Branch { failure: vec![Operation::Delete(empty())], ..Branch::default() },
        Branch { compares: vec![exists(empty())], ..Branch::default() },
    ] {
        assert_eq!(invalid(branch), Some(InvalidTxn::EmptyKey));
    }
}

#[test]
fn nested_transaction_shares_the_limit_of_operations() {
    let reads = |count| vec![read(everything()); count];
    for (count, error) in
        [(TXN_OPERATIONS_MAX, None), (TXN_OPERATIONS_MAX + 1, Some(InvalidTxn::TooManyOperations))]
    {
        for branch in [
            Branch { compares: vec![exists(everything()); count], ..Branch::default() },
            Branch { success: reads(count), failure: reads(TXN_OPERATIONS_MAX), ..Branch::default() },
            Branch { failure: reads(count), ..Branch::default() },
            unconditional(vec![Operation::Branch(unconditional(reads(count - 1)))]),
        ] {
            assert_eq!(invalid(branch), error, "{count} operations");
        }
    }
}

#[test]
fn nesting_is_limited() {
    let nested =
        |levels| (1..levels).fold(Branch::default(), |it, _| unconditional(vec![Operation::Branch(it)]));
    assert_eq!(invalid(nested(TXN_DEPTH_MAX)), None);
    assert_eq!(invalid(nested(TXN_DEPTH_MAX + 1)), Some(InvalidTxn::TooDeep));
}

#[test]
fn largest_transaction_round_trips() {
    let room = TXN_BYTES_MAX - txn("a", vec![put_of(0, 0)]).size();
    let request = Request::new(None, Command::Txn(txn("a", vec![put_of(0, room)])));
    let mut bytes = Vec::new();
    request.encode(&mut bytes);
    assert_eq!(bytes.len(), 2 + TXN_BYTES_MAX);
    assert_eq!(Request::decode(&bytes), Ok(request));
    // The second length does not fit into 16 bits.
    for more in [1, 1 << 16] {
        let error = invalid(unconditional(vec![put_of(0, room + more)]));
        assert_eq!(error, Some(InvalidTxn::TooLarge { bytes: TXN_BYTES_MAX + more }));
    }
}

#[test]
fn one_path_writes_a_key_once() {
    let either = |success, failure| {
        Operation::Branch(Branch { compares: Vec::new(), success: vec![success], failure: vec![failure] })
    };
    for (operations, is_valid) in [
        (vec![put_of(1, 0), put_of(1, 0)], false),
        (vec![put_of(1, 0), delete(1)], false),
        (vec![Operation::Delete(everything()), put_of(1, 0)], false),
        (vec![put_of(1, 0), either(put_of(2, 0), put_of(1, 0))], false),
        (vec![either(put_of(2, 0), delete(1)), either(put_of(1, 0), put_of(3, 0))], false),
        (vec![either(put_of(1, 0), put_of(1, 0))], true),
        (vec![either(put_of(1, 0), delete(1))], true),
        (vec![delete(1), delete(1), put_of(2, 0)], true),
    ] {
        let expected = (!is_valid).then_some(InvalidTxn::DuplicateKey);
        assert_eq!(invalid(unconditional(operations.clone())), expected, "{operations:?}");
    }
}

#[test]
fn transaction_that_can_write_reads_no_past_revision() {
    for operation in [put_of(1, 0), delete(1)] {
        let success = vec![Operation::Range { keys: everything(), revision: 1 }];
        let branch = Branch { compares: Vec::new(), success, failure: vec![operation] };
        assert_eq!(invalid(branch), Some(InvalidTxn::PastRevision));
    }
}

#[test]
fn keyspace_with_the_most_keys_refuses_only_growth() {
    let (mut table, last) = (new_table(), KEYSPACE_KEYS_MAX);
    fill(&mut table, KEYSPACE_KEYS_MAX, PutLease::None);
    assert_eq!(write(&mut table, "a", vec![put_of(0, 1), put_of(last, 0)]), FULL);
    assert_eq!(
        table.keyspace(&namespace("a")).bytes(),
        4 * KEYSPACE_KEYS_MAX,
        "a refused write changes nothing"
    );
    write(&mut table, "a", vec![put_of(0, 1)]).unwrap();
    write(&mut table, "a", vec![put_of(last, 0), delete(1)]).unwrap();
    write(&mut table, "b", vec![put_of(0, 0)]).unwrap();
    write(&mut table, "a", vec![delete(2)]).unwrap();
    write(&mut table, "a", vec![put_of(1, 0)]).unwrap();
    assert_eq!(write(&mut table, "a", vec![put_of(2, 0)]), FULL);
}

#[test]
fn keyspace_with_the_most_bytes_refuses_only_growth() {
    const VALUE_BYTES: usize = 32 * 1024 - 4;
    let (mut table, count) = (new_table(), KEYSPACE_BYTES_MAX / (32 * 1024));
    for number in 0..count {
        write(&mut table, "a", vec![put_of(number, VALUE_BYTES)]).unwrap();
    }
    assert_eq!(table.keyspace(&namespace("a")).bytes(), KEYSPACE_BYTES_MAX);
    assert_eq!(table.keyspace(&namespace("a")).first(), 1, "the history has exactly the most bytes too");
    assert_eq!(write(&mut table, "a", vec![put_of(0, VALUE_BYTES + 1)]), FULL);
    write(&mut table, "a", vec![put_of(0, VALUE_BYTES + 1), put_of(1, 0)]).unwrap();
    write(&mut table, "a", vec![put_of(1, VALUE_BYTES - 1)]).unwrap();
    check_snapshot(&table);

    // This revision alone exceeds the limit of the history, but watches must still see it.
    let others = KeyRange { key: key(1).into(), end: [0].into() };
    let revision = write(&mut table, "a", vec![put_of(0, 1), Operation::Delete(others)]).unwrap();
    let space = table.keyspace(&namespace("a"));
    assert_eq!(space.first(), revision);
    assert_eq!(space.changes(&everything(), revision, 1).unwrap().changes.len(), count);
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn history_holds_the_end_of_every_key() {
    let mut table = new_table();
    let lease = grant(&mut table, "a1");
    let filled = fill(&mut table, KEYSPACE_KEYS_MAX, PutLease::Grant(lease));
    execute(&mut table, Command::Release { token: lease.token });
    let space = table.keyspace(&namespace("a"));
    assert_eq!((space.len(), space.revision()), (0, filled + 1));
    assert_eq!(space.changes(&everything(), filled + 1, 1).unwrap().changes.len(), KEYSPACE_KEYS_MAX);
    // Each earlier revision has 100 changes, and is kept or dropped as a whole.
    let (room, first) = (KEY_HISTORY_MAX - KEYSPACE_KEYS_MAX, space.first());
    assert_eq!(first, filled + 1 - room as i64 / 100);
    fill(&mut table, room % 100, PutLease::None);
    assert_eq!(table.keyspace(&namespace("a")).first(), first);
    fill(&mut table, 1, PutLease::None);
    assert_eq!(table.keyspace(&namespace("a")).first(), first + 1);
    check_snapshot(&table);
}

#[test]
fn watch_outlasts_the_history_only_if_its_key_is_unchanged() {
    let mut table = new_table();
    let created = write(&mut table, "a", vec![put_of(1, 0), put_of(2, 0), put_of(3, 0)]).unwrap();
    let start = write(&mut table, "a", vec![put_of(2, 0), delete(3)]).unwrap();
    while table.keyspace(&namespace("a")).first() <= start + 1 {
        write(&mut table, "a", vec![put_of(4, 60_000)]).unwrap();
    }
    let deleted = write(&mut table, "a", vec![delete(1)]).unwrap();
    let revisions = |keys: KeyRange, start| {
        let page = table.keyspace(&namespace("a")).changes(&keys, start, usize::MAX)?;
        Some(page.changes.iter().map(|change| change.revision).collect::<Vec<_>>())
    };
    let one = |number| KeyRange::one(key(number));
    assert_eq!(revisions(one(1), start), Some(vec![deleted]));
    assert_eq!(revisions(one(2), start + 1), Some(Vec::new()));
    let range = KeyRange { key: key(1).into(), end: key(2).into() };
    for (keys, start) in [(one(1), created), (one(2), start), (one(3), start), (range, start)] {
        assert_eq!(revisions(keys.clone(), start), None, "{keys:?} from {start}");
    }
}

#[test]
fn transaction_visits_a_limited_number_of_keys() {
    let (mut table, count) = (new_table(), KEY_VISITS_MAX / 100);
    fill(&mut table, count, PutLease::None);
    let reads = |more| [vec![read(everything()); 100], vec![read(KeyRange::one(key(0))); more]].concat();
    assert!(table.read_keys(&txn("a", reads(0))).is_ok());
    assert_eq!(table.read_keys(&txn("a", reads(1))), Err(KeyError::TooManyVisits));

    let mut after_compares = |operation| {
        let branch = Branch { compares: vec![exists(everything()); 100], ..unconditional(vec![operation]) };
        execute(&mut table, Command::Txn(Txn::new(namespace("a"), branch).unwrap()))
    };
    assert_eq!(after_compares(delete(0)), Outcome::Refused(Refusal::Keys(KeyError::TooManyVisits)));
    assert!(matches!(after_compares(put_of(0, 0)), Outcome::Written { .. }));
}

#[test]
fn only_a_write_creates_one_of_the_limited_keyspaces() {
    let mut table = new_table();
    assert_eq!(write(&mut table, "other", vec![delete(0)]), Err(Refusal::Unchanged { revision: 1 }));
    for number in 0..KEYSPACES_MAX {
        write(&mut table, &format!("n{number}"), vec![put_of(0, 0)]).unwrap();
    }
    assert_eq!(write(&mut table, "other", vec![put_of(0, 0)]), FULL);
    assert_eq!(write(&mut table, "other", vec![delete(0)]), Err(Refusal::Unchanged { revision: 1 }));
    write(&mut table, "n0", vec![put_of(1, 0)]).unwrap();
    assert_eq!(table.keyspaces().count(), KEYSPACES_MAX);
    check_snapshot(&table);
}

#[test]
fn reclaimed_keyspace_makes_room_and_repeats_no_revision() {
    let mut table = new_table();
    execute(&mut table, upgrade(1, RECLAIM_SINCE));
    for number in 0..KEYSPACES_MAX {
        write(&mut table, &format!("n{number}"), vec![put_of(0, 0)]).unwrap();
    }
    let deleted = write(&mut table, "n0", vec![delete(0)]).unwrap();
    assert_eq!(write(&mut table, "other", vec![put_of(0, 0)]), FULL);
    let [unused] = table.reclaim_candidates().try_into().unwrap();
    assert_eq!(execute(&mut table, Command::Reclaim(unused.clone())), Outcome::Done);

    let mut table = thaw(&sections(&table)).unwrap();
    assert_eq!(table.keyspaces().count(), KEYSPACES_MAX - 1);
    assert!(write(&mut table, "n0", vec![put_of(0, 0)]).unwrap() > deleted);
    let watch = |start| table.keyspace(&namespace("n0")).changes(&everything(), start, 9);
    assert_eq!(watch(deleted), None, "this watch has missed the deletion");
    assert_eq!(watch(deleted + 1).unwrap().changes.len(), 1);
    assert_eq!(execute(&mut table, Command::Reclaim(unused)), Outcome::Refused(Refusal::Late));
    check_snapshot(&table);
}

/// Puts keys under `prefix` until one is refused, and returns their number.
fn put_until_full(table: &mut Table, prefix: &str, value_bytes: usize) -> usize {
    let put = |number: &usize| put(format!("{prefix}{number}"), vec![0; value_bytes], PutLease::None);
    (0..=KEYSPACE_KEYS_MAX).take_while(|number| write(table, "a", vec![put(number)]).is_ok()).count()
}

#[test]
fn small_applications_put_keys_in_the_reserve() {
    for (limit, value_bytes, share) in [(SharedLimit::Keys, 0, 1_000), (SharedLimit::KeyBytes, 32_700, 10)] {
        let mut table = new_table();
        put_until_full(&mut table, "/large/", value_bytes);
        assert_eq!(put_until_full(&mut table, "/small/", value_bytes), 0);
        execute(&mut table, upgrade(1, RESERVE_SINCE));
        assert_eq!(put_until_full(&mut table, "/large/more", value_bytes), 0);
        assert_eq!(put_until_full(&mut table, "/small/", value_bytes), share);
        write(&mut table, "a", vec![put("/large/0", vec![1; value_bytes], PutLease::None)]).unwrap();
        let put = |number: &usize| put(format!("/{number}/"), vec![0; value_bytes], PutLease::None);
        let others = (0..10 * share).take_while(|it| write(&mut table, "a", vec![put(it)]).is_ok()).count();
        assert_eq!(others / share, 9, "the reserve has ten shares");
        let usage = table.usage().into_iter().find(|usage| usage.limit == limit).unwrap();
        assert_eq!(table.largest_application(&usage).unwrap().0, "/large/");
        check_snapshot(&table);
        write(&mut table, "a", vec![Operation::Delete(KeyRange::one(*b"/large/0"))]).unwrap();
    }
}
