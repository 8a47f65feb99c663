//! A WebSocket connection to one member. It sends and receives frames without interpreting them.
//!
//! A process may have thousands of connections, so they have no task, timer or large buffer of
//! their own.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use api::rules::REPLY_BYTES_MAX;
use api::wire;
use futures_util::task::AtomicWaker;
use futures_util::{Sink, Stream as _};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Bytes, Error, Message};

use crate::machine::LinkId;
use crate::tls::{self, Stream, Tls};
use crate::token::require_private;
use crate::{Bearer, Endpoint};

/// The size of the read buffer. The library's default would cost 128 KiB of resident memory per
/// connection.
const READ_BUFFER: usize = 2 * 1024;
/// Frames are batched into one system call up to this size. The buffer grows on demand.
const WRITE_BUFFER: usize = 4 * 1024;

type Socket = WebSocketStream<Stream>;
/// The TLS configuration and the bearer token.
pub(crate) type Credentials = (Option<Tls>, Option<Bearer>);
type Handshake = Pin<Box<dyn Future<Output = Result<Socket, ConnectError>> + Send>>;

/// Why a connection could not be opened.
struct ConnectError {
    cause: String,
    /// Whether the server responded with HTTP 401.
    unauthenticated: bool,
}

impl From<String> for ConnectError {
    fn from(cause: String) -> ConnectError {
        ConnectError { cause, unauthenticated: false }
    }
}

/// One connection, including its handshake.
pub(crate) struct Transport {
    pub(crate) id: LinkId,
    pub(crate) endpoint: Endpoint,
    /// Whether the handshake failed with HTTP 401.
    pub(crate) unauthenticated: bool,
    state: State,
    reader: Arc<ReadWaker>,
}

/// Distinguishes wake-ups by the socket from wake-ups by callers. A read that finds nothing is not
/// cheap: the library clears its whole buffer first.
#[derive(Default)]
struct ReadWaker {
    /// The last read found nothing, and the socket has not called this waker since.
    is_waiting: AtomicBool,
    task: AtomicWaker,
}

impl ReadWaker {
    fn poll_next(
        self: &Arc<Self>,
        socket: &mut Socket,
        cx: &Context<'_>,
    ) -> Poll<Option<Result<Message, Error>>> {
        self.task.register(cx.waker());
        if self.is_waiting.swap(true, Ordering::AcqRel) {
            return Poll::Pending;
        }
        let waker = Waker::from(Arc::clone(self));
        let message = ready!(Pin::new(socket).poll_next(&mut Context::from_waker(&waker)));
        self.is_waiting.store(false, Ordering::Release);
        Poll::Ready(message)
    }
}

impl Wake for ReadWaker {
    fn wake(self: Arc<Self>) {
        self.is_waiting.store(false, Ordering::Release);
        self.task.wake();
    }
}

enum State {
    Handshake(Handshake),
    Open { socket: Box<Socket>, outbox: VecDeque<Message>, flushing: bool },
    Gone,
}

/// An event on a connection.
#[derive(Debug)]
pub(crate) enum Event {
    Opened,
    Frame(Box<wire::ServerFrame>),
    /// A ping or pong.
    Heard,
    Lost(String),
}

impl Transport {
    pub(crate) fn open(
        id: LinkId,
        endpoint: Endpoint,
        credentials: Credentials,
        within: Duration,
    ) -> Transport {
        let state = State::Handshake(Box::pin(connect(endpoint.clone(), credentials, within)));
        Transport { id, endpoint, unauthenticated: false, state, reader: Arc::default() }
    }

    /// Queues a text frame.
    pub(crate) fn send(&mut self, text: String) {
        self.push(Message::text(text));
    }

    pub(crate) fn ping(&mut self) {
        self.push(Message::Ping(Bytes::new()));
    }

    fn push(&mut self, message: Message) {
        if let State::Open { outbox, .. } = &mut self.state {
            outbox.push_back(message);
        }
    }

    /// Polls for the next event. `Lost` is the last one.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Event> {
        match &mut self.state {
            State::Handshake(connecting) => match ready!(connecting.as_mut().poll(cx)) {
                Ok(socket) => {
                    self.state =
                        State::Open { socket: Box::new(socket), outbox: VecDeque::new(), flushing: false };
                    Poll::Ready(Event::Opened)
                }
                Err(error) => {
                    self.unauthenticated = error.unauthenticated;
                    self.lost(error.cause)
                }
            },
            State::Open { socket, outbox, flushing } => {
                if let Poll::Ready(Err(error)) = write(socket, outbox, flushing, cx) {
                    return self.lost(cause(&error, None));
                }
                match ready!(self.reader.poll_next(socket, cx)) {
                    Some(Ok(message)) => {
                        // The library has queued a pong, which needs a flush.
                        *flushing |= message.is_ping();
                        self.received(message)
                    }
                    Some(Err(error)) => self.lost(cause(&error, None)),
                    None => self.lost("closed by the server".to_owned()),
                }
            }
            State::Gone => Poll::Pending,
        }
    }

    /// Writes the frames that were queued since the last `poll`.
    pub(crate) fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), String>> {
        let State::Open { socket, outbox, flushing } = &mut self.state else { return Poll::Ready(Ok(())) };
        write(socket, outbox, flushing, cx).map_err(|error| cause(&error, None))
    }

    /// Writes the queued frames, then closes the WebSocket.
    pub(crate) fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let State::Open { socket, outbox, flushing } = &mut self.state else { return Poll::Ready(()) };
        if ready!(write(socket, outbox, flushing, cx)).is_err() {
            return Poll::Ready(());
        }
        Pin::new(&mut **socket).poll_close(cx).map(|_| ())
    }

    fn received(&mut self, message: Message) -> Poll<Event> {
        match message {
            Message::Text(text) => match serde_json::from_str(&text) {
                Ok(frame) => Poll::Ready(Event::Frame(Box::new(frame))),
                Err(error) => self.lost(format!("a frame that cannot be read: {error}")),
            },
            Message::Close(Some(frame)) if !frame.reason.is_empty() => {
                self.lost(format!("closed by the server: {}", frame.reason))
            }
            Message::Close(_) => self.lost("closed by the server".to_owned()),
            Message::Binary(_) => self.lost("an unexpected binary frame".to_owned()),
            Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => Poll::Ready(Event::Heard),
        }
    }

    fn lost(&mut self, cause: String) -> Poll<Event> {
        self.state = State::Gone;
        Poll::Ready(Event::Lost(cause))
    }
}

fn write(
    socket: &mut Socket,
    outbox: &mut VecDeque<Message>,
    flushing: &mut bool,
    cx: &mut Context<'_>,
) -> Poll<Result<(), Error>> {
    let mut socket = Pin::new(socket);
    while !outbox.is_empty() {
        ready!(socket.as_mut().poll_ready(cx))?;
        if let Some(message) = outbox.pop_front() {
            socket.as_mut().start_send(message)?;
            *flushing = true;
        }
    }
    if outbox.capacity() > 64 {
        *outbox = VecDeque::new();
    }
    if *flushing {
        ready!(socket.as_mut().poll_flush(cx))?;
        *flushing = false;
    }
    Poll::Ready(Ok(()))
}

async fn connect(
    endpoint: Endpoint,
    (tls, token): Credentials,
    within: Duration,
) -> Result<Socket, ConnectError> {
    let handshake = async {
        let tcp = TcpStream::connect((endpoint.host(), endpoint.port()))
            .await
            .map_err(|error| tls::cause(&error, None))?;
        // Calls are small, so Nagle's algorithm would delay them.
        tcp.set_nodelay(true).map_err(|error| tls::cause(&error, None))?;
        if token.is_some() {
            require_private(endpoint.is_tls(), tcp.peer_addr().ok())?;
        }
        let stream = tls::secure(tcp, &endpoint, tls.as_ref()).await?;
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER)
            .write_buffer_size(WRITE_BUFFER)
            .max_message_size(Some(REPLY_BYTES_MAX))
            .max_frame_size(Some(REPLY_BYTES_MAX));
        let mut request =
            endpoint.session_url().into_client_request().map_err(|error| cause(&error, tls.as_ref()))?;
        if let Some(token) = token {
            let mut value = HeaderValue::try_from(token.header()).map_err(|error| error.to_string())?;
            value.set_sensitive(true);
            request.headers_mut().insert("authorization", value);
        }
        let handshake = tokio_tungstenite::client_async_with_config(request, stream, Some(config));
        // In TLS 1.3, the rejection of a client certificate arrives only now, after the client has
        // finished its TLS handshake.
        handshake.await.map(|(socket, _)| socket).map_err(|error| ConnectError { cause: cause(&error, tls.as_ref()), unauthenticated: matches!(&error, Error::Http(response) if response.status() == StatusCode::UNAUTHORIZED) })
    };
    match tokio::time::timeout(within, handshake).await {
        Ok(result) => result,
        Err(_) => Err(format!("timed out after {}", api::Span(within.as_millis() as u64)).into()),
    }
}

fn cause(error: &Error, tls: Option<&Tls>) -> String {
    match error {
        Error::Io(error) => tls::cause(error, tls),
        Error::Http(response) => {
            let status = response.status();
            let body = response.body().as_deref().unwrap_or_default();
            match serde_json::from_slice::<api::ErrorBody>(body) {
                Ok(body) => format!("HTTP {status}: {}", body.error),
                Err(_) => format!("HTTP {status} instead of a session: is it a Tenure member's client port?"),
            }
        }
        // A killed member sends no close frame. Do not report that as a wrong protocol.
        Error::Protocol(ProtocolError::HandshakeIncomplete | ProtocolError::ResetWithoutClosingHandshake) => {
            "closed by the server".to_owned()
        }
        Error::Protocol(_) => {
            format!("it does not speak WebSocket ({error}): is it a Tenure member's client port?")
        }
        error => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closed_connection_is_not_a_protocol_mismatch() {
        let told = |error| cause(&Error::Protocol(error), None);
        for closed in [ProtocolError::HandshakeIncomplete, ProtocolError::ResetWithoutClosingHandshake] {
            assert_eq!(told(closed), "closed by the server");
        }
        assert!(told(ProtocolError::WrongHttpVersion).contains("WebSocket"));
    }
}
