//! Tests elections, replication, bootstrap and membership changes.

use crate::common;
use crate::common::cluster::Cluster;
use crate::common::{ask, claim, extend, read, token};
use lease::Ttl;
use replica::{Answer, MemberChange, MemberChangeError, MemberView};

#[tokio::test]
async fn three_members_elect_a_leader_and_converge() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let handle = cluster.handle(leader);
    for at in 0..100 {
        token(&ask(&handle, claim(&format!("lease-{at}"), "h", 1, 60_000)).await);
    }
    cluster.until_alike().await;
}

#[tokio::test]
async fn grants_survive_a_leader_restart() {
    let mut cluster = Cluster::start(3).await;
    let old = cluster.leader().await;
    let granted = token(&ask(&cluster.handle(old), claim("a", "h", 1, 60_000)).await);
    cluster.stop(old).await;
    let new = cluster.leader_of(&cluster.others(old)).await;
    let handle = cluster.handle(new);
    let held = read(&handle, |table, _| table.get(&common::key("a")).unwrap().grant.unwrap().token);
    assert_eq!(held.await, granted);
    let later = token(&ask(&handle, claim("b", "h", 2, 60_000)).await);
    assert!(later > granted);
    cluster.begin(old).await;
    cluster.until_alike().await;
    let leader = cluster.leader().await;
    assert_ne!(leader, old, "a returning member causes no election");
}

#[tokio::test]
async fn isolated_leader_acknowledges_nothing_and_is_replaced() {
    let cluster = Cluster::start(3).await;
    let old = cluster.leader().await;
    cluster.switch.cut(old);
    let cut = ask(&cluster.handle(old), claim("a", "cut", 1, 60_000)).await;
    assert!(matches!(cut, Answer::Unknown | Answer::Unavailable(_)), "{cut:?}");
    let new = cluster.leader_of(&cluster.others(old)).await;
    token(&ask(&cluster.handle(new), claim("a", "h", 1, 60_000)).await);
    cluster.switch.mend();
    cluster.until_alike().await;
}

#[tokio::test]
async fn voter_without_its_data_stops_and_can_be_replaced() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let handle = cluster.handle(leader);
    for at in 0..100 {
        token(&ask(&handle, claim(&format!("lease-{at}"), "h", 1, 3_600_000)).await);
    }
    let lost = cluster.others(leader)[0];
    cluster.stop(lost).await;
    cluster.wipe(lost);
    cluster.begin(lost).await;
    let why = cluster.ends_with(lost).await;
    assert!(why.contains("empty data folder"), "{why}");
    // Started as an added member, it stops at the first append.
    cluster.wipe(lost);
    cluster.add(lost).await;
    let why = cluster.ends_with(lost).await;
    assert!(why.contains("has acknowledged the log up to entry"), "{why}");
    // It also stops under a leader that has no acknowledgement from it.
    let other = cluster.others(leader)[0];
    lead(&handle, other).await;
    cluster.wipe(lost);
    cluster.add(lost).await;
    let why = cluster.ends_with(lost).await;
    assert!(why.contains("has a vote in this cluster"), "{why}");
    // It also stops as an initial voter, with the entries it has just received.
    cluster.begin(lost).await;
    let why = cluster.ends_with(lost).await;
    assert!(why.contains("has a vote") || why.contains("treats it as a member"), "{why}");
    // It also stops as a single-member cluster.
    cluster.wipe(lost);
    cluster.begin_alone(lost).await;
    let why = cluster.ends_with(lost).await;
    assert!(why.contains("knows of no member but itself"), "{why}");
    lead(&cluster.handle(other), leader).await;

    // Add a replacement with a new id, through a follower.
    cluster.add(4).await;
    let add = MemberChange::Add { id: 4, address: "m4:7401".to_owned() };
    change(&cluster.handle(other), add.clone()).await.unwrap();
    change(&cluster.handle(other), add).await.expect("adding is idempotent");
    cluster.until_alike().await;
    let handle = cluster.handle(4);
    token(&ask(&handle, claim("through-the-observer", "h", 1, 60_000)).await);
    let even = change(&handle, MemberChange::Promote([4].into())).await;
    assert!(matches!(&even, Err(MemberChangeError::Refused(why)) if why.contains("stays odd")), "{even:?}");
    let members = change(&handle, MemberChange::Replace { old: lost, new: 4 }).await.unwrap();
    let voters: Vec<u64> = members.iter().filter(|member| member.is_voter).map(|member| member.id).collect();
    let mut wanted = [leader, other, 4];
    wanted.sort_unstable();
    assert_eq!(voters, wanted);
    assert!(!members.iter().any(|member| member.id == lost));

    // The new voter completes the majority without the old leader.
    cluster.stop(leader).await;
    let new = cluster.leader_of(&[other, 4]).await;
    token(&ask(&cluster.handle(new), claim("later", "h", 1, 60_000)).await);
}

#[tokio::test]
async fn voter_recovers_from_a_power_cut_during_bootstrap() {
    let late = 3;
    let mut cluster = Cluster::start_with(3, Some(late)).await;
    let leader = cluster.leader_of(&[1, 2]).await;
    token(&ask(&cluster.handle(leader), claim("a", "h", 1, 3_600_000)).await);
    cluster.stop(late).await;
    cluster.take_back_to_the_mark(late);
    cluster.switch.mend();
    cluster.begin(late).await;
    cluster.until_alike().await;
    // Its vote is needed once the leader has stopped.
    cluster.stop(leader).await;
    let new = cluster.leader_of(&cluster.others(leader)).await;
    assert_eq!(cluster.status(new).held, 1);
}

#[tokio::test]
async fn unreachable_observer_is_not_promoted() {
    let mut cluster = Cluster::start(1).await;
    let handle = cluster.handle(1);
    cluster.leader().await;
    for id in [2, 3] {
        cluster.add(id).await;
        change(&handle, MemberChange::Add { id, address: format!("m{id}:7401") }).await.unwrap();
    }
    cluster.until_alike().await;
    while change(&handle, MemberChange::List).await.unwrap().iter().any(|member| member.lacks.is_none()) {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    cluster.switch.cut(3);
    let promoted = change(&handle, MemberChange::Promote([2, 3].into())).await;
    assert!(
        matches!(&promoted, Err(MemberChangeError::Refused(why)) if why.contains("does not answer")),
        "{promoted:?}"
    );
    cluster.switch.mend();
    change(&handle, MemberChange::Promote([2, 3].into())).await.unwrap();
}

#[tokio::test]
async fn marked_voter_begins_once_any_other_has_begun() {
    let late = 3;
    let mut cluster = Cluster::start_with(3, Some(late)).await;
    let leader = cluster.leader_of(&[1, 2]).await;
    cluster.stop(late).await;
    cluster.take_back_to_the_mark(late);
    cluster.switch.mend();
    // With the other follower stopped, a quorum needs the late voter.
    let other = cluster.others(leader)[0];
    cluster.stop(other).await;
    cluster.begin(late).await;
    let new = cluster.leader_of(&[leader, late]).await;
    token(&ask(&cluster.handle(new), claim("a", "h", 1, 60_000)).await);
}

#[tokio::test]
async fn timed_out_change_does_not_block_the_next() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let handle = cluster.handle(leader);
    let others = cluster.others(leader);
    let add = |id| MemberChange::Add { id, address: format!("m{id}:7401") };
    change(&handle, add(4)).await.unwrap();
    for id in &others {
        cluster.switch.cut(*id);
    }
    let given_up = change_within(&handle, MemberChange::Remove([4].into()), Ttl::from_millis(1_000)).await;
    assert_eq!(given_up, Err(MemberChangeError::Unknown));
    cluster.switch.mend();
    let new = cluster.leader().await;
    cluster.until_alike().await;
    change_once_free(&cluster.handle(new), add(5)).await;
}

/// Retries a change until the previous one is committed. The member list shows a change before
/// that.
async fn change_once_free(handle: &replica::Handle, next: MemberChange) {
    while let Err(why) = change(handle, next.clone()).await {
        assert!(
            matches!(&why, MemberChangeError::NoLeader | MemberChangeError::Unknown)
                || why.to_string().contains("under way"),
            "{why}"
        );
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

/// This test does not force the case that the first attempt is rejected because the term's first
/// entry is not committed yet. The cluster simulation found that case.
#[tokio::test]
async fn next_leader_completes_a_joint_configuration() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let handle = cluster.handle(leader);
    let (old, other) = (cluster.others(leader)[0], cluster.others(leader)[1]);
    cluster.add(4).await;
    change(&handle, MemberChange::Add { id: 4, address: "m4:7401".to_owned() }).await.unwrap();
    while change(&handle, MemberChange::List).await.unwrap().iter().any(|member| member.lacks.is_none()) {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    // Only the leader and the new member get the entry, which is no majority of the old voters.
    cluster.stop(old).await;
    cluster.switch.cut(other);
    // The timeout must cover the bootstrap check and the append, or no joint configuration is left.
    let replace = MemberChange::Replace { old, new: 4 };
    let left = loop {
        match change_within(&handle, replace.clone(), Ttl::from_millis(3_000)).await {
            Err(MemberChangeError::Refused(why)) => assert!(why.contains("has not caught up yet"), "{why}"),
            left => break left,
        }
    };
    assert_eq!(left, Err(MemberChangeError::Unknown));
    cluster.stop(leader).await;
    cluster.switch.mend();
    cluster.begin(leader).await;
    let next = cluster.leader_of(&[leader, other, 4]).await;
    // Only a member with the entry can win the election.
    let voters = async || {
        let members = change(&cluster.handle(next), MemberChange::List).await.unwrap_or_default();
        members.into_iter().filter(|member| member.is_voter).map(|member| member.id).collect::<Vec<_>>()
    };
    let mut new = vec![leader, other, 4];
    new.sort_unstable();
    while voters().await != new {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    change_once_free(&cluster.handle(next), MemberChange::Drain { id: other, on: true }).await;
}

/// Transfers leadership, retrying until a new leader has heard from the target.
async fn lead(handle: &replica::Handle, to: u64) {
    while let Err(why) = change(handle, MemberChange::Lead(Some(to))).await {
        assert!(why.to_string().contains("has not responded yet"), "{why}");
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn clock_drift_transfers_leadership() {
    let cluster = Cluster::start(3).await;
    let strays = cluster.leader().await;
    let held = token(&ask(&cluster.handle(strays), claim("a", "h", 1, 3_600_000)).await);
    cluster.strays.lock().unwrap().insert(strays);
    let next = cluster.leader_of(&cluster.others(strays)).await;
    assert_eq!(token(&ask(&cluster.handle(next), extend(held, 3_600_000)).await), held);
}

async fn change(
    handle: &replica::Handle,
    change: MemberChange,
) -> Result<Vec<MemberView>, MemberChangeError> {
    change_within(handle, change, Ttl::from_millis(10_000)).await
}

async fn change_within(
    handle: &replica::Handle,
    change: MemberChange,
    within: Ttl,
) -> Result<Vec<MemberView>, MemberChangeError> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let reply = move |changed| _ = sender.send(changed);
    handle.change_members(change, within, Box::new(reply));
    receiver.await.expect("every change is answered")
}

async fn until(is_so: impl Fn() -> bool) {
    while !is_so() {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn member_is_drained_while_another_is_down() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let [down, other] = cluster.others(leader)[..] else { panic!("three members") };
    cluster.stop(down).await;
    let members = change(&cluster.handle(leader), MemberChange::Drain { id: other, on: true }).await.unwrap();
    assert!(members.iter().all(|member| member.drains == (member.id == other)), "{members:?}");
}

#[tokio::test]
async fn draining_leader_passes_over_a_member_that_has_just_stopped() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    // Of two equal successors, the leader would choose the last.
    let [other, down] = cluster.others(leader)[..] else { panic!("three members") };
    let applied = cluster.status(leader).last;
    until(|| [other, down].iter().all(|id| cluster.status(*id).applied >= applied)).await;
    cluster.stop(down).await;
    let members =
        change(&cluster.handle(leader), MemberChange::Drain { id: leader, on: true }).await.unwrap();
    assert!(members.iter().all(|member| member.leads == (member.id == other)), "{members:?}");
}

#[tokio::test]
async fn draining_member_leads_only_as_a_last_resort() {
    let mut cluster = Cluster::start(3).await;
    let drained = cluster.leader().await;
    let drain = |id, on| MemberChange::Drain { id, on };
    let members = change(&cluster.handle(drained), drain(drained, true)).await.unwrap();
    assert!(members.iter().all(|member| member.drains == (member.id == drained)), "{members:?}");
    assert!(!cluster.status(drained).leads, "the drain returns after the transfer");
    let next = cluster.leader_of(&cluster.others(drained)).await;
    // Draining the next leader moves leadership to the third member.
    let third = cluster.others(drained).into_iter().find(|id| *id != next).unwrap();
    change(&cluster.handle(drained), drain(next, true)).await.unwrap();
    assert_eq!(cluster.leader_of(&[third]).await, third);
    // Draining survives a restart, and a draining member leads if no other can.
    cluster.stop(drained).await;
    cluster.begin(drained).await;
    until(|| cluster.status(drained).drains).await;
    cluster.stop(third).await;
    let last = cluster.leader_of(&[drained, next]).await;
    token(&ask(&cluster.handle(last), claim("a", "h", 1, 60_000)).await);
    change(&cluster.handle(last), drain(drained, false)).await.unwrap();
    assert_eq!(cluster.leader_of(&[drained]).await, drained, "the member that is not draining leads");
    until(|| !cluster.status(drained).drains).await;
}

#[tokio::test]
async fn cluster_version_needs_the_support_of_every_member() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let [silent, other] = cluster.others(leader)[..] else { panic!("three members") };
    let knows = |version| MemberChange::Knows(version);
    assert!(change(&cluster.handle(other), knows(lease::CLUSTER_VERSION_KNOWN)).await.is_ok());
    let newer = change(&cluster.handle(other), knows(lease::CLUSTER_VERSION_KNOWN + 1)).await.unwrap_err();
    assert!(newer.to_string().contains("upgrade it first"), "{newer}");
    cluster.switch.cut_one_way(leader, silent);
    let refused = change(&cluster.handle(leader), knows(lease::CLUSTER_VERSION_KNOWN)).await.unwrap_err();
    assert!(
        refused
            .to_string()
            .contains(&format!("member {silent} did not confirm that it supports cluster version")),
        "{refused}"
    );
}

mod slow {
    use super::*;

    #[tokio::test]
    async fn removed_id_stays_refused_across_leaders_and_snapshots() {
        let mut cluster = Cluster::start(3).await;
        let leader = cluster.leader().await;
        let behind = cluster.others(leader)[0];
        cluster.stop(behind).await;
        let handle = cluster.handle(leader);
        let add = |id: u64| MemberChange::Add { id, address: format!("m{id}:7401") };
        change(&handle, add(4)).await.unwrap();
        change(&handle, MemberChange::Remove([4].into())).await.unwrap();
        let again = change(&handle, add(4)).await;
        let is_refused = |done: &Result<Vec<MemberView>, MemberChangeError>| matches!(done, Err(MemberChangeError::Refused(why)) if why.contains("member 4 was removed") && why.contains("such as 5"));
        assert!(is_refused(&again), "{again:?}");
        // More entries than the log keeps after a snapshot.
        for at in 0..3_000 {
            token(&ask(&handle, claim(&format!("lease-{at}"), "h", 1, 3_600_000)).await);
        }
        cluster.begin(behind).await;
        cluster.until_alike().await;
        assert!(cluster.switch.pieces() > 0, "it was sent a snapshot");
        lead(&handle, behind).await;
        let again = change(&cluster.handle(behind), add(4)).await;
        assert!(is_refused(&again), "{again:?}");

        // The same holds after a restart from its own snapshot.
        cluster.stop(behind).await;
        cluster.begin(behind).await;
        cluster.until_alike().await;
        lead(&handle, behind).await;
        let again = change(&cluster.handle(behind), add(4)).await;
        assert!(is_refused(&again), "{again:?}");
        change(&handle, add(5)).await.expect("the id is unused");
    }

    #[tokio::test]
    async fn lagging_member_receives_a_snapshot() {
        let mut cluster = Cluster::start(3).await;
        let leader = cluster.leader().await;
        let behind = cluster.others(leader)[0];
        cluster.stop(behind).await;
        let handle = cluster.handle(leader);
        // More entries than the log keeps after a snapshot.
        for at in 0..3_000 {
            token(&ask(&handle, claim(&format!("lease-{at}"), "h", 1, 3_600_000)).await);
        }
        cluster.begin(behind).await;
        cluster.until_alike().await;
        assert_eq!(cluster.status(behind).held, 3_000);
        assert!(cluster.switch.pieces() > 0, "it was sent a snapshot");
    }

    #[tokio::test]
    async fn cluster_grows_transfers_leadership_and_shrinks_under_load() {
        let mut cluster = Cluster::start(3).await;
        let leader = cluster.leader().await;
        let stays = cluster.others(leader)[0];
        let load = {
            let handle = cluster.handle(stays);
            tokio::spawn(async move {
                for at in 0..400 {
                    token(&ask(&handle, claim(&format!("lease-{at}"), "h", 1, 3_600_000)).await);
                }
            })
        };
        let handle = cluster.handle(leader);
        for id in [4, 5] {
            cluster.add(id).await;
            change(&handle, MemberChange::Add { id, address: format!("m{id}:7401") }).await.unwrap();
        }
        let promoted = loop {
            match change(&handle, MemberChange::Promote([4, 5].into())).await {
                Ok(members) => break members,
                // The observers have not responded yet.
                Err(MemberChangeError::Refused(why)) => {
                    assert!(why.contains("has not responded yet"), "{why}")
                }
                Err(other) => panic!("{other}"),
            }
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        };
        assert_eq!(promoted.iter().filter(|member| member.is_voter).count(), 5);
        let members = change(&handle, MemberChange::Lead(Some(5))).await.unwrap();
        assert!(members.iter().any(|member| member.id == 5 && member.leads));
        assert_eq!(cluster.leader().await, 5);
        let gone: Vec<u64> = cluster.others(5).into_iter().filter(|id| ![4, stays].contains(id)).collect();
        change(&cluster.handle(stays), MemberChange::Remove(gone.iter().copied().collect())).await.unwrap();
        load.await.unwrap();
        for id in &gone {
            cluster.stop(*id).await;
        }
        cluster.until_alike().await;
        assert_eq!(change(&cluster.handle(4), MemberChange::List).await.unwrap().len(), 3);
        assert_eq!(cluster.status(4).held, 400);
    }
}
