//! An agent's connection. Responses arrive in any order, so a background task matches them to their
//! requests. The task also pings every minute, because the server disconnects after three minutes
//! without a ping.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::pending;
use std::io::ErrorKind;
use std::rc::Rc;
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use super::Login;
use super::tls::{Transport, secure};
use super::wire::{Failure, Fault, Frame, Request};

/// The timeout for connecting.
const CONNECT_WITHIN: Duration = Duration::from_secs(30);
/// The ping interval and timeout are the same as in Juju's client.
const PING_EVERY: Duration = Duration::from_secs(60);
const PONG_WITHIN: Duration = Duration::from_secs(30);
/// The login timeout is long, because a server may delay logins.
const LOGGED_IN_WITHIN: Duration = Duration::from_secs(90);
/// The write timeout. A blocked write stalls the whole task.
const SENT_WITHIN: Duration = Duration::from_secs(30);
/// The buffers are small, because a process may have thousands of connections.
const READ_BUFFER: usize = 2 * 1024;
const WRITE_BUFFER: usize = 4 * 1024;

const CLOSED: &str = "connection closed by the server";

type Socket = WebSocketStream<Box<dyn Transport>>;

/// A connection to a model's API. Dropping it closes it.
pub struct Connection {
    requests: mpsc::Sender<PendingCall>,
    /// Why the connection was lost. Empty while it is open.
    cause: Rc<RefCell<String>>,
}

struct PendingCall {
    request: Request,
    answer: oneshot::Sender<Frame>,
}

impl Connection {
    /// Connects to a model's API. Must be called within a `LocalSet`.
    ///
    /// # Errors
    /// Describes why connecting failed.
    pub async fn open(
        host: &str,
        port: u16,
        tls: Option<&TlsConnector>,
        model: &str,
    ) -> Result<Connection, String> {
        let socket = timeout(CONNECT_WITHIN, connect(host, port, tls, model)).await;
        let socket = socket.map_err(|_| format!("timed out after {CONNECT_WITHIN:?}"))??;
        let (requests, incoming) = mpsc::channel(1);
        let cause = Rc::new(RefCell::new(String::new()));
        let task_cause = Rc::clone(&cause);
        tokio::task::spawn_local(async move {
            let mut task = ConnectionTask { socket, waiting: BTreeMap::new(), next: 1, pinged: None };
            // Store the cause before waking the pending callers, so that they can read it.
            *task_cause.borrow_mut() = task.run(incoming).await;
        });
        Ok(Connection { requests, cause })
    }

    /// Makes one login attempt, and returns the server's decision.
    ///
    /// # Errors
    /// No response arrived.
    pub async fn log_in(&self, login: &Login) -> Result<Result<(), Fault>, String> {
        let frame = self.call(Request::Login(login.clone()), Some(LOGGED_IN_WITHIN)).await;
        let frame = frame.map_err(|failure| match failure {
            Failure::Disconnected(why) | Failure::Unknown(why) => format!("no answer to the login: {why}"),
            other => format!("login failed: {other:?}"),
        })?;
        Ok(frame.logged_in(&login.model))
    }

    /// Sends a request and waits for its response, with an optional timeout.
    ///
    /// # Errors
    /// No response arrived. The request may have taken effect.
    pub async fn call(&self, request: Request, within: Option<Duration>) -> Result<Frame, Failure> {
        let (answer, answered) = oneshot::channel();
        let incoming = async {
            self.requests.send(PendingCall { request, answer }).await.ok()?;
            answered.await.ok()
        };
        let frame = match within {
            Some(within) => timeout(within, incoming)
                .await
                .map_err(|_| Failure::Unknown(format!("no answer within {within:?}")))?,
            None => incoming.await,
        };
        frame.ok_or_else(|| Failure::Disconnected(self.cause.borrow().clone()))
    }
}

async fn connect(host: &str, port: u16, tls: Option<&TlsConnector>, model: &str) -> Result<Socket, String> {
    let tcp = TcpStream::connect((host, port)).await.map_err(|it| it.to_string())?;
    tcp.set_nodelay(true).map_err(|error| error.to_string())?;
    let transport = secure(tcp, host, tls).await?;
    let scheme = if tls.is_some() { "wss" } else { "ws" };
    let authority = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    let url = format!("{scheme}://{authority}/model/{model}/api");
    let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER).write_buffer_size(WRITE_BUFFER);
    let handshake = client_async_with_config(url, transport, Some(config)).await;
    Ok(handshake.map_err(|error| format!("{}: does this port serve Juju's API?", describe(&error)))?.0)
}

/// Describes a failure of the socket. For a server that has died, the libraries blame its protocol,
/// and rustls adds a link to its manual.
fn describe(error: &Error) -> String {
    match error {
        Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => CLOSED.to_owned(),
        Error::Io(error) => match error.kind() {
            ErrorKind::UnexpectedEof => CLOSED.to_owned(),
            ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => "connection reset".to_owned(),
            _ => error.to_string(),
        },
        error => error.to_string(),
    }
}

/// The state of the background task.
struct ConnectionTask {
    socket: Socket,
    waiting: BTreeMap<u64, oneshot::Sender<Frame>>,
    next: u64,
    /// The id and deadline of the unanswered ping.
    pinged: Option<(u64, Instant)>,
}

impl ConnectionTask {
    /// Runs until the connection is lost or its handle is dropped, and returns the cause.
    async fn run(&mut self, mut incoming: mpsc::Receiver<PendingCall>) -> String {
        let mut ping_at = Instant::now() + PING_EVERY;
        loop {
            let pong_by = self.pinged.map(|(_, by)| by);
            let done = tokio::select! {
                incoming = incoming.recv() => match incoming {
                    Some(PendingCall { request, answer }) => {
                        let id = self.send(&request).await;
                        // Forget requests whose callers have timed out.
                        self.waiting.retain(|_, answer| !answer.is_closed());
                        id.map(|id| drop(self.waiting.insert(id, answer)))
                    }
                    None => {
                        // The handle is gone, so a failure does not matter.
                        let _ = timeout(SENT_WITHIN, self.socket.close(None)).await;
                        return "closed".to_owned();
                    }
                },
                message = self.socket.next() => self.take(message),
                () = sleep_until(ping_at) => {
                    ping_at = Instant::now() + PING_EVERY;
                    self.send(&Request::Ping).await.map(|id| self.pinged = Some((id, Instant::now() + PONG_WITHIN)))
                }
                () = silent(pong_by) => Err(format!("no answer to a ping within {PONG_WITHIN:?}")),
            };
            if let Err(why) = done {
                return why;
            }
        }
    }

    async fn send(&mut self, request: &Request) -> Result<u64, String> {
        let id = self.next;
        self.next += 1;
        let sent = timeout(SENT_WITHIN, self.socket.send(Message::text(request.text(id)))).await;
        sent.map_err(|_| format!("the server has read nothing for {SENT_WITHIN:?}"))?
            .map_err(|error| describe(&error))?;
        Ok(id)
    }

    fn take(&mut self, message: Option<Result<Message, Error>>) -> Result<(), String> {
        let text = match message {
            Some(Ok(Message::Text(text))) => text,
            Some(Ok(Message::Close(Some(frame)))) if !frame.reason.is_empty() => {
                return Err(format!("{CLOSED}: {}", frame.reason));
            }
            Some(Ok(Message::Close(_))) | None => return Err(CLOSED.to_owned()),
            Some(Ok(_)) => return Ok(()),
            Some(Err(error)) => return Err(describe(&error)),
        };
        let frame: Frame = serde_json::from_str(&text)
            .map_err(|error| format!("the server sent an invalid response: {error}"))?;
        if self.pinged.is_some_and(|(id, _)| id == frame.request_id) {
            self.pinged = None;
            return frame.done().map_err(|fault| format!("a ping was refused: {fault}"));
        }
        if let Some(answer) = self.waiting.remove(&frame.request_id) {
            // The caller may have timed out.
            let _ = answer.send(frame);
        }
        Ok(())
    }
}

async fn silent(until: Option<Instant>) {
    match until {
        Some(until) => sleep_until(until).await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use tokio_tungstenite::tungstenite::protocol::Role;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn blocked_write_times_out() {
        // A tiny pipe that is never read.
        let (ours, _theirs) = tokio::io::duplex(16);
        let transport: Box<dyn Transport> = Box::new(ours);
        let config = WebSocketConfig::default().read_buffer_size(64).write_buffer_size(0);
        let socket = WebSocketStream::from_raw_socket(transport, Role::Client, Some(config)).await;
        let (requests, incoming) = mpsc::channel(1);
        let mut task = ConnectionTask { socket, waiting: BTreeMap::new(), next: 1, pinged: None };
        let (answer, answered) = oneshot::channel();
        let began = Instant::now();
        let (why, ()) = tokio::join!(task.run(incoming), async {
            assert!(requests.send(PendingCall { request: Request::Ping, answer }).await.is_ok());
        });
        assert_eq!(why, "the server has read nothing for 30s");
        assert!((SENT_WITHIN..2 * SENT_WITHIN).contains(&began.elapsed()));
        assert!(answered.await.is_err());
    }
}
