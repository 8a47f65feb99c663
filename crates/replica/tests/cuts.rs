//! Tests how members detect and report network partitions.
// promise:automatic-recovery

use std::time::{Duration, Instant};

use crate::common::cluster::Cluster;
use crate::common::{ask, ask_named, claim, extend, token};
use lease::Ttl;
use replica::{Answer, Handle, MemberChange, MemberChangeError, MemberView, Proposal, Read, Unavailable};
use tokio::sync::oneshot;

const TTL: u64 = 60_000;
/// A member without a leader waits this long for an election. A member that is cut off must react
/// sooner.
const NEWS_AWAITED: Duration = Duration::from_secs(3);

async fn until(is_so: impl Fn() -> bool) {
    while !is_so() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn list(handle: &Handle, within: Ttl) -> Result<Vec<MemberView>, MemberChangeError> {
    let (sender, listed) = oneshot::channel();
    handle.change_members(MemberChange::List, within, Box::new(move |members| _ = sender.send(members)));
    listed.await.expect("every request is answered")
}

/// Three members that have probed each other: the leader, and the two followers.
async fn in_touch() -> (Cluster, u64, [u64; 2]) {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let others = cluster.others(leader);
    until(|| cluster.members.keys().all(|id| cluster.status(*id).serving)).await;
    // After ten probes, each member expects regular probes from the others.
    until(|| cluster.switch.probes(&[1, 2, 3]) >= 10).await;
    (cluster, leader, [others[0], others[1]])
}

#[tokio::test]
async fn isolated_leader_names_no_leader() {
    let (cluster, old, others) = in_touch().await;
    cluster.switch.cut(old);
    let new = cluster.leader_of(&others).await;
    assert!(!cluster.status(old).leads, "no two members say that they lead");
    until(|| cluster.status(old).trouble.is_some()).await;
    let status = cluster.status(old);
    assert_eq!((status.leads, status.leader, status.serving), (false, None, false));
    assert!(cluster.handle(old).members().iter().all(|member| !member.leads));
    assert_eq!(list(&cluster.handle(old), Ttl::from_millis(1_000)).await, Err(MemberChangeError::NoLeader));
    let seen = list(&cluster.handle(new), Ttl::from_millis(5_000)).await.unwrap();
    let leaders: Vec<u64> = seen.iter().filter(|member| member.leads).map(|member| member.id).collect();
    assert_eq!(leaders, [new]);
    cluster.switch.mend();
    until(|| cluster.status(old).leader == Some(new)).await;
}

#[tokio::test]
async fn isolated_leader_gives_up_proposed_extends_before_their_deadline() {
    let (cluster, old, _) = in_touch().await;
    let handle = cluster.handle(old);
    let held = token(&ask(&handle, claim("a", "h", 1, TTL)).await);
    cluster.switch.cut(old);
    let extended = ask_named(&handle, extend(held, TTL), None, 30_000);
    let answer = tokio::time::timeout(Duration::from_secs(15), extended).await;
    assert!(matches!(answer, Ok(Answer::Unknown)), "{answer:?}");
}

#[tokio::test]
async fn unreachable_leader_transfers_leadership() {
    let (cluster, old, others) = in_touch().await;
    let held = token(&ask(&cluster.handle(others[0]), claim("a", "h", 1, TTL)).await);
    others.iter().for_each(|other| cluster.switch.cut_one_way(*other, old));
    // The extend does not reach the old leader, and the new one answers it.
    assert_eq!(token(&ask(&cluster.handle(others[0]), extend(held, TTL)).await), held);
    let new = cluster.leader_of(&others).await;
    until(|| others.iter().all(|other| cluster.status(*other).leader == Some(new))).await;
}

#[tokio::test]
async fn cut_off_follower_reports_behind_early() {
    let (cluster, leader, [one, two]) = in_touch().await;
    let cut = Instant::now();
    cluster.switch.cut(one);
    until(|| cluster.status(one).trouble.is_some_and(|why| why == Unavailable::Behind)).await;
    assert!(cut.elapsed() < NEWS_AWAITED, "{:?}", cut.elapsed());
    assert!([leader, two].iter().all(|id| cluster.status(*id).serving), "the others still serve");
    cluster.switch.mend();
    until(|| cluster.status(one).serving).await;
}

#[tokio::test]
async fn follower_that_cannot_send_stops_serving() {
    let (cluster, leader, [one, two]) = in_touch().await;
    let cut = Instant::now();
    [leader, two].iter().for_each(|other| cluster.switch.cut_one_way(one, *other));
    until(|| !cluster.status(one).serving).await;
    assert!(cut.elapsed() < NEWS_AWAITED, "{:?}", cut.elapsed());
    let answer = ask(&cluster.handle(two), claim("a", "h", 1, TTL)).await;
    assert!(matches!(answer, Answer::Decided { .. }), "{answer:?}");
}

/// The first late reply commits an entry, so the leader queues an append with the commit index.
/// The second late reply must not count as the reply to that append.
#[tokio::test]
async fn delayed_replies_do_not_confirm_a_later_read() {
    let (cluster, leader, others) = in_touch().await;
    let (switch, handle) = (&cluster.switch, cluster.handle(leader));
    others.iter().for_each(|id| switch.hold_replies(*id));
    let (claim_sender, claimed) = oneshot::channel();
    let (command, deadline) = (claim("a", "h", 1, TTL), Ttl::from_millis(2_000));
    let reply = Box::new(move |answer| _ = claim_sender.send(answer));
    handle.propose(Proposal::new(command, deadline, reply));
    until(|| others.iter().all(|id| switch.has_held_reply(*id))).await;
    others.iter().for_each(|id| switch.cut_one_way(leader, *id));

    let (sender, is_served) = oneshot::channel();
    handle.read(Read { stale: false, deadline, reply: Box::new(move |read| _ = sender.send(read.is_ok())) });
    until(|| handle.status().reads > 0).await;
    switch.release_replies(others[0]);
    claimed.await.unwrap();
    switch.release_replies(others[1]);
    assert_eq!(is_served.await, Ok(false), "no request has reached a follower since the read began");
}

/// A follower that waits for the sync of a vote answers heartbeats without openraft.
#[tokio::test]
async fn follower_with_a_slow_disk_confirms_no_deposed_leader() {
    let (cluster, old, others) = in_touch().await;
    cluster.switch.cut(old);
    let new = cluster.leader_of(&others).await;
    let slow = others[usize::from(others[0] == new)];
    // Once the lease has expired, the leader writes nothing more.
    token(&ask(&cluster.handle(new), claim("a", "h", 1, 1_000)).await);
    until(|| cluster.status(new).held == 0).await;
    let revision = cluster.status(new).reading.revision;
    until(|| cluster.status(slow).reading.revision == revision).await;
    let (_stall, mut blocked) = cluster.stall(slow);
    cluster.handle(new).change_members(MemberChange::Lead(Some(slow)), Ttl::from_millis(TTL), Box::new(drop));
    blocked.recv().await.expect("the member writes its vote");
    cluster.switch.mend();
    cluster.switch.cut(new);

    let until = Instant::now() + Duration::from_secs(2);
    while Instant::now() < until {
        let (sender, seen) = oneshot::channel();
        cluster.handle(old).read(Read {
            stale: false,
            deadline: Ttl::from_millis(500),
            reply: Box::new(|read| _ = sender.send(read.map(|(_, at)| at.revision))),
        });
        assert!(!seen.await.unwrap().is_ok_and(|seen| seen < revision), "the read is stale");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Regression test for seed 104170 of the cluster simulation.
#[tokio::test]
async fn leadership_is_not_transferred_to_a_lagging_voter() {
    let (cluster, leader, [lagging, _]) = in_touch().await;
    let handle = cluster.handle(leader);
    cluster.switch.hold_replies(lagging);
    token(&ask(&handle, claim("a", "h", 1, TTL)).await);
    let (sender, transferred) = oneshot::channel();
    let reply = Box::new(move |result| _ = sender.send(result));
    handle.change_members(MemberChange::Lead(Some(lagging)), Ttl::from_millis(30_000), reply);
    let result = transferred.await.unwrap();
    assert!(matches!(result, Err(MemberChangeError::Refused(_))), "{result:?}");
    assert!(cluster.status(leader).leads);
}
