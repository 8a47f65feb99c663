//! Tests three members: their cluster version, pools and finished jobs.
// promise:once-a-period

use std::time::Duration;

use crate::common::cluster::{Cluster, FIRST_VERSION};
use crate::common::{Disks, acquire, ask, claim, key, options, read, token};
use lease::batches::Command;
use lease::{CLUSTER_VERSION_KNOWN, CLUSTER_VERSION_SERVED, Change, ClaimAll, Outcome, Refusal, Rename, Ttl};
use replica::{Answer, Handle, PoolRequest};
use tokio::sync::oneshot;

const TTL: u64 = 600_000;
const TWO: PoolRequest = PoolRequest { slots: 2, waits: true };

fn acquire_slot(handle: &Handle, holder: &str, ttl_ms: u64, pool: PoolRequest) -> oneshot::Receiver<Answer> {
    let (sender, answer) = oneshot::channel();
    let claim = claim("gpu", holder, 1, ttl_ms).claims()[0].clone();
    handle.acquire_slot(claim, pool, Box::new(move |answer| _ = sender.send(answer)));
    answer
}

fn claim_two() -> Command {
    let claims = ["a", "b"].map(|name| claim(name, "h1", 1, TTL).claims()[0].clone());
    Command::ClaimAll(ClaimAll::new(claims.into()).unwrap())
}

fn refusal(answer: Answer) -> Refusal {
    match answer {
        Answer::Decided { outcome: Outcome::Refused(refusal), .. } => refusal,
        other => panic!("not refused: {other:?}"),
    }
}

/// Waits until a member has the tickets of `waiters` acquires.
async fn until_queued(handle: &Handle, waiters: u64) {
    while handle.status().in_line != waiters {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// The cluster version and the revision.
async fn version(handle: &Handle) -> (u32, u64) {
    read(handle, |table, at| (table.settings().cluster_version, at.revision.0)).await
}

/// Starts a cluster. Also returns the ids of the leader and a follower.
async fn start() -> (Cluster, u64, u64) {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let follower = cluster.others(leader)[0];
    (cluster, leader, follower)
}

#[tokio::test]
async fn first_request_sees_the_newest_cluster_version() {
    let alone = Disks::default().start(options()).await.unwrap();
    assert!(matches!(
        ask(&alone.handle(), claim_two()).await,
        Answer::Decided { outcome: Outcome::GrantedAll(_), .. }
    ));
    let cluster = Cluster::start(3).await;
    assert_eq!(version(&cluster.handle(2)).await, (CLUSTER_VERSION_KNOWN, 0));
}

#[tokio::test]
async fn new_cluster_gets_the_version_of_its_oldest_voter() {
    FIRST_VERSION.set(CLUSTER_VERSION_KNOWN + 1);
    let (cluster, leader, _) = start().await;
    assert_eq!(version(&cluster.handle(leader)).await, (CLUSTER_VERSION_KNOWN, 0));
}

#[tokio::test]
async fn existing_cluster_refuses_new_requests_until_it_is_upgraded() {
    FIRST_VERSION.set(CLUSTER_VERSION_SERVED);
    let (mut cluster, ..) = start().await;
    FIRST_VERSION.set(CLUSTER_VERSION_KNOWN);
    for id in 1..=3 {
        version(&cluster.handle(id)).await;
        cluster.stop(id).await;
        cluster.begin(id).await;
    }
    let leader = cluster.leader().await;
    let [leader, follower] = [leader, cluster.others(leader)[0]].map(|id| cluster.handle(id));
    let rename = Command::Rename(Box::new(Rename { from: key("a"), to: key("b"), spellings: Vec::new() }));
    for handle in [&leader, &follower] {
        let too_old =
            Refusal::ClusterVersion { needed: CLUSTER_VERSION_KNOWN, current: CLUSTER_VERSION_SERVED };
        assert_eq!(refusal(ask(handle, rename.clone()).await), too_old);
    }
    ask(&leader, Command::Set { version: 0, changes: vec![Change::ClusterVersion(CLUSTER_VERSION_KNOWN)] })
        .await;
    // The follower may not have applied the upgrade yet.
    assert!(matches!(ask(&follower, rename).await, Answer::Decided { outcome: Outcome::Done, .. }));
}

#[tokio::test]
async fn pool_waiter_survives_a_leader_change() {
    let (mut cluster, leader, follower) = start().await;
    let handle = cluster.handle(follower);
    token(&ask(&handle, claim("gpu/0", "h0", 1, TTL)).await);
    let token = token(&ask(&handle, claim("gpu/1", "h0", 1, TTL)).await);
    assert!(matches!(refusal(acquire_slot(&handle, "h1", 1, TWO).await.unwrap()), Refusal::Ttl { .. }));
    let attempt = acquire_slot(&handle, "h1", TTL, PoolRequest { waits: false, ..TWO });
    assert!(matches!(attempt.await, Ok(Answer::NotGranted { .. })));

    let waiter = acquire_slot(&handle, "h2", TTL, TWO);
    until_queued(&handle, 1).await;
    cluster.stop(leader).await;
    ask(&cluster.handle(cluster.leader().await), Command::Release { token }).await;
    assert!(matches!(waiter.await, Ok(Answer::Slot { slot: 1, .. })));
}

#[tokio::test]
async fn finished_job_is_reported_to_current_and_later_waiters() {
    let (cluster, leader, follower) = start().await;
    let [leader, follower] = [leader, follower].map(|id| cluster.handle(id));
    let token = token(&ask(&leader, claim("job", "h0", 1, TTL)).await);
    let [local, remote] = [acquire(&leader, "job", "h1"), acquire(&follower, "job", "h2")];
    until_queued(&leader, 2).await;
    ask(&follower, Command::ReleaseWithCooldown { token, cooldown: Ttl::from_millis(TTL) }).await;
    for waiter in [local, remote, acquire(&follower, "job", "h3")] {
        assert!(
            matches!(refusal(waiter.answered.await.unwrap()), Refusal::Done { end, .. } if end.token == token)
        );
    }
    assert_eq!(leader.waiters(&key("job"), 0).1, 0);
}
