//! Tests that a removed member learns of its removal from the others and stops.

use std::time::Duration;

use crate::common::cluster::Cluster;
use lease::Ttl;
use replica::{Handle, MemberChange, MemberChangeError, MemberView};

async fn change(handle: &Handle, change: MemberChange) -> Vec<MemberView> {
    loop {
        let (reply, changed) = tokio::sync::oneshot::channel();
        let deadline = Ttl::from_millis(5_000);
        handle.change_members(
            change.clone(),
            deadline,
            Box::new(|changed: Result<_, MemberChangeError>| drop(reply.send(changed))),
        );
        match changed.await.unwrap() {
            Ok(members) => return members,
            Err(why) => assert!(why.to_string().contains("has not responded yet"), "{why}"),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

fn is_told(why: &str, member: u64) {
    assert!(why.starts_with(&format!("removed: member {member} was removed from cluster ")), "{why}");
    assert!(why.contains("Remove its data folder") && why.contains("`tenure join`"), "{why}");
}

#[tokio::test]
async fn removed_voters_stop_even_if_they_were_offline() {
    let mut cluster = Cluster::start(5).await;
    let leader = cluster.leader().await;
    let others = cluster.others(leader);
    let (stays_on, is_away) = (others[0], others[1]);
    cluster.until_alike().await;
    cluster.stop(is_away).await;
    let left = change(&cluster.handle(leader), MemberChange::Remove([stays_on, is_away].into())).await;
    assert_eq!(left.len(), 3);
    is_told(&cluster.ends_with(stays_on).await, stays_on);
    cluster.begin(is_away).await;
    is_told(&cluster.ends_with(is_away).await, is_away);
    let told: Vec<bool> = cluster.members.keys().map(|id| cluster.status(*id).serving).collect();
    assert_eq!(told, [true; 3], "the remaining members still serve");
}

#[tokio::test]
async fn removed_observer_stops() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let handle = cluster.handle(leader);
    cluster.add(4).await;
    change(&handle, MemberChange::Add { id: 4, address: "m4:7401".into() }).await;
    // The observer can only ask the members that its log names.
    let added = cluster.status(leader).applied;
    while cluster.status(4).applied < added {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    change(&handle, MemberChange::Remove([4].into())).await;
    is_told(&cluster.ends_with(4).await, 4);
}
