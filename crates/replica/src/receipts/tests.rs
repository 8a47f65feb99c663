use lease::batches::{Batch, Request};
use lease::keys::{Branch, LeaseRef, Operation, PutLease, Txn, lease_name, marked_instance};
use lease::{CLUSTER_VERSION_KNOWN, Claim, Holder, Seq, Time, Ttl};

use super::*;

fn namespace() -> Namespace {
    Namespace::parse("etcd").unwrap()
}

fn claim(id: i64, instance: u32) -> Command {
    Command::Claim(Claim {
        key: Key { namespace: namespace(), name: lease_name(id) },
        holder: Holder::parse("client").unwrap(),
        instance: marked_instance(instance),
        seq: Seq(1),
        ttl: Ttl::from_millis(10_000),
        value: None,
        options: lease::GrantOptions::default(),
    })
}

fn put(key: u8, lease: PutLease) -> Command {
    let success = vec![Operation::Put { key: [key].into(), value: Some([].into()), lease }];
    Command::Txn(Txn::new(namespace(), Branch { success, ..Branch::default() }).unwrap())
}

#[test]
fn receipt_has_the_revision_of_its_own_place_in_a_batch() {
    let [first, second] = [1, 2].map(Token::from_u64);
    let commands = [
        (Command::initialize(CLUSTER_VERSION_KNOWN, None), None),
        (claim(1, 1), Some(1)),
        (put(b'a', PutLease::Grant(LeaseRef { id: 1, token: first })), None),
        (claim(2, 1), Some(2)),
        // It is refused.
        (claim(2, 2), None),
        (put(b'b', PutLease::None), None),
        // It has no keys.
        (Command::Release { token: second }, Some(3)),
        (Command::Release { token: first }, Some(4)),
        (put(b'c', PutLease::None), None),
    ];
    let mut receipts = Receipts::default();
    let mut open = |command| Some(receipts.open((Subject::of(command)?, 0), namespace()));
    let revisions: Vec<_> = commands.iter().map(|(command, _)| open(command)).collect();

    let requests = commands.iter().map(|(command, _)| Request::new(None, command.clone())).collect();
    Table::new(0).apply_batch_with(1, &Batch::new(1, Time::ZERO, 0, requests), |command, outcome, table| {
        receipts.on_command(command, outcome, table);
    });
    let revisions = revisions.into_iter().map(|revision| revision?.try_recv().unwrap());
    assert_eq!(Vec::from_iter(revisions), commands.map(|(_, expected)| expected));
}
