//! Juju's part of the WebSocket loop. Each call in flight is a separate future, so a slow call
//! does not delay the others.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use api::websocket::{FrameError, Message, Opcode};
use axum::extract::ws::close_code;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use juju::apiserver::{Connection, MalformedFrame, PendingResponse, Response, respond};

use super::service::JujuService;
use crate::protocols::websocket::{Phase, Protocol, Socket};

/// How long a new connection may send no request. After the first one, the ping timeout applies.
pub(super) const FIRST_REQUEST_WITHIN: Duration = Duration::from_secs(10);

/// The task of one Juju connection.
pub(super) struct Task {
    pub(super) socket: Socket,
    pub(super) connection: Arc<Connection<JujuService>>,
    /// The calls in flight; at most [`lease::JUJU_CALLS_MAX`].
    pub(super) calls: FuturesUnordered<PendingResponse>,
    /// How long calls may take to complete after the close signal.
    pub(super) drain_for: Duration,
    /// The deadline for the first request; `None` once that has arrived.
    pub(super) first_request_by: Option<Instant>,
}

impl Protocol for Task {
    const MESSAGE_BYTES_MAX: usize = lease::JUJU_FRAME_BYTES_MAX;
    const GO_AWAY_REASON: &str = "going";

    fn socket(&mut self) -> &mut Socket {
        &mut self.socket
    }

    fn update(&mut self, cx: &mut Context<'_>, now: Instant) {
        self.connection.service.close_signal.task.register(cx.waker());
        match self.socket.phase {
            Phase::Open if self.connection.service.close_signal.is_set() => {
                self.socket.phase = Phase::Draining { until: now + self.drain_for };
            }
            // No response may follow the close frame.
            Phase::Closing { .. } => self.calls.clear(),
            _ => {}
        }
        while let Poll::Ready(Some(response)) = self.calls.poll_next_unpin(cx) {
            self.socket.send(Opcode::Text, response.as_bytes());
        }
    }

    fn silence_deadline(&self) -> Option<Instant> {
        self.connection.deadline().into_iter().chain(self.first_request_by).min()
    }

    fn is_idle(&self) -> bool {
        self.calls.is_empty()
    }

    fn on_message(&mut self, message: Message<'_>, cx: &mut Context<'_>, now: Instant) {
        if self.socket.phase != Phase::Open {
            return;
        }
        if matches!(message, Message::Text(_)) {
            self.first_request_by = None;
        }
        match message {
            Message::Text(text) => match respond(&self.connection, &text, self.calls.len()) {
                Ok(Some(Response::Ready(response))) => self.socket.send(Opcode::Text, response.as_bytes()),
                Ok(Some(Response::Pending(call))) => self.calls.push(call),
                Ok(None) => {}
                Err(MalformedFrame) => self.socket.close(close_code::PROTOCOL, "not a request in JSON"),
            },
            Message::Binary(_) => self.socket.close(close_code::PROTOCOL, "not a text frame"),
            _ => {}
        }
        // Start the new call before the next frame is handled.
        self.update(cx, now);
    }

    fn on_invalid_frame(&mut self, error: FrameError) {
        match error {
            FrameError::TooLarge { .. } => self.socket.close(close_code::SIZE, "a frame of more than 64 KiB"),
            _ => self.socket.close(close_code::PROTOCOL, "WebSocket protocol error"),
        }
    }
}
