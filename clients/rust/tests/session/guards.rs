//! Acquires and guards.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Code};
use tenure_client::{Acquire, Error, Guard, LossReason, Session, Transfer};

use crate::member::*;

fn acquire(ttl_ms: u64) -> Acquire {
    Acquire { ttl: Duration::from_millis(ttl_ms), ..Acquire::new("a", "h") }
}

// A guard with token 7, granted without waiting.
async fn guarded(session: &Session, peer: &mut Peer, ttl_ms: u64) -> Guard {
    let (guard, _) = tokio::join!(session.hold(acquire(ttl_ms)), peer.grant(7));
    guard.unwrap()
}

// Answers the next extend with `reply`.
async fn answer_extend(peer: &mut Peer, reply: Reply) {
    let (id, call) = peer.call().await;
    assert!(matches!(call, Call::Extend(_)), "{call:?}");
    peer.reply(id, reply).await;
}

#[tokio::test]
async fn acquire_returns_after_confirmation() {
    let (_member, mut peer, session) = connected().await;
    let server = async {
        let (id, call) = peer.call().await;
        let Call::Acquire(acquire) = call else { panic!("{call:?}") };
        assert!(acquire.instance == Some(session.instance()) && acquire.seq.is_some());
        assert_eq!(acquire.timeout_ms, None);
        peer.reply(id, unconfirmed("a", 7, 30_000)).await;
        let call = peer.grant(7).await;
        assert!(matches!(call, Call::Extend(extend) if extend.token == 7));
    };
    let (grant, ()) = tokio::join!(session.acquire(acquire(30_000)), server);
    let grant = grant.unwrap();
    assert!(grant.is_held() && grant.token() == 7);
}

#[tokio::test]
async fn acquire_survives_a_reconnect() {
    let (member, mut peer, session) = connected().await;
    let server = async {
        let (_, first) = peer.call().await;
        drop(peer);
        let mut peer = member.accept().await;
        let again = peer.grant(7).await;
        assert_eq!(first, again);
        peer
    };
    let (grant, _peer) = tokio::join!(session.acquire(acquire(30_000)), server);
    assert!(grant.unwrap().is_held());
}

#[tokio::test]
async fn dropped_acquire_is_cancelled_and_can_be_repeated() {
    let (_member, mut peer, session) = connected().await;
    let mut call = Box::pin(session.acquire(acquire(30_000)));
    let (id, _) = tokio::select! {
        _ = &mut call => panic!("the call ended without a response"),
        call = peer.call() => call,
    };
    drop(call);
    let (grant, cancel) = tokio::join!(session.acquire(acquire(30_000)), async {
        let (_, cancel) = peer.call().await;
        peer.grant(7).await;
        cancel
    });
    assert!(matches!(cancel, Call::Cancel(cancel) if cancel.id == id));
    assert!(grant.is_ok());
}

#[tokio::test]
async fn acquire_timeout_is_a_refusal() {
    let (_member, mut peer, session) = connected().await;
    let acquire = Acquire { timeout: Some(Duration::from_secs(60)), ..acquire(30_000) };
    let server = async {
        let (id, call) = peer.call().await;
        assert!(matches!(call, Call::Acquire(acquire) if acquire.timeout_ms.is_some_and(|ms| ms <= 60_000)));
        peer.reply(id, no(Code::StillHeld)).await;
    };
    let (outcome, ()) = tokio::join!(session.acquire(acquire), server);
    assert!(matches!(outcome, Err(Error::Refused(problem)) if problem.code == Code::StillHeld));
}

#[tokio::test]
async fn a_guard_keeps_its_lease_until_it_is_released() {
    let (_member, mut peer, session) = connected().await;
    let guard = guarded(&session, &mut peer, 1_000).await;
    for _ in 0..3 {
        assert!(matches!(peer.grant(7).await, Call::Extend(extend) if extend.token == 7));
    }
    assert!(guard.is_held());
    let lost = guard.lost();
    let server = async {
        let (mut id, mut call) = peer.call().await;
        while matches!(call, Call::Extend(_)) {
            (id, call) = peer.call().await;
        }
        assert!(matches!(call, Call::Release(release) if release.token == 7));
        peer.reply(id, Reply::Released(wire::Released { token: 7 })).await;
    };
    let (released, ()) = tokio::join!(guard.release(), server);
    assert!(released.is_ok());
    assert_eq!(lost.await.why, LossReason::Released);
}

#[tokio::test]
async fn guard_releases_even_as_the_last_session_handle() {
    let (_member, mut peer, session) = connected().await;
    let guard = guarded(&session, &mut peer, 30_000).await;
    drop(session);
    drop(guard);
    let (_, call) = peer.call().await;
    assert!(matches!(call, Call::Release(release) if release.token == 7));
}

#[tokio::test]
async fn loss_carries_the_clusters_reason() {
    for (why, reason) in [("expired", None), ("revoked", Some("drill")), ("transferred", None)] {
        let (_member, mut peer, session) = connected().await;
        let guard = guarded(&session, &mut peer, 1_000).await;
        let (lost, ()) = tokio::join!(guard.lost(), answer_extend(&mut peer, lost(7, why, reason)));
        assert_eq!(lost.token, 7);
        assert_eq!(lost.why.end().map(|end| end.why.as_str()), Some(why), "{lost}");
        assert_eq!(lost.why.reason(), reason);
        assert!(!guard.is_held());
    }
}

#[tokio::test]
async fn revoked_lease_is_lost_at_safe_until_with_the_reason() {
    let (_member, mut peer, session) = connected().await;
    let guard = guarded(&session, &mut peer, 1_000).await;
    let server = async {
        answer_extend(&mut peer, no(Code::Ending)).await;
        let (id, call) = peer.call().await;
        assert!(matches!(call, Call::Get(_)), "{call:?}");
        let Reply::Lease(mut seen) = lease("a") else { panic!() };
        seen.held = Some(wire::Held {
            holder: "h".to_owned(),
            token: 7,
            ttl_ms: 1_000,
            remaining_ms: 500,
            confirmed: true,
            ending: Some("drill".to_owned()),
            ending_heir: None,
            value: None,
            held_for_ms: None,
        });
        peer.reply(id, Reply::Lease(seen)).await;
    };
    let until = guard.safe_until().unwrap();
    let (lost, ()) = tokio::join!(guard.lost(), server);
    assert_eq!(lost.why, LossReason::Revoked { reason: Some("drill".to_owned()) });
    assert_eq!(guard.ending(), Some(lost.why));
    assert!(session.now() >= until);
}

#[tokio::test]
async fn guard_expires_without_a_server() {
    let (member, mut peer, session) = connected().await;
    let guard = guarded(&session, &mut peer, 300).await;
    let until = guard.safe_until().unwrap();
    drop((peer, member));
    assert_eq!(guard.lost().await.why, LossReason::Expired);
    assert!(session.now() >= until);
}

#[tokio::test]
async fn transfer_ends_belief_before_it_is_sent() {
    let (_member, mut peer, session) = connected().await;
    let guard = guarded(&session, &mut peer, 30_000).await;
    let server = async {
        let (id, call) = peer.call().await;
        assert!(!guard.is_held(), "belief ended before the transfer was even received");
        assert!(matches!(call, Call::Transfer(transfer)
            if transfer.token == 7 && transfer.to == "other" && transfer.instance == guard.instance()));
        peer.reply(id, Reply::Released(wire::Released { token: 7 })).await;
    };
    let (handed_on, ()) = tokio::join!(session.transfer(guard.grant(), Transfer::to("other")), server);
    assert!(handed_on.is_ok());
    assert_eq!(guard.lost().await.why, LossReason::Released);
}
