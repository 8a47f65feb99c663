//! Tests that each of three members answers requests as the leader would.

use std::sync::Arc;
use std::time::Duration;

use crate::common::cluster::{Cluster, FIRST_VERSION};
use crate::common::{acquire, ask, ask_named, claim, extend, key, read, token};
use lease::batches::Command;
use lease::{EventKind, Instance, Outcome, Refusal, Revision, Token, Ttl};
use replica::{
    Answer, GrantIdentity, Handle, TokenMismatch, Unavailable, WaitOutcome, WatchError, WatchTarget,
};
use tokio::sync::{Notify, oneshot};

const TTL: u64 = 60_000;

fn wait(handle: &Handle, name: &str, after: Option<Revision>) -> oneshot::Receiver<WaitOutcome> {
    let (sender, waited) = oneshot::channel();
    handle.wait(key(name), after, Box::new(move |said| _ = sender.send(said)));
    waited
}

async fn release(handle: &Handle, token: Token) {
    let answer = ask(handle, Command::Release { token }).await;
    assert!(matches!(answer, Answer::Decided { outcome: Outcome::Released { .. }, .. }), "{answer:?}");
}

/// Waits until the leader has `waiters` acquires.
async fn until_in_line(cluster: &Cluster, leader: u64, waiters: u64) {
    while cluster.status(leader).acquires != waiters {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    // After this read, all earlier acquires are queued.
    read(&cluster.handle(leader), |_, _| ()).await;
}

/// Waits until a member has the tickets of `waiters` acquires.
async fn until_placed(cluster: &Cluster, member: u64, waiters: u64) {
    while cluster.status(member).in_line != waiters {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Starts a cluster and waits out the grace period. Also returns the leader's and followers' ids.
async fn past_grace() -> (Cluster, u64, [u64; 2]) {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let handle = cluster.handle(leader);
    release(&handle, acquire(&handle, "first", "h0").granted().await.token).await;
    let others = cluster.others(leader);
    (cluster, leader, [others[0], others[1]])
}

#[tokio::test]
async fn any_member_executes_and_refuses_commands() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let others = cluster.others(leader);
    let [one, two] = [others[0], others[1]].map(|id| cluster.handle(id));
    let granted = token(&ask(&one, claim("a", "h1", 1, TTL)).await);
    // A ttl of zero means the grant's own ttl.
    let extended = ask(&two, extend(granted, 0)).await;
    assert!(
        matches!(&extended, Answer::Decided { outcome: Outcome::Extended(it), .. } if it.ttl == Ttl::from_millis(TTL)),
        "{extended:?}"
    );
    let refused = ask(&two, claim("a", "h2", 1, TTL)).await;
    let Answer::Decided { outcome: Outcome::Refused(Refusal::Held { holder, token, .. }), at } = refused
    else {
        panic!("{refused:?}")
    };
    assert_eq!((holder.as_str(), token), ("h1", granted));
    // A read on any member sees the state that an earlier refusal was based on.
    let seen =
        read(&one, |table, at| (table.get(&key("a")).unwrap().grant.unwrap().token, at.revision)).await;
    assert_eq!(seen.0, granted);
    assert!(seen.1 >= at.revision);
    let named = GrantIdentity { key: key("a"), instance: Some(Instance(12_345)), holder: None };
    let not_mine = ask_named(&one, Command::Release { token: granted }, Some(named), 5_000).await;
    assert!(
        matches!(not_mine, Answer::NotYours { mismatch: TokenMismatch::OtherInstance, .. }),
        "{not_mine:?}"
    );
    release(&one, granted).await;
}

#[tokio::test]
async fn concurrent_commands_on_all_members_are_answered() {
    let cluster = Cluster::start(3).await;
    cluster.leader().await;
    let mut asked = Vec::new();
    for at in 0..3_000_u64 {
        let handle = cluster.handle(1 + at % 3);
        let command = claim(&format!("lease-{at}"), "h", 1, TTL);
        asked.push(tokio::spawn(async move { token(&ask(&handle, command).await) }));
    }
    let mut tokens = std::collections::BTreeSet::new();
    for asked in asked {
        tokens.insert(asked.await.unwrap());
    }
    assert_eq!(tokens.len(), 3_000, "tokens are unique");
    cluster.until_alike().await;
}

#[tokio::test]
async fn waiters_on_any_member_are_granted_in_arrival_order() {
    let (cluster, leader, [one, two]) = past_grace().await;
    let mut held = token(&ask(&cluster.handle(one), claim("a", "h0", 1, TTL)).await);
    let mut line = Vec::new();
    for (place, (member, holder)) in
        [(one, "h1"), (leader, "h2"), (two, "h3"), (one, "h4")].into_iter().enumerate()
    {
        line.push((cluster.handle(member), acquire(&cluster.handle(member), "a", holder)));
        until_in_line(&cluster, leader, place as u64 + 1).await;
    }
    for (handle, waiting) in line {
        release(&handle, held).await;
        let granted = waiting.granted().await;
        assert!(granted.token > held && !granted.confirmed);
        held = granted.token;
        let confirmed = ask(&handle, extend(held, TTL)).await;
        assert_eq!(token(&confirmed), held);
    }
    let refused = ask(&cluster.handle(two), claim("a", "h9", 1, TTL)).await;
    assert!(matches!(refused, Answer::Decided { outcome: Outcome::Refused(Refusal::Held { .. }), .. }));
}

#[tokio::test]
async fn waiter_cancelled_on_a_follower_is_skipped() {
    let (cluster, leader, [one, two]) = past_grace().await;
    let held = token(&ask(&cluster.handle(one), claim("a", "h0", 1, TTL)).await);
    let gone = acquire(&cluster.handle(one), "a", "h1");
    until_in_line(&cluster, leader, 1).await;
    let stays = acquire(&cluster.handle(two), "a", "h2");
    until_in_line(&cluster, leader, 2).await;
    cluster.handle(one).give_up(gone.id);
    let answer = gone.answered.await.unwrap();
    assert!(matches!(answer, Answer::NotGranted { .. } | Answer::Unknown), "{answer:?}");
    until_in_line(&cluster, leader, 1).await;
    release(&cluster.handle(two), held).await;
    assert!(!stays.granted().await.confirmed);
}

#[tokio::test]
async fn waiters_keep_their_order_across_a_leader_change() {
    let (mut cluster, leader, [one, two]) = past_grace().await;
    let mut held = token(&ask(&cluster.handle(one), claim("a", "h0", 1, TTL)).await);
    let mut line = Vec::new();
    for (place, (member, holder)) in [(two, "h1"), (one, "h2"), (two, "h3")].into_iter().enumerate() {
        line.push((member, acquire(&cluster.handle(member), "a", holder)));
        until_in_line(&cluster, leader, place as u64 + 1).await;
    }
    // Wait until each member has its waiters' tickets.
    for (member, waiters) in [(one, 1), (two, 2)] {
        while cluster.status(member).in_line != waiters {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    cluster.stop(leader).await;
    cluster.leader_of(&[one, two]).await;
    for (member, waiting) in line {
        release(&cluster.handle(member), held).await;
        held = waiting.granted().await.token;
        token(&ask(&cluster.handle(member), extend(held, TTL)).await);
    }
}

/// The handover has another form until an upgrade has finished.
#[tokio::test]
async fn stopping_leader_hands_over_its_places_at_both_versions() {
    for version in [lease::CLUSTER_VERSION_SERVED, lease::CLUSTER_VERSION_KNOWN] {
        FIRST_VERSION.set(version);
        let (mut cluster, leader, others) = past_grace().await;
        let mut held = token(&ask(&cluster.handle(leader), claim("a", "h0", 1, TTL)).await);
        let mut before = Vec::new();
        for (waiters, holder) in (1..).zip(["h1", "h2"]) {
            before.push(acquire(&cluster.handle(leader), "a", holder));
            until_in_line(&cluster, leader, waiters).await;
        }
        cluster.stop(leader).await;
        let leader = cluster.leader_of(&others).await;
        let handle = cluster.handle(leader);
        let mut returned = Vec::new();
        for (waiters, holder) in (1..).zip(["h2", "h1"]) {
            returned.push(acquire(&handle, "a", holder));
            until_in_line(&cluster, leader, waiters).await;
        }
        for waiting in returned.into_iter().rev() {
            release(&handle, held).await;
            let granted = tokio::time::timeout(Duration::from_secs(30), waiting.granted()).await;
            held = granted.expect("the older place is served first").token;
            token(&ask(&handle, extend(held, TTL)).await);
        }
        assert_eq!(read(&handle, |table, _| table.settings().cluster_version).await, version);
    }
}

#[tokio::test]
async fn followers_serve_waits_and_watches() {
    let (cluster, leader, [one, two]) = past_grace().await;
    let held = token(&ask(&cluster.handle(leader), claim("a", "h0", 1, TTL)).await);
    let waited = wait(&cluster.handle(one), "a", None);
    let woken = Arc::new(Notify::new());
    let (begun, begins) = oneshot::channel();
    let wake = Arc::clone(&woken);
    let two = cluster.handle(two);
    let watch = two.watch(
        WatchTarget::Lease(key("a")),
        None,
        Arc::new(move || wake.notify_one()),
        Box::new(move |revision| _ = begun.send(revision)),
    );
    begins.await.unwrap().expect("a watch begins at any member");
    release(&cluster.handle(leader), held).await;
    assert!(matches!(waited.await.unwrap(), WaitOutcome::Free(_)));
    let ended = loop {
        woken.notified().await;
        let pulled = two.pull(watch, 10).unwrap();
        if let Some(event) = pulled.events.first() {
            break event.clone();
        }
    };
    assert!(matches!(&ended.what, EventKind::Ended { .. }), "{ended:?}");
    // A follower also rejects a future revision.
    let ahead = wait(&cluster.handle(one), "a", Some(Revision(1_000_000))).await.unwrap();
    assert!(matches!(ahead, WaitOutcome::Ahead { .. }), "{ahead:?}");
}

#[tokio::test]
async fn one_way_cut_reports_unanswered_until_healed() {
    let (cluster, leader, [one, two]) = past_grace().await;
    cluster.switch.cut_one_way(one, leader);
    while cluster.status(one).serving {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let status = cluster.status(one);
    assert_eq!((status.trouble, status.leader), (Some(Unavailable::Unanswered), Some(leader)));
    assert!([leader, two].iter().all(|id| cluster.status(*id).serving), "the others still serve");
    cluster.switch.mend();
    while !cluster.status(one).serving {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn unsent_acquire_is_answered_not_begun() {
    let (mut cluster, leader, [one, two]) = past_grace().await;
    token(&ask(&cluster.handle(one), claim("a", "h0", 1, TTL)).await);
    let sent = acquire(&cluster.handle(one), "a", "h1");
    until_in_line(&cluster, leader, 1).await;
    until_placed(&cluster, one, 1).await;
    cluster.stop(two).await;
    cluster.stop(leader).await;
    // Unlike the first acquire, this one cannot be sent to any member.
    let late = acquire(&cluster.handle(one), "a", "h2");
    assert_eq!(sent.answered.await.unwrap(), Answer::Unavailable(Unavailable::Behind));
    assert_eq!(late.answered.await.unwrap(), Answer::NotBegun(Unavailable::Behind));
}

#[tokio::test]
async fn isolated_member_ends_waits_acquires_and_watches() {
    let (cluster, leader, [one, _]) = past_grace().await;
    let handle = cluster.handle(one);
    let held = token(&ask(&handle, claim("a", "h0", 1, TTL)).await);
    let (waited, line) = (wait(&handle, "a", None), acquire(&handle, "a", "h1"));
    until_in_line(&cluster, leader, 1).await;
    until_placed(&cluster, one, 1).await;
    let (begun, begins) = oneshot::channel();
    let watch = handle.watch(
        WatchTarget::Lease(key("a")),
        None,
        Arc::new(|| {}),
        Box::new(move |revision| _ = begun.send(revision)),
    );
    begins.await.unwrap().unwrap();
    cluster.switch.cut(one);
    assert_eq!(waited.await.unwrap(), WaitOutcome::Unavailable(Unavailable::Behind));
    assert_eq!(line.answered.await.unwrap(), Answer::Unavailable(Unavailable::Behind));
    assert_eq!(handle.pull(watch, 1), Err(WatchError::Unavailable(Unavailable::Behind)));
    assert_eq!(cluster.status(one).trouble, Some(Unavailable::Behind));
    assert!(!cluster.status(one).serving);
    // Commands are answered too, possibly after a delay.
    let late = ask_named(&handle, extend(held, TTL), None, 300).await;
    assert!(matches!(late, Answer::Unavailable(_) | Answer::Unknown), "{late:?}");
    cluster.switch.mend();
    while !cluster.status(one).serving {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(token(&ask(&handle, extend(held, TTL)).await), held);
}

#[tokio::test]
async fn extends_continue_when_the_leader_stops() {
    let (mut cluster, leader, [one, two]) = past_grace().await;
    let held = token(&ask(&cluster.handle(one), claim("a", "h0", 1, TTL)).await);
    let handle = cluster.handle(one);
    let extends = tokio::spawn(async move {
        let mut answers = Vec::new();
        for _ in 0..200 {
            answers.push(ask(&handle, extend(held, TTL)).await);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        answers
    });
    tokio::time::sleep(Duration::from_millis(100)).await;
    cluster.stop(leader).await;
    for answer in extends.await.unwrap() {
        assert_eq!(token(&answer), held);
    }
    assert!([one, two].contains(&cluster.leader().await));
}

/// Extends and ticks cause no commit notice, so a heartbeat must deliver their commit index.
#[tokio::test]
async fn followers_apply_the_last_entry_without_a_later_one() {
    let (cluster, leader, others) = past_grace().await;
    let handle = cluster.handle(leader);
    let token = token(&ask(&handle, claim("a", "h", 1, TTL)).await);
    let claimed = handle.status().applied;
    ask(&handle, extend(token, TTL)).await;
    let is_current = |id: &u64| cluster.status(*id).applied == handle.status().last.max(claimed + 1);
    while !others.iter().all(is_current) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
