//! Each call that takes a lease draws its instance, until the program reads that of the session.

use std::collections::BTreeSet;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Released};
use tenure_client::{Acquire, Code, Error, Grant, LeaseSet, Session};

use crate::member::*;

async fn win(session: &Session, peer: &mut Peer, name: &str, token: u64) -> Grant {
    let (grant, sent) = tokio::join!(session.claim(claim(name)), peer.grant(token));
    let grant = grant.unwrap();
    assert!(matches!(sent, Call::Claim(claim) if claim.instance == Some(grant.instance())));
    grant
}

/// Answers a release, and returns its instance.
async fn answer_release(peer: &mut Peer) -> u64 {
    let (id, Call::Release(release)) = peer.call().await else { panic!("no release") };
    peer.reply(id, Reply::Released(Released { token: release.token })).await;
    release.instance.unwrap()
}

#[tokio::test]
async fn no_instance_follows_from_an_earlier_one() {
    let (_member, mut peer, session) = connected().await;
    let mut seen = BTreeSet::new();
    for token in 1..=8 {
        let acquire = Acquire::new("a", "h");
        let take = async {
            match token % 4 {
                0 => session.try_hold(acquire).await.unwrap(),
                1 => session.hold(acquire).await.unwrap(),
                2 => session.hold_queued(acquire).await.unwrap(),
                _ => session.hold_all(LeaseSet::new(["a"], "h")).await.unwrap().into_iter().next().unwrap(),
            }
        };
        let (guard, _) = tokio::join!(take, peer.grant(token));
        let instance = guard.instance();
        assert_eq!(tokio::join!(guard.release(), answer_release(&mut peer)), (Ok(()), instance));
        assert!(seen.insert(instance >> 8), "a copy of the process could predict instance {token}");
    }
    assert!(seen.insert(session.instance() >> 8));
}

#[tokio::test]
async fn first_read_covers_every_grant_within_the_session() {
    let (_member, mut peer, session) = connected().await;
    let older = win(&session, &mut peer, "a", 1).await;
    let newer = win(&session, &mut peer, "b", 2).await;
    assert_ne!(older.instance(), newer.instance());
    assert_eq!(session.instance(), newer.instance());
    assert_eq!(win(&session, &mut peer, "c", 3).await.instance(), newer.instance());

    let release = wire::Release {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        token: 1,
        instance: Some(session.instance()),
        ..Default::default()
    };
    let call = session.execute(Call::Release(release), Duration::from_secs(60));
    assert_eq!(tokio::join!(call, answer_release(&mut peer)).1, older.instance());
    assert!(older.is_over());
}

#[tokio::test]
async fn claim_during_a_release_keeps_the_instance() {
    let (_member, mut peer, session) = connected().await;
    let first = win(&session, &mut peer, "a", 1).await;
    drop(session.guard(first.clone()));
    assert!(matches!(peer.call().await.1, Call::Release(_)));
    assert_eq!(win(&session, &mut peer, "a", 2).await.instance(), first.instance());
}

#[tokio::test]
async fn instance_of_a_lapsed_grant_lasts_as_long_as_its_handle() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let kept = win(&session, &mut peer, "a", 1).await;
    let dropped = win(&session, &mut peer, "b", 2).await.instance();
    clock.pass(Duration::from_secs(70));
    peer.ping().await;
    assert_eq!(win(&session, &mut peer, "a", 1).await.instance(), kept.instance());
    assert_ne!(win(&session, &mut peer, "b", 3).await.instance(), dropped);
}

#[tokio::test]
async fn set_is_refused_if_any_instance_holds_one_of_its_leases() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    let held = win(&session, &mut peer, "a", 1).await;
    let _lapsed = win(&session, &mut peer, "b", 2).await;
    tokio::join!(session.extend(&held, Duration::from_secs(600)), peer.grant(1)).0.unwrap();
    clock.pass(Duration::from_secs(70));
    let error = in_time(session.hold_all(LeaseSet::new(["a", "b"], "h"))).await.unwrap_err();
    assert!(matches!(error.into(), Error::Refused(problem) if problem.code == Code::Held));
}
