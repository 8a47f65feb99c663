//! The tests of etcd's keys, and their helpers. The scripts `key_*` show single rules.

mod damage;
mod limits;
mod model;
pub(crate) mod random;

use lease::batches::{Batch, Command, Request};
use lease::keys::*;
use lease::*;

use crate::snapshot_bytes::claimed;

fn namespace(name: &str) -> Namespace {
    Namespace::parse(name).unwrap()
}

fn put(key: impl AsRef<[u8]>, value: impl Into<Bytes>, lease: PutLease) -> Operation {
    Operation::Put { key: key.as_ref().into(), value: Some(value.into()), lease }
}

fn everything() -> KeyRange {
    KeyRange { key: [0].into(), end: [0].into() }
}

fn unconditional(operations: Vec<Operation>) -> Branch {
    Branch { success: operations, ..Branch::default() }
}

fn txn(space: &str, operations: Vec<Operation>) -> Txn {
    Txn::new(namespace(space), unconditional(operations)).unwrap()
}

/// Applies one command at the table's time, and checks that the dry run predicts its refusal.
pub(crate) fn execute(table: &mut Table, command: Command) -> Outcome {
    let predicted = table.predict_refusal(table.now(), &command);
    let requests = vec![Request::new(None, command)];
    let outcome = table.apply_batch(1, &Batch::new(1, table.now(), 0, requests)).outcomes.remove(0);
    assert_eq!(predicted.as_ref(), refusal(&outcome));
    outcome
}

fn refusal(outcome: &Outcome) -> Option<&Refusal> {
    if let Outcome::Refused(refusal) = outcome { Some(refusal) } else { None }
}

/// Returns the revision of the write.
fn write(table: &mut Table, space: &str, operations: Vec<Operation>) -> Result<i64, Refusal> {
    match execute(table, Command::Txn(txn(space, operations))) {
        Outcome::Written { revision } => Ok(revision),
        other => Err(refusal(&other).unwrap().clone()),
    }
}

/// Claims a lease in the namespace that is the first letter of `name`.
fn grant(table: &mut Table, name: &str) -> LeaseRef {
    let Outcome::Granted(grant) = execute(table, claimed(name, 10)) else { panic!("{name} is not free") };
    LeaseRef { id: 5, token: grant.token }
}

/// Adds three keyspaces: one with every kind of entry and change, one with only a history, and one
/// with only an entry. A fourth is reclaimed.
pub(crate) fn with_keys(mut table: Table) -> Table {
    write(&mut table, "c", vec![put("old", *b"0", PutLease::None)]).unwrap();
    table.recover(0, Recovery::SoleSurvivor);
    let lease = PutLease::Grant(grant(&mut table, "a8"));
    let delete = || Operation::Delete(KeyRange::one(*b"x"));
    for (space, operations) in [
        ("a", vec![put("x", *b"1", lease), put("y", *b"", PutLease::None)]),
        ("a", vec![put("y", *b"2", lease), delete()]),
        ("a", vec![put("x", *b"3", PutLease::None)]),
        ("b", vec![put("x", *b"4", PutLease::None)]),
        ("b", vec![delete()]),
    ] {
        write(&mut table, space, operations).unwrap();
    }
    write(&mut table, "d", vec![put("x", *b"", PutLease::None)]).unwrap();
    let revision = write(&mut table, "d", vec![delete()]).unwrap();
    execute(&mut table, Command::Reclaim(Unused::Keyspace { namespace: namespace("d"), revision }));
    table
}

/// Reads every revision of each keyspace, and then deletes its keys. The table must stay valid.
pub(crate) fn exercise(mut table: Table) {
    let spaces: Vec<_> =
        table.keyspaces().map(|(name, it)| (name.clone(), it.first()..=it.revision())).collect();
    for (space, revisions) in spaces {
        for revision in revisions {
            let read = txn(space.as_str(), vec![Operation::Range { keys: everything(), revision }]);
            assert!(table.read_keys(&read).is_ok(), "{space} at {revision}");
        }
        execute(&mut table, Command::Txn(txn(space.as_str(), vec![Operation::Delete(everything())])));
    }
    assert_eq!(table.check(), Ok(()));
}
