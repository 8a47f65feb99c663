//! The WebSocket loop of the session protocol and of Juju's API.
//!
//! The loop handles fairness between connections, backpressure, timeouts and the closing handshake.
//! A [`Protocol`] interprets the messages. The task is polled by hand, which keeps it small: it
//! stores the socket once and no temporaries across awaits.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::response::Response;
use futures_util::{SinkExt as _, StreamExt as _};
use tokio::time::Sleep;
use tokio_tungstenite::tungstenite::error::{Error, ProtocolError};

use super::timer::wake_at;

/// The size of the read buffer, which an idle connection keeps.
const READ_BYTES: usize = 1024;
/// Replies are batched up to this size. The buffer grows only as needed.
const WRITE_BYTES: usize = 4 * 1024;
/// The most frames read per poll, so that a busy connection yields to others. With a limit of 64,
/// an extend would wait 80 ms behind 128 busy connections.
const FRAMES_PER_POLL: usize = 16;
/// A connection also yields after reading this many bytes in one poll, because bulk frames can be
/// large.
const BYTES_PER_POLL: usize = 16 * 1024;
/// How long to wait for the client to acknowledge a close frame.
const LINGER: Duration = Duration::from_secs(1);
/// The timer's delay when nothing is due.
const IDLE_DELAY: Duration = Duration::from_secs(60 * 60);

/// The part of a connection's task that depends on the protocol.
pub(super) trait Protocol: Send + 'static {
    /// The largest message that a client may send.
    const MESSAGE_BYTES_MAX: usize;
    /// The reason in the close frame that ends [`Phase::Draining`].
    const GO_AWAY_REASON: &str;

    fn socket(&mut self) -> &mut Socket;
    /// Registers the task to be woken by events from other threads.
    fn register(&self, waker: &Waker);
    /// Handles events from other threads, and the protocol's own timeouts.
    fn update(&mut self, cx: &mut Context<'_>, now: Instant);
    /// When [`Protocol::update`] must next run.
    fn next_update(&self) -> Option<Instant> {
        None
    }
    /// When the connection is dropped if the client stays silent.
    fn silence_deadline(&self) -> Option<Instant>;
    /// The next message to send. Called only if the socket is ready and its queue is empty.
    fn next_message(&mut self) -> Option<Message> {
        None
    }
    /// Whether every call has been answered.
    fn is_idle(&self) -> bool;
    /// Handles a message. The library answers pings and close frames with the next flush.
    fn on_message(&mut self, message: Message, now: Instant);
    /// Closes the socket after a frame that is too large, is not UTF-8 or violates RFC 6455.
    fn on_invalid_frame(&mut self, error: Error);
}

/// A WebSocket with its send queue and timer.
pub(super) struct Socket {
    stream: WebSocket,
    /// Messages that are sent before any from [`Protocol::next_message`].
    pub(super) queue: VecDeque<Message>,
    pub(super) phase: Phase,
    /// When the client last sent a frame, or made room in a full socket, plus the time that the
    /// server has since spent sending.
    pub(super) last_activity: Instant,
    timer: Pin<Box<Sleep>>,
    /// How long writing may stay blocked.
    stall_after: Duration,
    /// When the connection is dropped. Set only while writing is blocked.
    stall_deadline: Option<Instant>,
    /// The stream was not ready at the last send.
    full: bool,
    /// The stream may have buffered a message, or its own answer to a ping or close frame.
    must_flush: bool,
    /// Reading has failed. Writes may still reach the client.
    read_failed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Accepting calls.
    Open,
    /// Delivering the remaining replies.
    Draining { until: Instant },
    /// Waiting for the client to acknowledge the close frame.
    Closing { until: Instant },
}

/// The connection must be dropped.
struct Hangup;

impl Socket {
    /// Queues the close frame.
    pub(super) fn close(&mut self, code: u16, reason: &'static str) {
        self.queue.push_back(Message::Close(Some(CloseFrame { code, reason: reason.into() })));
        self.phase = Phase::Closing { until: Instant::now() + LINGER };
    }

    pub(super) fn is_closing(&self) -> bool {
        matches!(self.phase, Phase::Closing { .. })
    }

    fn block(&mut self) -> Poll<()> {
        self.stall_deadline.get_or_insert(Instant::now() + self.stall_after);
        Poll::Pending
    }
}

/// Accepts the upgrade, and runs the protocol that `open` returns until the connection ends.
pub(super) fn serve<P: Protocol>(
    upgrade: WebSocketUpgrade,
    stall_after: Duration,
    open: impl FnOnce(Socket) -> P + Send + 'static,
) -> Response {
    upgrade
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(WRITE_BYTES)
        .max_message_size(P::MESSAGE_BYTES_MAX)
        .max_frame_size(P::MESSAGE_BYTES_MAX)
        .on_upgrade(move |stream| {
            let mut protocol = open(Socket {
                stream,
                queue: VecDeque::new(),
                phase: Phase::Open,
                last_activity: Instant::now(),
                timer: Box::pin(tokio::time::sleep(IDLE_DELAY)),
                stall_after,
                stall_deadline: None,
                full: false,
                must_flush: false,
                read_failed: false,
            });
            // Spawn a new task, so that the larger task that ran the upgrade can end and free its
            // memory.
            tokio::spawn(poll_fn(move |cx| match advance(&mut protocol, cx) {
                Ok(()) => Poll::Pending,
                Err(Hangup) => Poll::Ready(()),
            }));
            std::future::ready(())
        })
}

fn advance(protocol: &mut impl Protocol, cx: &mut Context<'_>) -> Result<(), Hangup> {
    protocol.register(cx.waker());
    let mut bytes = 0;
    for _ in 0..FRAMES_PER_POLL {
        let start = Instant::now();
        protocol.update(cx, start);
        check_timeouts(protocol, start)?;
        let blocked = send(protocol, cx, start)?.is_pending();
        let now = Instant::now();
        // The server reads nothing while it encodes replies, so that time does not count towards
        // the client's idle timeout.
        protocol.socket().last_activity += now - start;
        close_if_drained(protocol);
        // Backpressure: stop reading while replies are blocked, so that they do not pile up.
        if blocked
            || (receive(protocol, cx, now, &mut bytes)?.is_pending() && protocol.socket().queue.is_empty())
        {
            sleep(protocol, cx, now);
            return Ok(());
        }
        if bytes >= BYTES_PER_POLL {
            break;
        }
    }
    cx.waker().wake_by_ref();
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

/// Writes all available messages. Returns `Pending` while the socket is blocked.
fn send(protocol: &mut impl Protocol, cx: &mut Context<'_>, now: Instant) -> Result<Poll<()>, Hangup> {
    loop {
        let socket = protocol.socket();
        if socket.stream.poll_ready_unpin(cx).map_err(|_| Hangup)?.is_pending() {
            socket.full = true;
            return Ok(socket.block());
        }
        if std::mem::take(&mut socket.full) {
            // The socket has room again, so the client is reading. This counts as activity, because
            // the server reads no frames from the client while replies are blocked.
            socket.stall_deadline = None;
            socket.last_activity = now;
        }
        let message = match socket.queue.pop_front() {
            // No message may follow the close frame.
            None if !socket.is_closing() => protocol.next_message(),
            queued => queued,
        };
        let Some(message) = message else { break };
        protocol.socket().stream.start_send_unpin(message).map_err(|_| Hangup)?;
        protocol.socket().must_flush = true;
    }
    let socket = protocol.socket();
    if socket.must_flush && socket.stream.poll_flush_unpin(cx).map_err(|_| Hangup)?.is_pending() {
        return Ok(socket.block());
    }
    socket.must_flush = false;
    socket.stall_deadline = None;
    Ok(Poll::Ready(()))
}

fn close_if_drained<P: Protocol>(protocol: &mut P) {
    let socket = protocol.socket();
    let Phase::Draining { until } = socket.phase else { return };
    let drained = socket.queue.is_empty() && socket.stall_deadline.is_none() && protocol.is_idle();
    if drained || until <= Instant::now() {
        protocol.socket().close(close_code::AWAY, P::GO_AWAY_REASON);
    }
}

/// Reads one message, and adds the length of its text to `bytes`.
fn receive(
    protocol: &mut impl Protocol,
    cx: &mut Context<'_>,
    now: Instant,
    bytes: &mut usize,
) -> Result<Poll<()>, Hangup> {
    let socket = protocol.socket();
    if socket.read_failed {
        return Ok(Poll::Pending);
    }
    let Poll::Ready(received) = socket.stream.poll_next_unpin(cx) else { return Ok(Poll::Pending) };
    let received = match received.ok_or(Hangup)? {
        Ok(message) => Ok(message),
        Err(error) => Err(invalid_frame(error).ok_or(Hangup)?),
    };
    socket.last_activity = now;
    socket.read_failed = received.is_err();
    socket.must_flush |= !matches!(received, Ok(Message::Text(_)));
    match received {
        _ if socket.is_closing() => {}
        Ok(message) => {
            if let Message::Text(text) = &message {
                *bytes += text.len();
            }
            protocol.on_message(message, now);
        }
        Err(error) => protocol.on_invalid_frame(error),
    }
    Ok(Poll::Ready(()))
}

/// Returns a read error if it can still be reported to the client.
fn invalid_frame(error: axum::Error) -> Option<Error> {
    match *error.into_inner().downcast().ok()? {
        Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => None,
        error @ (Error::Capacity(_) | Error::Utf8(_) | Error::Protocol(_)) => Some(error),
        _ => None,
    }
}

/// Sets the timer to the next deadline of any kind.
fn sleep(protocol: &mut impl Protocol, cx: &mut Context<'_>, now: Instant) {
    let (update, silence) = (protocol.next_update(), protocol.silence_deadline());
    let socket = protocol.socket();
    if socket.queue.is_empty() {
        // Free the memory that the queue needed during a burst.
        socket.queue.shrink_to_fit();
    }
    let phase = match socket.phase {
        Phase::Open => None,
        Phase::Draining { until } | Phase::Closing { until } => Some(until),
    };
    let due = [update, silence, socket.stall_deadline, phase].into_iter().flatten().min();
    wake_at(due.unwrap_or(now + IDLE_DELAY), socket.timer.as_mut(), cx);
}
