//! A blocking client of the session protocol.

use std::net::{SocketAddr, TcpStream};

use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::protocol::Role;
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

use crate::request::connect;

/// A session's client.
pub struct Session(pub WebSocket<TcpStream>);

impl Session {
    pub fn open(address: SocketAddr) -> Session {
        let url = format!("ws://{address}/v1/session");
        let (socket, _) = tungstenite::client::client(url, connect(address)).unwrap();
        Session(socket)
    }

    pub fn send(&mut self, text: &str) {
        self.0.send(Message::text(text)).unwrap();
    }

    /// The next frame from the server.
    pub fn next(&mut self) -> Value {
        loop {
            match self.0.read().unwrap() {
                Message::Text(text) => return serde_json::from_str(text.as_str()).unwrap(),
                Message::Ping(_) | Message::Pong(_) => {}
                other => panic!("no text frame: {other:?}"),
            }
        }
    }

    /// Sends a frame and takes the next one.
    pub fn ask(&mut self, text: &str) -> Value {
        self.send(text);
        self.next()
    }

    /// Reads until the server closes. Returns the frames and the close code.
    pub fn rest(mut self) -> (Vec<Value>, Option<u16>) {
        let mut frames = Vec::new();
        loop {
            match self.0.read() {
                Ok(Message::Text(text)) => frames.push(serde_json::from_str(text.as_str()).unwrap()),
                Ok(Message::Close(close)) => return (frames, close.map(|close| close.code.into())),
                Ok(_) => {}
                Err(_) => return (frames, None),
            }
        }
    }

    /// The same connection, to write raw bytes to.
    pub fn raw(self) -> TcpStream {
        self.0.get_ref().try_clone().unwrap()
    }

    pub fn over(stream: TcpStream) -> Session {
        Session(WebSocket::from_raw_socket(stream, Role::Client, None))
    }
}

/// Sends a call.
pub fn call(session: &mut Session, id: u64, verb: &str, body: Value) {
    session.send(&json!({"id": id, "call": {verb: body}}).to_string());
}

/// Sends a call, and expects its reply in the next frame.
pub fn ask(session: &mut Session, id: u64, verb: &str, body: Value) -> Value {
    call(session, id, verb, body);
    let frame = session.next();
    assert_eq!(frame["id"], id, "{frame}");
    frame["reply"].clone()
}
