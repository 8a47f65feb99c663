//! Calls fail if every endpoint belongs to another cluster.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::Watching;
use tenure_client::{Acquire, ClusterBinding, Endpoint, Error, LeaseSet, OnceOptions, Session, Term, Watch};

use crate::member::*;

/// Welcomes every connection to `cluster`, and counts the connections.
fn serve(member: Member, cluster: &'static str) -> (Endpoint, Arc<AtomicUsize>) {
    let (endpoint, count) = (member.endpoint(), Arc::new(AtomicUsize::new(0)));
    let counter = count.clone();
    tokio::spawn(async move {
        loop {
            let mut peer = member.accept().await;
            peer.welcome(cluster, None).await;
            assert_eq!(peer.frame().await, None, "a call was sent to another cluster");
            counter.fetch_add(1, Ordering::SeqCst);
        }
    });
    (endpoint, count)
}

fn bound() -> ClusterBinding {
    ClusterBinding { cluster: Some("old-id".to_owned()), on_foreign: None }
}

async fn idle(term: Term) -> Result<(), Error> {
    term.cancelled().await;
    Ok(())
}

fn assert_other_cluster(error: &Error) {
    let text = error.to_string();
    assert!(error.is_other_cluster() && text.contains("old-id") && text.contains("new-id"), "{error:?}");
}

#[tokio::test]
async fn every_waiting_call_is_refused() {
    let endpoints = vec![serve(Member::start().await, "new-id").0, serve(Member::start().await, "new-id").0];
    let session = Session::open_in(options(endpoints), bound()).unwrap();
    let (acquire, election) = (|| Acquire::new("a", "h"), session.election("a"));
    let errors = in_time(async {
        [
            session.hold(acquire()).await.unwrap_err(),
            session.hold_queued(acquire()).await.unwrap_err(),
            session.hold_slot(acquire(), 2).await.unwrap_err(),
            session.hold_all(LeaseSet::new(["a", "b"], "h")).await.unwrap_err().error,
            session.once_for(acquire(), "k", OnceOptions::default()).await.unwrap_err(),
            session.wait("default", "a", None, None).await.unwrap_err(),
            session.watch(Watch::default()).await.unwrap_err(),
            election.campaign().await.unwrap_err(),
            election.observe().next().await.unwrap_err(),
            election.lead(pending::<()>(), idle).await.unwrap_err(),
        ]
    })
    .await;
    for error in errors {
        assert_other_cluster(&error);
        assert!(matches!(error, Error::Refused(_)), "{error:?}");
    }
    assert!(!election.health().healthy);
    let error = session.with_deadline(Duration::from_millis(300)).claim(claim("a")).await.unwrap_err();
    assert_other_cluster(&error);
}

#[tokio::test]
async fn calls_in_flight_end_after_a_restore() {
    let (member, mut peer, session) = connected().await;
    peer.welcome("old-id", None).await;
    let (watcher, ()) = tokio::join!(session.watch(Watch::default()), async {
        let (id, _) = peer.call().await;
        peer.reply(id, Reply::Watching(Watching { revision: 1 })).await;
    });
    let (held, ()) = tokio::join!(in_time(session.hold(Acquire::new("a", "h"))), async {
        assert!(matches!(peer.call().await.1, Call::Acquire(_)));
        drop(peer);
        serve(member, "new-id");
    });
    let error = held.unwrap_err();
    assert_other_cluster(&error);
    assert!(matches!(error, Error::Unknown(_)), "the old cluster may have granted the lease: {error:?}");
    assert_other_cluster(&in_time(watcher.unwrap().next()).await.unwrap().unwrap_err());
}

#[tokio::test]
async fn leader_fails_before_its_lease_expires() {
    let (member, mut peer, session) = connected().await;
    peer.welcome("old-id", None).await;
    peer.ping().await;
    let election = session.election("a").namespace("default").holder("h").ttl(Duration::from_secs(600));
    let (outcome, ()) = tokio::join!(in_time(election.lead(pending::<()>(), idle)), async {
        peer.grant(7).await;
        assert!(matches!(peer.call().await.1, Call::Get(_)));
        drop(peer);
        serve(member, "new-id");
    });
    assert_other_cluster(&outcome.unwrap_err());
}

/// Asserts that an acquire outlasts several rounds of attempts.
async fn assert_keeps_waiting(session: Session, connections: &AtomicUsize) {
    tokio::select! {
        result = session.hold(Acquire::new("a", "h")) => panic!("{result:?}"),
        () = in_time(async {
            while connections.load(Ordering::SeqCst) < 3 {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }) => {}
    }
}

#[tokio::test]
async fn unreachable_endpoint_may_be_the_own_cluster() {
    let (foreign, connections) = serve(Member::start().await, "new-id");
    let session = Session::open_in(options(vec![foreign, nowhere().await]), bound()).unwrap();
    assert_keeps_waiting(session, &connections).await;
}

#[tokio::test]
async fn later_call_finds_the_own_cluster_again() {
    let member = Member::start().await;
    let session = Session::open_in(options(vec![member.endpoint()]), bound()).unwrap();
    let serve_once = async |cluster| {
        let mut peer = member.accept().await;
        peer.welcome(cluster, None).await;
        peer
    };
    let (held, _) = tokio::join!(in_time(session.hold(Acquire::new("a", "h"))), serve_once("new-id"));
    assert_other_cluster(&held.unwrap_err());
    let grant = in_time(async { serve_once("old-id").await.grant(7).await });
    assert_eq!(tokio::join!(session.hold(Acquire::new("a", "h")), grant).0.unwrap().token(), 7);
}
