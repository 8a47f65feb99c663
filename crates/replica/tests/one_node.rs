//! Tests a single replica, from the request to the disk and back.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::common::*;
use lease::batches::Command;
use lease::{Holder, Instance, Outcome, QUEUE_MAX, Refusal, Revision};
use replica::{Answer, GrantIdentity, Proposal, Read, ReplyFn, TokenMismatch, Unavailable, WaitOutcome};
use tokio::sync::oneshot;

/// Sends the outcome of a wait to a channel.
fn tell(sender: oneshot::Sender<WaitOutcome>) -> ReplyFn<WaitOutcome> {
    Box::new(move |waited| {
        // A cancelled wait has no receiver.
        let _ = sender.send(waited);
    })
}

#[tokio::test]
async fn a_claim_is_granted_extended_released_and_free_again() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let granted = token(&ask(&handle, claim("a", "h1", 1, 10_000)).await);
    assert_eq!(token(&ask(&handle, extend(granted, 20_000)).await), granted, "an extend keeps the token");
    let released = ask(&handle, Command::Release { token: granted }).await;
    assert!(
        matches!(released, Answer::Decided { outcome: Outcome::Released { token }, .. } if token == granted)
    );
    let next = token(&ask(&handle, claim("a", "h2", 1, 10_000)).await);
    assert!(next > granted, "tokens rise");
    member.stop().await;
}

/// A settings change proposes from within a read's callback, while the table is locked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposal_from_a_read_and_a_new_wait_do_not_deadlock() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let ended = Arc::new(AtomicBool::new(false));
    let (waiting, until) = (handle.clone(), Arc::clone(&ended));
    let waits = std::thread::spawn(move || {
        while !until.load(Ordering::Relaxed) {
            waiting.cancel(waiting.wait(key("a"), None, Box::new(|_| {})));
        }
    });
    for seq in 1..=200 {
        let ((sender, answered), proposing) = (oneshot::channel(), handle.clone());
        let proposal = Proposal::new(
            claim("b", "h1", seq, 10_000),
            lease::DEADLINE_DEFAULT,
            Box::new(move |answer| drop(sender.send(answer))),
        );
        handle.read(Read {
            stale: true,
            deadline: lease::DEADLINE_DEFAULT,
            reply: Box::new(move |_| proposing.propose(proposal)),
        });
        let answer = tokio::time::timeout(Duration::from_secs(30), answered).await;
        token(&answer.expect("the member is deadlocked").expect("every request is answered"));
    }
    ended.store(true, Ordering::Relaxed);
    waits.join().unwrap();
    member.stop().await;
}

#[tokio::test]
async fn a_refusal_costs_no_entry() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let held = token(&ask(&handle, claim("a", "h1", 1, 600_000)).await);
    let (start, before) = (Instant::now(), handle.status().applied);
    for _ in 0..200 {
        let answer = ask(&handle, claim("a", "h2", 1, 600_000)).await;
        let Answer::Decided { outcome: Outcome::Refused(Refusal::Held { token, by_you, .. }), at } = answer
        else {
            panic!("{answer:?}")
        };
        assert_eq!((token, by_you), (held, false));
        assert!(at.revision >= Revision(1));
    }
    // Ticks are entries, one every 250 ms at most, however slow this machine is.
    let (entries, ticks) = (handle.status().applied - before, start.elapsed().as_millis() / 250 + 1);
    assert!(u128::from(entries) <= ticks, "{entries} entries for 200 refusals and {ticks} ticks");
    member.stop().await;
}

#[tokio::test]
async fn another_instance_cannot_act_on_a_grant() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let granted = token(&ask(&handle, claim("a", "h1", 1, 10_000)).await);
    let held = Some((Holder::parse("h1").unwrap(), granted));
    let cases = [
        ("a", Some(Instance(1)), TokenMismatch::OtherInstance, held),
        ("b", None, TokenMismatch::OtherLease, None),
    ];
    for (name, instance, said, by) in cases {
        let named = GrantIdentity { key: key(name), instance, holder: None };
        let answer = ask_named(&handle, Command::Release { token: granted }, Some(named), 5_000).await;
        let Answer::NotYours { mismatch, held, .. } = answer else { panic!("{answer:?}") };
        assert_eq!((mismatch, held), (said, by));
    }
    let operator = GrantIdentity { key: key("a"), instance: None, holder: None };
    let answer = ask_named(&handle, Command::Release { token: granted }, Some(operator), 5_000).await;
    assert!(matches!(answer, Answer::Decided { outcome: Outcome::Released { .. }, .. }), "{answer:?}");
    // The end of the grant is not reported for another lease or instance either.
    for (name, instance) in [("a", Some(Instance(1))), ("b", None)] {
        let named = GrantIdentity { key: key(name), instance, holder: None };
        let answer = ask_named(&handle, Command::Release { token: granted }, Some(named), 5_000).await;
        assert!(matches!(answer, Answer::NotYours { .. }), "{answer:?}");
    }
    member.stop().await;
}

// promise:late-expiry
#[tokio::test]
async fn expiry_answers_a_wait() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    token(&ask(&handle, claim("a", "h1", 1, 1_000)).await);
    let (sender, told) = oneshot::channel();
    handle.wait(key("a"), None, tell(sender));
    // Ticks alone expire the lease, after its ttl and the new leader's grace.
    let WaitOutcome::Free(at) = told.await.unwrap() else { panic!("the wait failed") };
    let why = read(&handle, |table, _| table.get(&key("a")).unwrap().last_end.unwrap().why).await;
    assert_eq!(why, lease::EndReason::Expired);
    assert!(at.revision >= Revision(2));
    assert_eq!(handle.status().waits, 0);
    member.stop().await;
}

#[tokio::test]
async fn wait_is_not_answered_before_its_revision() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let granted = token(&ask(&handle, claim("a", "h1", 1, 60_000)).await);
    let refused = ask(&handle, claim("a", "h2", 1, 60_000)).await;
    let Answer::Decided { at, .. } = refused else { panic!("{refused:?}") };
    let (sender, mut told) = oneshot::channel();
    handle.wait(key("a"), Some(at.revision), tell(sender));
    assert!(told.try_recv().is_err(), "it is held");
    ask(&handle, Command::Release { token: granted }).await;
    assert!(matches!(told.await.unwrap(), WaitOutcome::Free(_)));
    // A wait for a future revision is not answered from the current state.
    let (sender, mut told) = oneshot::channel();
    let ahead = Revision(handle.status().reading.revision.0 + 1);
    let wait = handle.wait(key("a"), Some(ahead), tell(sender));
    assert!(told.try_recv().is_err());
    assert!(handle.cancel(wait) && !handle.cancel(wait));
    member.stop().await;
}

// promise:fencing promise:durability
#[tokio::test]
async fn acknowledged_changes_survive_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let mut tokens = Vec::new();
    for name in ["a", "b", "c"] {
        tokens.push(token(&ask(&handle, claim(name, "h1", 1, 60_000)).await));
    }
    ask(&handle, Command::Release { token: tokens[1] }).await;
    let before = read(&handle, |table, _| table.list(&lease::Filter::default(), None, 10)).await;
    member.stop().await;

    let member = start(folder.path(), replica::Options { begun: true, ..options() }).await.unwrap();
    let handle = member.handle();
    let after = read(&handle, |table, _| table.list(&lease::Filter::default(), None, 10)).await;
    assert_eq!(before, after);
    let next = token(&ask(&handle, claim("b", "h2", 1, 60_000)).await);
    assert!(tokens.iter().all(|earlier| next > *earlier), "tokens rise across a restart");
    member.stop().await;
}

#[tokio::test]
async fn stopped_replica_answers_all_requests() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let held = token(&ask(&handle, claim("a", "h1", 1, 60_000)).await);
    let (sender, told) = oneshot::channel();
    handle.wait(key("a"), None, tell(sender));
    // Read through the barrier, so that the wait is registered before the stop.
    assert!(read(&handle, move |table, _| table.grant(held).is_some()).await);
    member.stop().await;
    assert_eq!(told.await.unwrap(), WaitOutcome::Unavailable(Unavailable::Stopping));
    let answer = ask(&handle, claim("b", "h1", 2, 60_000)).await;
    assert_eq!(answer, Answer::Unavailable(Unavailable::Stopping));
    assert_eq!(handle.status().trouble, Some(Unavailable::Stopping));
}

#[tokio::test]
async fn a_flood_is_refused_at_once_and_leaves_room_for_extends() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    let handle = member.handle();
    let granted = token(&ask(&handle, claim("a", "h1", 1, 60_000)).await);
    // The replica runs on this thread, so it takes no request until the test yields.
    let refused = Arc::new(AtomicUsize::new(0));
    let flood = |command: Command| {
        let refused = Arc::clone(&refused);
        handle.propose(Proposal::new(
            command,
            lease::Ttl::from_millis(5_000),
            Box::new(move |answer| {
                if matches!(answer, Answer::Unavailable(Unavailable::Overloaded { .. })) {
                    refused.fetch_add(1, Ordering::Relaxed);
                }
            }),
        ));
    };
    (0..QUEUE_MAX + 5).for_each(|_| flood(claim("b", "h1", 1, 60_000)));
    assert_eq!(refused.load(Ordering::Relaxed), 5);
    (0..QUEUE_MAX + 7).for_each(|_| flood(extend(granted, 60_000)));
    assert_eq!(refused.load(Ordering::Relaxed), 5 + 7);
    member.stop().await;
}

#[tokio::test]
async fn marked_member_does_not_start_without_its_log() {
    let folder = tempfile::tempdir().unwrap();
    let member = start(folder.path(), options()).await.unwrap();
    token(&ask(&member.handle(), claim("a", "h1", 1, 60_000)).await);
    member.stop().await;
    std::fs::remove_dir_all(folder.path().join("log")).unwrap();
    let error =
        start(folder.path(), replica::Options { begun: true, ..options() }).await.err().unwrap().to_string();
    assert!(error.contains("could vote twice") && error.contains("log"), "{error}");
}

#[tokio::test]
async fn another_clusters_log_is_refused_with_both_ids() {
    let folder = tempfile::tempdir().unwrap();
    start(folder.path(), options()).await.unwrap().stop().await;
    let other = replica::Options { cluster: 8, begun: true, ..options() };
    let error = start(folder.path(), other).await.err().unwrap().to_string();
    assert!(error.contains(&format!("{:032x}", 7)) && error.contains(&format!("{:032x}", 8)), "{error}");
}

mod slow {
    use super::*;

    #[tokio::test]
    async fn restart_reads_the_snapshot_and_the_compacted_log() {
        let folder = tempfile::tempdir().unwrap();
        let small = || replica::Options {
            segment_bytes: Some(64 * 1024),
            snapshot_log_bytes: 64 * 1024,
            ..options()
        };
        let member = start(folder.path(), small()).await.unwrap();
        let handle = member.handle();
        let kept = token(&ask(&handle, claim("kept", "h1", 1, 3_600_000)).await);
        // Write enough entries for several snapshots and purges.
        for seq in 0..3_000 {
            let granted = token(&ask(&handle, claim("b", "h2", seq + 1, 60_000)).await);
            ask(&handle, Command::Release { token: granted }).await;
        }
        member.stop().await;
        let snapshots = std::fs::read_dir(folder.path().join("snapshots")).unwrap().count();
        assert_eq!(snapshots, 1, "older snapshots are unlinked");
        let segment = |number: u64| folder.path().join("log").join(format!("segment-{number:016}.log"));
        assert!(!segment(1).exists(), "segments covered by a snapshot are removed");
        assert!((2..100).any(|number| segment(number).exists()), "later segments are kept");

        let member = start(folder.path(), replica::Options { begun: true, ..small() }).await.unwrap();
        let handle = member.handle();
        assert_eq!(token(&ask(&handle, extend(kept, 60_000)).await), kept);
        let ends = read(&handle, |table, _| table.history(&key("b").namespace, None, 5_000).len()).await;
        assert_eq!(ends, 3_000);
        member.stop().await;
    }
}
