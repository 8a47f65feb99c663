//! Tests transactions on keys: which of them cost a log entry, and their responses at a follower.

use std::sync::Arc;

use lease::batches::Command;
use lease::keys::{Branch, Decided, KeyRange, Operation, PutLease, Response, Txn};
use lease::{Namespace, Outcome, Refusal, Ttl};
use replica::{Answer, Handle, Parts};

use crate::common::cluster::Cluster;
use crate::common::{Disks, JumpingClock, ask, options, read};

fn txn(operation: Operation) -> Txn {
    let branch = Branch { success: vec![operation], ..Branch::default() };
    Txn::new(Namespace::parse("etcd").unwrap(), branch).unwrap()
}

async fn outcome(handle: &Handle, txn: &Txn) -> Outcome {
    match ask(handle, Command::Txn(txn.clone())).await {
        Answer::Decided { outcome, .. } => outcome,
        other => panic!("not decided: {other:?}"),
    }
}

/// The outcome of a delete at the leader of a cluster without leases, and its number of log entries.
async fn delete(leader: &Handle, keys: KeyRange) -> (Outcome, u64) {
    read(leader, |_, _| ()).await;
    let before = leader.status().applied;
    (outcome(leader, &txn(Operation::Delete(keys))).await, leader.status().applied - before)
}

#[tokio::test]
async fn only_a_scan_is_logged_without_a_dry_run() {
    let cluster = Cluster::start(1).await;
    let leader = cluster.handle(cluster.leader().await);
    let unchanged = Outcome::Refused(Refusal::Unchanged { revision: 1 });
    assert_eq!(delete(&leader, KeyRange::prefix(*b"a")).await, (unchanged.clone(), 1));
    assert_eq!(delete(&leader, KeyRange::one(*b"a")).await, (unchanged, 0));
}

#[tokio::test]
async fn follower_responds_from_the_state_that_the_write_saw() {
    let cluster = Cluster::start(3).await;
    let follower = cluster.handle(cluster.others(cluster.leader().await)[0]);
    let put = |value: u8| {
        txn(Operation::Put { key: (*b"a").into(), value: Some([value].into()), lease: PutLease::None })
    };
    for value in 2..=4 {
        assert_eq!(outcome(&follower, &put(value)).await, Outcome::Written { revision: value.into() });
    }
    let response = follower.txn_response(put(3), Decided::Written(3)).await.unwrap().unwrap();
    let [Response::Put { before: Some(before), .. }] = &response.branch.responses[..] else {
        panic!("no earlier value: {response:?}");
    };
    assert_eq!((response.revision, &*before.value), (3, &[2][..]));
}

#[tokio::test]
async fn leader_reclaims_keyspaces_that_stay_empty() {
    let clock = Arc::new(JumpingClock::default());
    let parts = Disks::default().parts(Box::new(|fatal| panic!("{fatal}")));
    let member = replica::start(options(), Parts { clock: clock.clone(), ..parts }).await.unwrap();
    let handle = member.handle();
    let use_once = async |number: usize| {
        let put = Operation::Put { key: (*b"a").into(), value: Some((*b"1").into()), lease: PutLease::None };
        for operation in [put, Operation::Delete(KeyRange::one(*b"a"))] {
            let namespace = Namespace::parse(&format!("n{number}")).unwrap();
            let txn = Txn::new(namespace, Branch { success: vec![operation], ..Branch::default() }).unwrap();
            assert!(matches!(outcome(&handle, &txn).await, Outcome::Written { .. }));
        }
    };
    for number in 0..49 {
        use_once(number).await;
    }
    let mut seconds = 0;
    while read(&handle, |table, _| table.keyspaces().count()).await > 33 {
        clock.jump(Ttl::from_millis(1_000));
        seconds += 1;
        if seconds == 6 {
            use_once(0).await;
        }
        assert!(seconds < 1_000, "too few keyspaces were reclaimed");
    }
    assert!(read(&handle, |table, _| table.keyspaces().any(|(name, _)| name.as_str() == "n0")).await);
}
