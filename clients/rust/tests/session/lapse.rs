//! A grant *lapses* if it expires locally during an outage. The cluster does not count its
//! downtime, so it may still have the grant.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{Code, Released};
use tenure_client::{Error, Grant, Session, Step};

use crate::member::*;

/// Longer than two ttls of [`claim`], after which the session forgets a manually extended grant.
const OUTAGE: Duration = Duration::from_secs(70);
const TTL: Duration = Duration::from_secs(30);

async fn won(session: &Session, peer: &mut Peer) -> Grant {
    let (grant, _) = tokio::join!(session.claim(claim("a")), peer.grant(7));
    grant.unwrap()
}

/// Makes a read, so that the session's task wakes up and sees the new time.
async fn wake_session(session: &Session, peer: &mut Peer) {
    let server = async {
        let (id, _) = peer.call().await;
        peer.reply(id, lease("b")).await;
    };
    let (seen, ()) = tokio::join!(session.get("default", "b"), server);
    assert!(seen.is_ok());
}

#[tokio::test]
async fn extend_restores_a_lapsed_grant() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let grant = won(&session, &mut peer).await;
    clock.pass(OUTAGE);
    wake_session(&session, &mut peer).await;
    assert!(!grant.is_held() && !grant.is_over(), "a lapsed grant can be restored");
    let (extended, _) = tokio::join!(session.extend(&grant, TTL), peer.grant(7));
    let extended = extended.unwrap();
    assert!(extended.is_held() && grant.is_held(), "extended, and yet not held");
    assert_eq!(grant.safe_until(), extended.safe_until(), "both handles must share their validity");
    assert!(
        matches!(session.claim(claim("a")).await, Err(Error::Refused(problem)) if problem.code == Code::Held)
    );

    let server = async {
        let (id, _) = peer.call().await;
        peer.reply(id, Reply::Released(Released { token: 7 })).await;
    };
    let (released, ()) = tokio::join!(session.release(&extended), server);
    assert!(released.is_ok());
    assert!(grant.is_over() && extended.is_over());
}

#[tokio::test]
async fn claim_restores_a_lapsed_grant() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let before = won(&session, &mut peer).await;
    clock.pass(OUTAGE);
    wake_session(&session, &mut peer).await;
    let after = won(&session, &mut peer).await;
    assert!(before.is_held() && after.is_held());
}

#[tokio::test]
async fn restored_grant_is_not_extended_automatically() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let grant = won(&session, &mut peer).await;
    session.keep(&grant);
    clock.pass(OUTAGE);
    wake_session(&session, &mut peer).await;
    assert!(!grant.is_held() && !grant.is_over());
    let (extended, _) = tokio::join!(session.extend(&grant, TTL), peer.grant(7));
    assert!(extended.unwrap().is_held() && grant.is_held());
    // No automatic extend is sent after a third of the ttl: the member's next call is the read.
    clock.pass(TTL / 2);
    wake_session(&session, &mut peer).await;
    session.keep(&grant);
    let (_, call) = peer.call().await;
    assert!(matches!(call, Call::Extend(extend) if extend.token == 7), "kept again");
}

#[tokio::test]
async fn released_or_lost_grant_is_not_restored() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let grant = won(&session, &mut peer).await;
    clock.pass(OUTAGE);
    wake_session(&session, &mut peer).await;
    // Even after a refused release, a successful extend must not restore the grant.
    let server = async {
        let (id, _) = peer.call().await;
        peer.reply(id, Reply::Bulk(vec![no(Code::NotYours)])).await;
    };
    let (released, ()) = tokio::join!(session.bulk(vec![Step::Release(grant.clone())]), server);
    assert!(released.is_ok() && grant.is_over(), "its release was asked for");
    let (extended, _) = tokio::join!(session.extend(&grant, TTL), peer.grant(7));
    assert!(!extended.unwrap().is_held() && !grant.is_held());

    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let grant = won(&session, &mut peer).await;
    clock.pass(OUTAGE);
    wake_session(&session, &mut peer).await;
    let server = async {
        let (id, _) = peer.call().await;
        peer.reply(id, no(Code::Lost)).await;
    };
    let (refused, ()) = tokio::join!(session.extend(&grant, TTL), server);
    assert!(matches!(refused, Err(Error::Refused(problem)) if problem.code == Code::Lost));
    assert!(grant.is_over());
}
