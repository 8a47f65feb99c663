//! The client's WebSocket against an independent implementation, and the choice of encoding.

use std::time::Duration;

use api::calls::binary;
use api::calls::{Call, ServerFrame};
use api::wire::Code;
use futures_util::{SinkExt, StreamExt};
use tenure_client::{Claim, Error, Session, Step};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

use crate::member::*;

/// Connects to a member that offers this version of the binary encoding, and reads the hello.
async fn offering(version: &str) -> (Peer, Session) {
    let member = Member::start().await;
    let session = Session::connect(options(vec![member.endpoint()]));
    let offer = |_: &Request, mut response: Response| {
        response.headers_mut().insert(binary::HEADER, version.parse().unwrap());
        Ok(response)
    };
    let accept = async { tokio_tungstenite::accept_hdr_async(member.accept_raw().await, offer).await };
    let (socket, session) = tokio::join!(accept, session);
    let mut peer = Peer(socket.unwrap());
    peer.frame().await.unwrap();
    (peer, session.unwrap())
}

#[tokio::test]
async fn binary_frames_need_a_known_version() {
    for version in [binary::VERSION, "99"] {
        let (mut peer, session) = offering(version).await;
        let server = async {
            let message = peer.0.next().await.unwrap().unwrap();
            assert_eq!(message.is_binary(), version == binary::VERSION);
            let (reply, mut bytes) = (granted("a", 7, 30_000), Vec::new());
            let Message::Binary(call) = message else { return peer.reply(2, reply).await };
            assert!(binary::encode_reply(binary::decode_call(&call).unwrap().id, &reply, &mut bytes));
            peer.0.send(Message::binary(bytes)).await.unwrap();
        };
        assert_eq!(tokio::join!(session.claim(claim("a")), server).0.unwrap().token(), 7);
    }
}

#[tokio::test]
async fn size_limit_does_not_depend_on_the_encoding() {
    let (_peer, session) = offering(binary::VERSION).await;
    let step = |n: u32| Step::Claim(Claim { value: Some("\u{1}".repeat(1_000)), ..claim(&n.to_string()) });
    let result = session.bulk((0..200).map(step).collect()).await;
    assert!(matches!(result, Err(Error::Refused(problem)) if problem.code == Code::TooLarge));
}

#[tokio::test]
async fn ping_between_large_fragments_is_answered() {
    let (_member, mut peer, session) = connected().await;
    let name = "n".repeat(200_000);
    let server = async {
        let mut first = serde_json::to_vec(&ServerFrame::reply(peer.call().await.0, lease(&name))).unwrap();
        let last = first.split_off(100_000);
        let fragment = |bytes, kind, last| Message::Frame(Frame::message(bytes, OpCode::Data(kind), last));
        peer.0.send(fragment(first, Data::Text, false)).await.unwrap();
        peer.0.send(Message::Ping("7".into())).await.unwrap();
        while peer.0.next().await.unwrap().unwrap() != Message::Pong("7".into()) {}
        peer.0.send(fragment(last, Data::Continue, true)).await.unwrap();
    };
    assert!(tokio::join!(session.get("default", "a"), server).0.unwrap().name == name);
}

#[tokio::test]
async fn calls_survive_a_full_socket() {
    let (_member, mut peer, session) = connected().await;
    let name = |n: u32| n.to_string().repeat(700_000);
    // A wait has no attempt timeout, so a slow machine causes no reconnect.
    for n in 0..10 {
        let session = session.clone();
        tokio::spawn(async move { session.wait("default", &name(n), None, None).await });
    }
    for n in 0..10 {
        assert!(matches!(peer.call().await.1, Call::Wait(wait) if wait.name == name(n)));
    }
}

#[tokio::test]
async fn handshake_checks_the_key_and_keeps_an_early_frame() {
    for is_valid in [true, false] {
        let member = Member::start().await;
        let mut options = options(vec![member.endpoint()]);
        options.connect_timeout = Duration::from_secs(60);
        let server = async {
            let (mut tcp, mut request) = (member.accept_raw().await, String::new());
            while !request.ends_with("\r\n\r\n") {
                request.push(tcp.read_u8().await.unwrap().into());
            }
            let key = request.lines().find_map(|line| line.strip_prefix("Sec-WebSocket-Key: ")).unwrap();
            let accept = derive_accept_key(if is_valid { key.as_bytes() } else { b"another" });
            let head = format!(
                "HTTP/1.1 101 OK\r\nupgrade: websocket\r\nconnection: upgrade\r\nsec-websocket-accept: {accept}\r\n\r\n"
            );
            let close_frame = [0x88, 0];
            tcp.write_all(&[head.as_bytes(), &close_frame].concat()).await.unwrap();
            // Shorter than the 30 s after which the client drops a silent connection.
            tokio::time::timeout(Duration::from_secs(25), tcp.read_to_end(&mut Vec::new()))
                .await
                .unwrap()
                .unwrap();
        };
        assert_eq!(tokio::join!(Session::connect(options), server).0.is_ok(), is_valid);
    }
}
