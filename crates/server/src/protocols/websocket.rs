//! The WebSocket loop of the session protocol and of Juju's API.
//!
//! ```text
//! one poll:  update ─▶ timeouts ─▶ send replies ─▶ receive frames ─▶ flush ─▶ set the timer
//! ```
//!
//! The loop handles fairness between connections, backpressure, timeouts and the closing handshake.
//! A [`Protocol`] interprets the messages. The task is polled by hand, which keeps it small: it
//! stores no temporaries across awaits, and reads into the thread's stack.

mod socket;
#[cfg(test)]
mod tests;

use std::future::poll_fn;
use std::mem::{MaybeUninit, take};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use api::websocket::{FrameError, Message, Opcode};
use axum::extract::FromRequestParts;
use axum::extract::ws::rejection::{ConnectionNotUpgradable, WebSocketUpgradeRejection};
use axum::extract::ws::{WebSocketUpgrade, close_code};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use hyper::upgrade::{OnUpgrade, Upgraded};
use tokio::io::{AsyncRead as _, ReadBuf};
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use socket::Input;
pub(super) use socket::{Phase, Socket};

/// The size of one read.
const READ_BYTES: usize = 8 * 1024;
/// Replies are batched up to this size.
const WRITE_BYTES: usize = 4 * 1024;
/// The most frames handled per poll, so that a busy connection yields to others. With a limit of
/// 64, an extend would wait 80 ms behind 128 busy connections.
const FRAMES_PER_POLL: usize = 16;
/// A connection also yields after handling this many bytes in one poll, because bulk frames can be
/// large.
const BYTES_PER_POLL: usize = 16 * 1024;

/// The part of a connection's task that depends on the protocol.
pub(super) trait Protocol: Send + 'static {
    /// The largest message that a client may send.
    const MESSAGE_BYTES_MAX: usize;
    /// The reason in the close frame that ends [`Phase::Draining`].
    const GO_AWAY_REASON: &str;

    fn socket(&mut self) -> &mut Socket;
    /// Handles the protocol's timeouts and the events from other tasks, and registers for more.
    fn update(&mut self, cx: &mut Context<'_>, now: Instant);
    /// When [`Protocol::update`] must next run.
    fn next_update(&self) -> Option<Instant> {
        None
    }
    /// When the connection is dropped if the client stays silent.
    fn silence_deadline(&self) -> Option<Instant>;
    /// Queues the next message, or returns false if there is none. Called only if the socket has
    /// room.
    fn send_next(&mut self) -> bool {
        false
    }
    /// Whether every call has been answered.
    fn is_idle(&self) -> bool;
    /// Handles a message. The loop itself answers pings and close frames.
    fn on_message(&mut self, message: Message<'_>, cx: &mut Context<'_>, now: Instant);
    /// Whether the connection must yield to others after the latest message.
    fn take_yield(&mut self) -> bool {
        false
    }
    /// Closes the socket after an invalid frame.
    fn on_invalid_frame(&mut self, error: FrameError);
}

/// The connection must be dropped.
struct Hangup;

/// The input that one poll has handled.
#[derive(Default)]
struct Turn {
    frames: usize,
    bytes: usize,
}

impl Turn {
    fn is_over(&self) -> bool {
        self.frames >= FRAMES_PER_POLL || self.bytes >= BYTES_PER_POLL
    }
}

/// Accepts the upgrade, and runs the protocol that `open` returns until the connection ends.
pub(super) fn serve<P: Protocol>(
    upgrade: Upgrade,
    stall_after: Duration,
    open: impl FnOnce(Socket) -> P + Send + 'static,
) -> Response {
    upgrade.accept(move |stream| {
        let mut protocol = open(Socket::new(stream, P::MESSAGE_BYTES_MAX, stall_after));
        // Spawn a new task, so that the task that ran the upgrade can end and free its memory.
        tokio::spawn(poll_fn(move |cx| match advance(&mut protocol, cx) {
            Ok(()) => Poll::Pending,
            Err(Hangup) => Poll::Ready(()),
        }));
    })
}

fn advance(protocol: &mut impl Protocol, cx: &mut Context<'_>) -> Result<(), Hangup> {
    let mut now = Instant::now();
    protocol.update(cx, now);
    check_timeouts(protocol, now)?;
    // Backpressure: stop reading while replies are blocked, so that they do not pile up.
    let is_blocked = send(protocol, cx, &mut now)?.is_pending();
    close_if_drained(protocol, now);
    if !is_blocked {
        receive(protocol, cx, now);
        close_if_drained(protocol, now);
        let socket = protocol.socket();
        if socket.poll_flush(cx, now).map_err(|_| Hangup)?.is_ready() && socket.input == Input::Ended {
            return Err(Hangup);
        }
    }
    sleep(protocol, cx, now);
    Ok(())
}

fn check_timeouts(protocol: &mut impl Protocol, now: Instant) -> Result<(), Hangup> {
    let over = matches!(protocol.socket().phase, Phase::Closing { until } if until <= now);
    let stalled = protocol.socket().stall_deadline.is_some_and(|at| at <= now);
    let silent = protocol.silence_deadline().is_some_and(|at| at <= now);
    if over || stalled || silent {
        tracing::debug!(over, stalled, silent, "WebSocket timed out");
        return Err(Hangup);
    }
    Ok(())
}

/// Writes all available messages. Returns `Pending` while the socket is blocked. Advances `now` if
/// there was much to write.
fn send(protocol: &mut impl Protocol, cx: &mut Context<'_>, now: &mut Instant) -> Poll<Result<(), Hangup>> {
    let has_room = |socket: &Socket| socket.queued_bytes() < WRITE_BYTES && !socket.is_closing();
    loop {
        while has_room(protocol.socket()) && protocol.send_next() {}
        let socket = protocol.socket();
        let is_large = socket.queued_bytes() >= WRITE_BYTES;
        let flushed = socket.poll_flush(cx, *now).map_err(|_| Hangup)?;
        if is_large {
            // The server reads nothing while it encodes replies, so that time does not count
            // towards the client's idle timeout.
            let spent = now.elapsed();
            socket.last_activity += spent;
            *now += spent;
        }
        if !is_large || flushed.is_pending() {
            return flushed.map(Ok);
        }
    }
}

fn close_if_drained<P: Protocol>(protocol: &mut P, now: Instant) {
    let Phase::Draining { until } = protocol.socket().phase else { return };
    if until <= now || (protocol.socket().stall_deadline.is_none() && protocol.is_idle()) {
        protocol.socket().close(close_code::AWAY, P::GO_AWAY_REASON);
    }
}

/// Handles frames until the socket is empty or the connection must yield.
fn receive(protocol: &mut impl Protocol, cx: &mut Context<'_>, now: Instant) {
    let mut turn = Turn::default();
    let mut buffer = [MaybeUninit::uninit(); READ_BYTES];
    loop {
        if !protocol.socket().unread.is_empty() {
            let mut unread = take(&mut protocol.socket().unread);
            let used = handle_frames(protocol, &mut unread, &mut turn, cx, now);
            protocol.socket().unread = if used == 0 { unread } else { unread[used..].to_vec() };
        }
        let socket = protocol.socket();
        if socket.input != Input::Open {
            return;
        }
        if turn.is_over() {
            // Unlike a plain wake-up, this lets tokio look for other ready sockets first.
            let _ = pin!(tokio::task::yield_now()).poll(cx);
            return;
        }
        let mut read = ReadBuf::uninit(&mut buffer);
        let Poll::Ready(result) = Pin::new(&mut socket.stream).poll_read(cx, &mut read) else { return };
        let bytes = read.filled_mut();
        if result.is_err() || bytes.is_empty() {
            socket.input = Input::Ended;
            return;
        }
        let used =
            if socket.unread.is_empty() { handle_frames(protocol, bytes, &mut turn, cx, now) } else { 0 };
        protocol.socket().unread.extend_from_slice(&bytes[used..]);
    }
}

/// Handles complete frames from the start of `bytes`, and returns their total length.
fn handle_frames(
    protocol: &mut impl Protocol,
    bytes: &mut [u8],
    turn: &mut Turn,
    cx: &mut Context<'_>,
    now: Instant,
) -> usize {
    let mut used = 0;
    while !turn.is_over() && protocol.socket().input == Input::Open {
        let socket = protocol.socket();
        let Some(decoded) = socket.decoder.decode(&mut bytes[used..]).transpose() else { break };
        socket.last_activity = now;
        let (length, message) = match decoded {
            Ok(frame) => frame,
            Err(error) => {
                socket.input = Input::Invalid;
                protocol.on_invalid_frame(error);
                break;
            }
        };
        used += length;
        turn.bytes += length;
        match message {
            Message::Ping(payload) => socket.send(Opcode::Pong, payload),
            Message::Close(code, reason) => {
                socket.close(code.unwrap_or(close_code::NORMAL), reason);
                socket.input = Input::Ended;
            }
            _ => {}
        }
        if !socket.is_closing() {
            protocol.on_message(message, cx, now);
        }
        turn.frames += if protocol.take_yield() { FRAMES_PER_POLL } else { 1 };
    }
    used
}

/// Sets the timer to the next deadline of any kind.
fn sleep(protocol: &mut impl Protocol, cx: &mut Context<'_>, now: Instant) {
    let (update, silence) = (protocol.next_update(), protocol.silence_deadline());
    let socket = protocol.socket();
    let phase = match socket.phase {
        Phase::Open => None,
        Phase::Draining { until } | Phase::Closing { until } => Some(until),
    };
    if let Some(due) = [update, silence, socket.stall_deadline, phase].into_iter().flatten().min() {
        socket.timer.wake_by(due, cx, now);
    }
}

/// A valid request to open a WebSocket over HTTP/1.1.
pub(in crate::protocols) struct Upgrade {
    connection: OnUpgrade,
    accept_key: String,
}

impl<S: Send + Sync> FromRequestParts<S> for Upgrade {
    type Rejection = WebSocketUpgradeRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Upgrade, Self::Rejection> {
        // axum's extractor removes the connection from the request.
        let connection = parts.extensions.get::<OnUpgrade>().cloned();
        drop(WebSocketUpgrade::from_request_parts(parts, state).await?);
        let key = parts.headers.get(header::SEC_WEBSOCKET_KEY);
        let (connection, key) = connection.zip(key).ok_or_else(ConnectionNotUpgradable::default)?;
        Ok(Upgrade { connection, accept_key: derive_accept_key(key.as_bytes()) })
    }
}

impl Upgrade {
    /// Returns the response. Once that is sent, `start` receives the connection.
    fn accept(self, start: impl FnOnce(Upgraded) + Send + 'static) -> Response {
        tokio::spawn(async move {
            match self.connection.await {
                Ok(stream) => start(stream),
                Err(error) => tracing::debug!(%error, "WebSocket upgrade failed"),
            }
        });
        let headers = [
            (header::CONNECTION, "upgrade"),
            (header::UPGRADE, "websocket"),
            (header::SEC_WEBSOCKET_ACCEPT, &self.accept_key),
        ];
        (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
    }
}
