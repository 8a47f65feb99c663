//! `lead` after an expiry, and its watch of its own lease.

use std::future::pending;
use std::time::Duration;

use api::calls::{Call, Reply, StuckReason};
use api::wire::{self, Push};
use tenure_client::{Code, Error, Session, Term};
use tokio::sync::{Notify, mpsc};

use crate::member::*;

const TTL: Duration = Duration::from_secs(600);

#[tokio::test]
async fn expired_lease_is_released_only_after_the_work() {
    expire_during_the_work(false).await;
}

#[tokio::test]
async fn term_of_an_earlier_campaign_is_released_only_after_the_work() {
    expire_during_the_work(true).await;
}

/// A release would come before this read.
async fn assert_no_release(session: &Session, peer: &mut Peer) {
    let (_, first) = tokio::join!(session.get("default", "marker"), async {
        let (id, call) = peer.call().await;
        peer.reply(id, lease("marker")).await;
        call
    });
    assert!(matches!(first, Call::Get(get) if get.name == "marker"));
}

async fn expire_during_the_work(campaigns_first: bool) {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    peer.welcome("c", None).await;
    peer.ping().await;
    let election = session.election("a").namespace("default").holder("h").ttl(TTL);
    let ((cancelled, mut cancellations), finish) = (mpsc::unbounded_channel(), Notify::new());
    let work = async |term: Term| {
        term.cancelled().await;
        cancelled.send(()).unwrap();
        finish.notified().await;
        Ok::<(), Error>(())
    };
    let script = async {
        peer.grant(7).await;
        let (id, _) = peer.call().await;
        peer.reply(id, no(Code::Forbidden)).await;
        peer.ping().await;
        assert!(election.health().leading, "a refused watch must not end the term");

        clock.pass(TTL);
        cancellations.recv().await;
        let health = election.health();
        assert!(health.healthy && !health.leading, "{health:?}");
        // This also answers the ping of the idle connection, before the clock jumps again.
        assert_no_release(&session, &mut peer).await;
        clock.pass(Duration::from_secs(1));
        assert!(!election.health().healthy && !session.health().healthy, "the work hangs");
        for _ in 0..2 {
            let (id, Call::Stuck(report)) = peer.call().await else { panic!("no report") };
            assert_eq!((report.token, report.holder.as_str()), (7, "h"));
            assert_eq!(report.reason, StuckReason::OutlivedLease);
            // A member of 0.1.5 does this.
            peer.reply(id, no(Code::BadRequest)).await;
            assert_no_release(&session, &mut peer).await;
            clock.pass(Duration::from_secs(20));
        }
        let (id, _) = peer.call().await;
        peer.reply(id, Reply::Done).await;
        assert_no_release(&session, &mut peer).await;

        finish.notify_one();
        assert!(matches!(peer.call().await.1, Call::Release(release) if release.token == 7));
        assert!(matches!(peer.call().await.1, Call::Acquire(_)));
        assert!(election.health().healthy && session.health().healthy);
    };
    tokio::select! {
        result = async {
            if campaigns_first {
                election.campaign().await?;
            }
            election.lead(pending::<()>(), work).await
        } => panic!("{result:?}"),
        () = in_time(script) => {}
    }
}

#[tokio::test]
async fn lead_gives_the_term_of_a_campaign_a_margin() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    peer.welcome("c", None).await;
    peer.ping().await;
    let election = session.election("a").namespace("default").holder("h").ttl(TTL);
    let term = tokio::join!(election.campaign(), peer.grant(7)).0.unwrap();
    clock.pass(TTL * 4 / 5);
    assert!(!term.is_cancelled());
    tokio::select! {
        result = election.lead(pending::<()>(), async |_| pending::<Result<(), Error>>().await) => panic!("{result:?}"),
        () = in_time(term.cancelled()) => assert!(term.is_held()),
    }
}

#[tokio::test]
async fn campaign_releases_a_term_that_its_margin_has_cancelled() {
    let (clock, _member, mut peer, session) = connected_with_manual_clock().await;
    peer.welcome("c", None).await;
    peer.ping().await;
    let election = session.election("a").namespace("default").holder("h").ttl(TTL).stop_margin(TTL / 2);
    let old = tokio::join!(election.campaign(), peer.grant(7)).0.unwrap();
    clock.pass(TTL / 2);
    assert!(old.is_cancelled());
    assert!(matches!(peer.grant(7).await, Call::Extend(_)));
    let (new, _) = tokio::join!(election.campaign(), async {
        assert!(matches!(peer.call().await.1, Call::Release(release) if release.token == 7));
        peer.grant(8).await
    });
    assert!(new.unwrap().is_held() && !old.is_held());
}

#[tokio::test]
async fn watch_reports_a_revoke_before_the_next_extend() {
    let (_member, mut peer, session) = connected().await;
    peer.welcome("c", None).await;
    peer.ping().await;
    let election = session.election("a").namespace("default").holder("h").ttl(TTL);
    let work = async |term: Term| {
        assert_eq!(term.until_ending().await.reason(), Some("drill"));
        Ok::<(), Error>(())
    };
    let script = async {
        peer.grant(7).await;
        let held = serde_json::json!({"holder": "h", "token": "7", "ttl_ms": 1, "remaining_ms": 1, "confirmed": true});
        let lease =
            wire::Lease { held: serde_json::from_value(held).unwrap(), revision: 8, ..Default::default() };
        let (id, _) = peer.call().await;
        peer.reply(id, Reply::Lease(Box::new(lease))).await;
        let (id, call) = peer.call().await;
        assert!(matches!(call, Call::Watch(watch) if watch.after == Some(8)));
        peer.reply(id, Reply::Watching(wire::Watching { revision: 8 })).await;
        let what = wire::What::Ending(wire::EventEnding { token: 7, reason: "drill".to_owned(), heir: None });
        let event = wire::Event { revision: 9, namespace: "default".to_owned(), name: "a".to_owned(), what };
        peer.push(Push::Events(wire::Events { id, events: vec![event] })).await;
        assert!(matches!(peer.call().await.1, Call::Cancel(_)));
        assert!(matches!(peer.call().await.1, Call::Release(release) if release.token == 7));
    };
    tokio::select! {
        result = election.lead(pending::<()>(), work) => panic!("{result:?}"),
        () = in_time(script) => {}
    }
}
