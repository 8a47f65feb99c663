//! Watches, administrative calls and reads.

use api::calls::{Call, Reply};
use api::wire::{Code, Push};
use tenure_client::{Error, Revocation, Session, Unavailable, Watcher};

use crate::member::*;

fn events(id: u64, revisions: impl IntoIterator<Item = u64>) -> Push {
    let event = |revision| api::wire::Event {
        revision,
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        what: api::wire::What::Confirmed(api::wire::EventToken { token: revision }),
    };
    Push::Events(api::wire::Events { id, events: revisions.into_iter().map(event).collect() })
}

async fn begin(peer: &mut Peer, revision: u64) -> (u64, Option<u64>) {
    let (id, call) = peer.call().await;
    let Call::Watch(watch) = call else { panic!("{call:?}") };
    peer.reply(id, Reply::Watching(api::wire::Watching { revision })).await;
    (id, watch.after)
}

async fn watching(session: &Session, peer: &mut Peer) -> (Watcher, u64) {
    let (watcher, (id, _)) = tokio::join!(session.watch(api::wire::Watch::default()), begin(peer, 10));
    (watcher.unwrap(), id)
}

async fn revision(watcher: &mut Watcher) -> u64 {
    watcher.next().await.expect("the watch is over").unwrap().revision
}

#[tokio::test]
async fn watch_resumes_after_a_reconnect() {
    let (member, mut peer, session) = connected().await;
    let (mut watcher, id) = watching(&session, &mut peer).await;
    assert_eq!(watcher.revision(), 10);
    peer.push(events(id, [11, 12])).await;
    assert_eq!((revision(&mut watcher).await, revision(&mut watcher).await), (11, 12));
    drop(peer);
    let mut peer = member.accept().await;
    let (id, after) = begin(&mut peer, 12).await;
    assert_eq!(after, Some(12));
    peer.push(events(id, [13])).await;
    assert_eq!(revision(&mut watcher).await, 13);
    assert_eq!(watcher.revision(), 13);
}

#[tokio::test]
async fn compacted_is_reported_once_after_the_events() {
    let (_member, mut peer, session) = connected().await;
    let (mut watcher, id) = watching(&session, &mut peer).await;
    peer.push(events(id, [11])).await;
    peer.reply(id, no(Code::Compacted)).await;
    assert_eq!(revision(&mut watcher).await, 11);
    let end = watcher.next().await;
    assert!(matches!(end, Some(Err(Error::Refused(problem))) if problem.code == Code::Compacted));
    assert!(watcher.next().await.is_none());
}

#[tokio::test]
async fn unread_watch_overflows_and_is_cancelled() {
    let (_member, mut peer, session) = connected().await;
    let (mut watcher, id) = watching(&session, &mut peer).await;
    peer.push(events(id, 11..20_000)).await;
    let (_, call) = peer.call().await;
    assert!(matches!(call, Call::Cancel(cancel) if cancel.id == id));
    for expected in 11..10_011 {
        assert_eq!(revision(&mut watcher).await, expected);
    }
    let end = watcher.next().await;
    assert!(matches!(end, Some(Err(Error::Unavailable(Unavailable::Unread { limit: 10_000 })))));
}

#[tokio::test]
async fn a_dropped_watcher_is_cancelled() {
    let (_member, mut peer, session) = connected().await;
    let (watcher, id) = watching(&session, &mut peer).await;
    drop(watcher);
    let (_, call) = peer.call().await;
    assert!(matches!(call, Call::Cancel(cancel) if cancel.id == id));
}

#[tokio::test]
async fn a_closed_session_ends_its_watches() {
    let (_member, mut peer, session) = connected().await;
    let (mut watcher, _) = watching(&session, &mut peer).await;
    let (end, ()) = tokio::join!(watcher.next(), session.close());
    assert!(matches!(end, Some(Err(Error::Unavailable(Unavailable::Closed)))));
}

#[tokio::test]
async fn admin_calls_and_reads_return_their_replies() {
    let (_member, mut peer, session) = connected().await;
    let answer = async |peer: &mut Peer, reply: Reply| {
        let (id, call) = peer.call().await;
        peer.reply(id, reply).await;
        call
    };

    let revoke = api::wire::Revoke { token: 7, ..api::wire::Revoke::default() };
    let ending = api::wire::Ending { token: 7, remaining_ms: 9 };
    let (revoked, _) = tokio::join!(session.revoke(revoke), answer(&mut peer, Reply::Ending(ending.clone())));
    assert_eq!(revoked, Ok(Revocation::Ending(ending)));

    let (pinned, call) = tokio::join!(session.pin(api::wire::Pin::default()), answer(&mut peer, Reply::Done));
    assert!(pinned == Ok(()) && matches!(call, Call::Pin(_)));
    let (unpinned, call) =
        tokio::join!(session.unpin(api::wire::Unpin::default()), answer(&mut peer, Reply::Done));
    assert!(unpinned == Ok(()) && matches!(call, Call::Unpin(_)));

    let ends = api::wire::Ends { ends: Vec::new(), revision: 3 };
    let history = session.history(api::wire::History::default());
    let (history, _) = tokio::join!(history, answer(&mut peer, Reply::Ends(ends.clone())));
    assert_eq!(history, Ok(ends));

    let checked = api::wire::Checked { token: 7, holder: "h".to_owned(), remaining_ms: 9, revision: 3 };
    let check = session.check("default", "a", 7);
    let (check, call) = tokio::join!(check, answer(&mut peer, Reply::Checked(checked.clone())));
    assert_eq!(check, Ok(checked));
    assert!(matches!(call, Call::Check(check) if check.token == 7));
    let (stale, _) = tokio::join!(session.check("default", "a", 6), answer(&mut peer, no(Code::StaleToken)));
    assert!(matches!(stale, Err(Error::Refused(problem)) if problem.code == Code::StaleToken));
}

#[tokio::test]
async fn debug_output_hides_the_instance() {
    let (_member, mut peer, session) = connected().await;
    let (watcher, _) = watching(&session, &mut peer).await;
    assert!(!format!("{session:?} {watcher:?}").contains(&session.instance().to_string()));
}
