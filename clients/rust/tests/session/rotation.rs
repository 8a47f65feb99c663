//! A session follows its token file.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::sync::Arc;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::Watching;
use tempfile::NamedTempFile;
use tenure_client::{Acquire, Bearer, Clock, Code, Error, Options, Session, Watch};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_tungstenite::tungstenite::handshake::server::Request;

use crate::member::*;

fn token(number: u8) -> String {
    format!("tenure-token-{number:016}-{number:064}-{number:08}")
}

/// Accepts a connection, which must have this token.
async fn accept(member: &Member, number: u8) -> Peer {
    let check = |request: &Request, response| {
        assert_eq!(request.headers()["authorization"], format!("Bearer {}", token(number)));
        Ok(response)
    };
    Peer(tokio_tungstenite::accept_hdr_async(in_time(member.accept_raw()).await, check).await.unwrap())
}

async fn start(clock: Option<Arc<dyn Clock>>) -> (NamedTempFile, Member, Peer, Session) {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, token(1)).unwrap();
    let member = Member::start().await;
    let token = Some(Bearer::parse(&token(1)).unwrap().follow_file(&file));
    let options = Options { token, clock, ..options(vec![member.endpoint()]) };
    let (peer, session) = tokio::join!(accept(&member, 1), Session::connect(options));
    (file, member, peer, session.unwrap())
}

#[tokio::test]
async fn refused_waiter_and_watch_continue_with_the_new_token() {
    let (file, member, mut peer, session) = start(None).await;
    let script = async {
        let (id, acquire) = peer.call().await;
        let (watch, _) = peer.call().await;
        peer.reply(watch, Reply::Watching(Watching { revision: 5 })).await;
        fs::write(&file, token(2)).unwrap();
        peer.reply(id, no(Code::Unauthenticated)).await;
        peer.reply(watch, no(Code::Unauthenticated)).await;
        let mut peer = accept(&member, 2).await;
        assert_eq!(peer.grant(7).await, acquire);
        assert!(matches!(peer.call().await.1, Call::Watch(watch) if watch.after == Some(5)));
    };
    let (guard, _watcher, ()) =
        tokio::join!(session.hold(Acquire::new("a", "h")), session.watch(Watch::default()), script);
    assert_eq!(guard.unwrap().token(), 7);
}

#[tokio::test]
async fn refusal_stands_if_the_file_is_unchanged() {
    let (_file, _member, mut peer, session) = start(None).await;
    let (result, ()) = tokio::join!(session.claim(claim("a")), async {
        let (id, _) = peer.call().await;
        peer.reply(id, no(Code::Unauthenticated)).await;
    });
    assert!(matches!(result, Err(Error::Refused(problem)) if problem.code == Code::Unauthenticated));
}

#[tokio::test]
async fn file_is_read_again_after_http_401() {
    let (file, member, peer, session) = start(None).await;
    drop(peer);
    let (guard, _) = tokio::join!(session.hold(Acquire::new("a", "h")), async {
        let mut tcp = member.accept_raw().await;
        assert!(tcp.read(&mut [0; 1_024]).await.unwrap() > 0);
        fs::write(&file, token(2)).unwrap();
        tcp.write_all(b"HTTP/1.1 401 Error\r\ncontent-length: 0\r\n\r\n").await.unwrap();
        accept(&member, 2).await.grant(7).await
    });
    assert_eq!(guard.unwrap().token(), 7);
}

#[tokio::test]
async fn idle_session_moves_to_the_new_token_and_keeps_the_last_good_one() {
    let (file, member, mut old, _session) = start(None).await;
    fs::write(&file, token(2)).unwrap();
    let mut peer = accept(&member, 2).await;
    in_time(async { while old.frame().await.is_some() {} }).await;
    for (text, mode) in [("", 0o600), (&token(3)[..40], 0o600), (&token(3), 0o666)] {
        fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
        fs::write(&file, text).unwrap();
        drop(peer);
        peer = accept(&member, 2).await;
    }
    drop(file);
    drop(peer);
    accept(&member, 2).await;
}

#[tokio::test]
async fn new_token_is_tried_again_after_a_failure() {
    let clock = Arc::<ManualClock>::default();
    let (file, member, mut old, _session) = start(Some(clock.clone())).await;
    old.welcome("c", None).await;
    fs::write(&file, token(2)).unwrap();
    let mut tcp = in_time(member.accept_raw()).await;
    tcp.shutdown().await.unwrap();
    in_time(tcp.read_to_end(&mut Vec::new())).await.unwrap();
    old.ping().await;
    clock.pass(Duration::from_secs(30));
    accept(&member, 2).await;
}
