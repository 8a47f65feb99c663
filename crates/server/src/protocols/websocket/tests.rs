//! Compares the framing in `api::websocket` with the library tungstenite.

use std::io::Cursor;

use api::websocket::{Decoder, Message, Opcode, Role, encode};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use tokio_tungstenite::tungstenite::error::{Error, ProtocolError};
use tokio_tungstenite::tungstenite::protocol::{self, WebSocket, WebSocketConfig};

/// The messages up to the first close frame or invalid frame, and whether a frame was invalid.
type Transcript = (Vec<(Opcode, Vec<u8>)>, bool);

fn read_in_chunks(bytes: &[u8], role: Role, limit: usize, chunk: usize) -> Transcript {
    let (mut decoder, mut unread, mut messages) = (Decoder::new(role, limit), Vec::new(), Vec::new());
    for chunk in bytes.chunks(chunk) {
        unread.extend_from_slice(chunk);
        while let Some(decoded) = decoder.decode(&mut unread).transpose() {
            let Ok((length, message)) = decoded else { return (messages, true) };
            match message {
                Message::Text(text) => messages.push((Opcode::Text, text.as_bytes().to_vec())),
                Message::Binary(bytes) => messages.push((Opcode::Binary, bytes.to_vec())),
                Message::Ping(bytes) => messages.push((Opcode::Ping, bytes.to_vec())),
                Message::Pong => messages.push((Opcode::Pong, Vec::new())),
                Message::Close(..) => return (messages, false),
                Message::Fragment => {}
            }
            unread.drain(..length);
        }
    }
    (messages, false)
}

fn read_with_tungstenite(bytes: &[u8], role: Role, limit: usize) -> Transcript {
    let role = if role == Role::Server { protocol::Role::Server } else { protocol::Role::Client };
    let config = WebSocketConfig::default().read_buffer_size(64).max_message_size(Some(limit));
    let mut socket =
        WebSocket::from_partially_read(Cursor::new(Vec::new()), bytes.to_vec(), role, Some(config));
    let mut messages = Vec::new();
    loop {
        let message = match socket.read() {
            Ok(protocol::Message::Text(text)) => (Opcode::Text, text.as_bytes().to_vec()),
            Ok(protocol::Message::Binary(bytes)) => (Opcode::Binary, bytes.to_vec()),
            Ok(protocol::Message::Ping(bytes)) => (Opcode::Ping, bytes.to_vec()),
            Ok(protocol::Message::Pong(_)) => (Opcode::Pong, Vec::new()),
            // The library replaces an invalid status code with 1002.
            Ok(protocol::Message::Close(Some(close))) => return (messages, u16::from(close.code) == 1002),
            Ok(_) | Err(Error::Protocol(ProtocolError::ResetWithoutClosingHandshake)) => {
                return (messages, false);
            }
            Err(_) => return (messages, true),
        };
        messages.push(message);
    }
}

fn frame(payload: &[u8], receiver: Role) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(&mut bytes, (receiver == Role::Server).then_some([1, 0x82, 3, 0xf4]), |output| {
        output.extend_from_slice(payload);
        Opcode::Binary
    });
    bytes
}

#[test]
fn lengths_use_their_shortest_form() {
    for (length, header) in [(0, 2), (125, 2), (126, 4), (65_535, 4), (65_536, 10)] {
        let payload: Vec<u8> = (0..length).map(|at| at as u8).collect();
        assert_eq!(frame(&payload, Role::Client).len(), header + length);
        for role in [Role::Client, Role::Server] {
            let (bytes, expected) = (frame(&payload, role), (vec![(Opcode::Binary, payload.clone())], false));
            assert_eq!(read_with_tungstenite(&bytes, role, length), expected);
            assert_eq!(read_in_chunks(&bytes, role, length, 3), expected);
        }
    }
}

/// A frame to a server. Most are valid, at least in some position.
fn any_frame() -> impl Strategy<Value = Vec<u8>> {
    let first =
        prop_oneof![15 => select(&[0_u8, 1, 2, 0x80, 0x81, 0x82, 0x88, 0x89, 0x8a][..]), 1 => any::<u8>()];
    let payload =
        select(vec![&b""[..], b"hello", b"\xc3", b"\xa4", b"\x03\xe8bye", &[b'a'; 125], &[b'a'; 126]]);
    (first, payload, 0..30).prop_map(|(first, payload, draw)| {
        let mut bytes = frame(payload, if draw == 0 { Role::Client } else { Role::Server });
        bytes[0] = first;
        bytes
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(5_000))]

    #[test]
    fn decoder_agrees_with_tungstenite(frames in vec(any_frame(), 1..6), chunk in 1..200_usize) {
        let bytes = frames.concat();
        let ours = read_in_chunks(&bytes, Role::Server, 250, chunk);
        let theirs = read_with_tungstenite(&bytes, Role::Server, 250);
        if theirs.1 && frames.iter().any(|frame| frame[0] == 1) {
            // The library checks UTF-8 in each fragment, and we check it in the whole message. So we
            // may pass on control frames from between the fragments, but never the message.
            let extra = ours.0.strip_prefix(&theirs.0[..]).unwrap();
            prop_assert!(extra.iter().all(|(opcode, _)| matches!(opcode, Opcode::Ping | Opcode::Pong)));
        } else {
            prop_assert_eq!(ours, theirs);
        }
    }
}
