//! Inbound connections from other members. After the hello exchange, requests are dispatched in
//! order, and each response is sent as soon as it is ready.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use replica::{Connection, Peers, ReplyFuture, WireError, World, postgres};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader, BufWriter};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{sleep, timeout};

use super::duplicates::{describe_duplicate, is_duplicate};
use super::frame::{self, FrameError};
use super::hello::{self, HelloError, HelloOutcome, ProcessId};
use super::log_dedup::LogDedup;
use super::stream::{StallTimeout, Stream};
use super::{HELLO_WITHIN, INBOUND_MAX, PeerIdentity, Security, UNANSWERED_MAX, socket};

/// The delay after a failed accept, for example when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The maximum number of rejections in progress. A connection over the limit stays open until its
/// rejection is sent.
const REJECTIONS_MAX: usize = 32;
const BUFFER_BYTES: usize = 64 * 1024;
/// How long a caller may be silent before its first request, or within a request. A caller connects
/// only to send a request. Between requests, it may be silent for any time.
const SILENT_MAX: Duration = Duration::from_secs(10);

/// Creates a request handler for each inbound connection.
pub(crate) trait HandlerFactory: Send + Sync + 'static {
    /// The handler's type.
    type Connection: RequestHandler;

    /// Creates the handler for a connection from member `caller`.
    fn connection(&self, caller: u64) -> Self::Connection;

    /// The registered address of a member. The PostgreSQL store needs none, because each of its
    /// processes has its own member id.
    fn address(&self, _member: u64) -> Option<String> {
        None
    }

    /// Records that two processes are `member`.
    fn note_duplicate(&self, _member: u64) {}
}

/// Handles the requests of one connection, in order.
pub(crate) trait RequestHandler: Send + 'static {
    /// Dispatches a request, and returns a future of its response.
    ///
    /// # Errors
    /// The frame is invalid, and the connection must be closed.
    fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError>;
}

impl<W: World> HandlerFactory for Peers<W> {
    type Connection = Connection<W>;

    fn connection(&self, caller: u64) -> Connection<W> {
        Peers::connection(self, caller)
    }

    fn address(&self, member: u64) -> Option<String> {
        Peers::address(self, member)
    }

    fn note_duplicate(&self, member: u64) {
        Peers::note_duplicate(self, member);
    }
}

impl<W: World> RequestHandler for Connection<W> {
    fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError> {
        Connection::take(self, frame)
    }
}

impl HandlerFactory for postgres::Peers {
    type Connection = postgres::Connection;

    fn connection(&self, caller: u64) -> postgres::Connection {
        postgres::Peers::connection(self, caller)
    }
}

impl RequestHandler for postgres::Connection {
    fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError> {
        postgres::Connection::take(self, frame)
    }
}

/// A member's current connection.
struct Inbound {
    process: ProcessId,
    /// Closes the connection when dropped.
    close: oneshot::Sender<()>,
}

/// The state that all inbound connections share.
struct ListenerState<A> {
    me: PeerIdentity,
    security: Security,
    answers: A,
    dedup: LogDedup,
    callers: Mutex<BTreeMap<u64, Inbound>>,
    room: Arc<Semaphore>,
    rejections: Arc<Semaphore>,
}

/// Accepts connections from other members until the future is dropped. Must run on the replica's
/// runtime.
pub(crate) async fn accept<A: HandlerFactory>(
    listener: TcpListener,
    me: PeerIdentity,
    security: Security,
    answers: A,
) {
    let listening = Arc::new(ListenerState {
        me,
        security,
        answers,
        dedup: LogDedup::default(),
        callers: Mutex::default(),
        room: Arc::new(Semaphore::new(INBOUND_MAX)),
        rejections: Arc::new(Semaphore::new(REJECTIONS_MAX)),
    });
    loop {
        match listener.accept().await {
            Ok((tcp, from)) => listening.admit(tcp, from),
            Err(error) => {
                listening.log_error(format!("a peer connection could not be accepted: {error}"));
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

impl<A: HandlerFactory> ListenerState<A> {
    /// Spawns a task for a connection. Over the connection limit, the task only sends a rejection.
    /// If too many rejections are in progress too, the connection is closed at once.
    fn admit(self: &Arc<Self>, tcp: TcpStream, from: SocketAddr) {
        let room = Arc::clone(&self.room).try_acquire_owned().ok();
        let rejections = match room {
            Some(_) => None,
            None => match Arc::clone(&self.rejections).try_acquire_owned() {
                Ok(permit) => Some(permit),
                Err(_) => return,
            },
        };
        let listening = Arc::clone(self);
        drop(tokio::spawn(async move {
            listening.serve(tcp, from.ip(), room).await;
            drop(rejections);
        }));
    }

    async fn serve(&self, tcp: TcpStream, from: IpAddr, room: Option<OwnedSemaphorePermit>) {
        let hello = async {
            let (mut stream, proof) = socket::inbound(tcp, &self.security).await?;
            let called = hello::answer(&mut stream, self.me, proof.identity, room.is_some()).await?;
            Ok((stream, called, proof))
        };
        let greeted = timeout(HELLO_WITHIN, hello).await.unwrap_or(Err(HelloError::Timeout));
        let (mut stream, HelloOutcome { caller, result }, proof) = match greeted {
            Ok(greeted) => greeted,
            // The caller was stopped or gave up.
            Err(HelloError::Io(error)) if is_gone(&error) => {
                return tracing::debug!(%from, %error, "a caller disconnected before it identified itself");
            }
            Err(why) => return self.log_error(format!("a caller from {from} was rejected: {why}")),
        };
        if let Err(why) = result {
            return self.log_error(format!("member {caller}, calling from {from}, was refused: {why}"));
        }
        let process = timeout(SILENT_MAX, hello::exchange_processes(&mut stream)).await;
        // A caller that only asks for this process's id leaves here.
        let Ok(Ok(process)) = process else { return };
        if process == ProcessId::DUPLICATE_NOTICE {
            let evidence =
                format!("This process is at that address, and member {caller} has refused the clone");
            return self.report_duplicate(self.me.member, &evidence);
        }
        let (close, replaced) = oneshot::channel();
        if process != ProcessId::JOIN {
            if self.is_duplicate(caller, process).await {
                return self
                    .report_duplicate(caller, &format!("The clone calls from {from}, and is refused"));
            }
            // This drops the older connection's sender, which closes that connection.
            self.callers().insert(caller, Inbound { process, close });
        }
        tracing::debug!(member = caller, %from, "a member has connected");
        let why = tokio::select! {
            biased;
            why = proof.void() => Some(why),
            why = exchange(stream, self.answers.connection(caller)) => why,
            _ = replaced => Some("it opened a newer connection".to_owned()),
        };
        tracing::debug!(member = caller, %from, why, "a member's connection has ended");
        if let Some(why) = why {
            self.log_error(format!(
                "the connection of member {caller}, calling from {from}, has ended: {why}"
            ));
        }
    }

    /// The open connection of each member.
    fn callers(&self) -> MutexGuard<'_, BTreeMap<u64, Inbound>> {
        let mut callers = self.callers.lock().unwrap_or_else(PoisonError::into_inner);
        callers.retain(|_, inbound| !inbound.close.is_closed());
        callers
    }

    /// Whether another process is connected as `member`, and `newcomer` must not replace it.
    async fn is_duplicate(&self, member: u64, newcomer: ProcessId) -> bool {
        let has_rival = self.callers().get(&member).is_some_and(|inbound| inbound.process != newcomer);
        let Some(address) = self.answers.address(member) else { return false };
        has_rival && is_duplicate(self.me, &self.security, member, &address, newcomer).await
    }

    fn report_duplicate(&self, member: u64, evidence: &str) {
        self.answers.note_duplicate(member);
        self.log_error(format!("{}. {evidence}", describe_duplicate(member)));
    }

    fn log_error(&self, line: String) {
        if self.dedup.should_log(&line, Instant::now()) {
            tracing::warn!("{line}");
        }
    }
}

/// Serves requests until the connection ends. Returns the reason, or `None` if the caller closed it
/// cleanly.
async fn exchange(stream: Stream, connection: impl RequestHandler) -> Option<String> {
    let (read, write) = tokio::io::split(stream);
    let (taken, answering) = unbounded_channel();
    let room = Arc::new(Semaphore::new(UNANSWERED_MAX));
    tokio::select! {
        why = take(read, connection, &taken, &room) => why,
        error = answer(write, answering) => Some(format!("it failed: {error}")),
    }
}

/// A dispatched request: its id, its future response, and its in-flight permit.
type PendingResponse = (u64, ReplyFuture, OwnedSemaphorePermit);

async fn take(
    from: impl AsyncRead + Unpin,
    mut connection: impl RequestHandler,
    taken: &UnboundedSender<PendingResponse>,
    room: &Arc<Semaphore>,
) -> Option<String> {
    let mut from = StallTimeout::new(BufReader::with_capacity(BUFFER_BYTES, from), SILENT_MAX);
    let mut bytes = Vec::new();
    loop {
        // Backpressure: stop reading while too many requests are in flight.
        let permit = Arc::clone(room).acquire_owned().await.ok()?;
        let number = match frame::read(&mut from, &mut bytes).await {
            Ok(number) => number,
            Err(FrameError::Closed) => return None,
            Err(broken) => return Some(broken.to_string()),
        };
        match connection.take(&bytes) {
            Ok(answering) => drop(taken.send((number, answering, permit))),
            Err(error) => return Some(error.to_string()),
        }
        // Wait for the start of the next request without a timeout.
        if let Err(error) = from.inner.fill_buf().await {
            return Some(FrameError::Io(error).to_string());
        }
    }
}

/// Writes responses in the order in which they complete.
async fn answer(
    to: impl AsyncWrite + Unpin,
    mut taken: UnboundedReceiver<PendingResponse>,
) -> std::io::Error {
    let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
    let mut answering = FuturesUnordered::new();
    let mut is_flushed = true;
    loop {
        let answered = tokio::select! {
            biased;
            Some((number, answer, permit)) = taken.recv() => {
                answering.push(async move { (number, answer.await, permit) });
                continue;
            }
            Some(answered) = answering.next() => answered,
            // No other response is ready, so do not hold back the buffered ones.
            flushed = to.flush(), if !is_flushed => match flushed {
                Ok(()) => { is_flushed = true; continue }
                Err(error) => return error,
            },
        };
        let (number, bytes, _place) = answered;
        is_flushed = false;
        if let Err(error) = frame::write(&mut to, number, &bytes).await {
            return error;
        }
    }
}

fn is_gone(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof)
}
