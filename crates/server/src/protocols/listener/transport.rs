//! The byte stream of a client connection, below HTTP and the WebSockets.
//!
//! * It fails once the CA of the client's certificate is retired. This ends every protocol alike,
//!   with its waits and watches.
//! * It reports the progress of responses to the connection's [`IdleTimer`].
//! * It stops reading from an HTTP/2 client that does not read ([`ReadBudget`]).
//! * It replaces hyper's bare error responses ([`crate::protocols::head`]).

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use auth::tls::Issuer;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use member::connection_limit::Permit;
use os::log::LogLimiter;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::handshake::send_and_close;
use crate::protocols::head;
use crate::protocols::idle::IdleTimer;

/// A shorter write is not progress. It may be a control frame of HTTP/2, such as a ping.
const PROGRESS_BYTES_MIN: usize = 256;

static RETIRED: LogLimiter = LogLimiter::new(Duration::from_secs(1));

/// A client's connection over `S`.
pub(crate) struct Transport<S> {
    state: State<S>,
    idle_timer: Arc<IdleTimer>,
    permit: Arc<Permit>,
    /// Whether the last write found the socket full.
    is_blocked: bool,
    read_budget: ReadBudget,
    /// Completes when the CA of the client's certificate is retired. `None` without a certificate.
    retired: Option<BoxFuture<'static, ()>>,
}

enum State<S> {
    Open(S),
    /// Another task sends the last response. Output is discarded, and input has ended.
    Closing,
    /// The socket is closed, and every operation fails.
    Retired,
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Transport<S> {
    pub(crate) fn new(stream: S, idle_timer: Arc<IdleTimer>, permit: Arc<Permit>) -> Transport<S> {
        Transport {
            state: State::Open(stream),
            idle_timer,
            permit,
            is_blocked: false,
            read_budget: ReadBudget::NEW,
            retired: None,
        }
    }

    /// Ends the connection once `issuer` is retired.
    pub(crate) fn end_with(&mut self, issuer: Issuer, peer: SocketAddr) {
        self.retired = Some(Box::pin(issuer.retired().map(move |()| {
            if let Some(held_back) = RETIRED.pass(Instant::now()) {
                tracing::warn!(
                    %peer, held_back,
                    "closed a connection: the CA of its certificate is no longer in tls.client_ca"
                );
            }
        })));
    }

    /// The stream, or `None` while it is closing. Registers the task for the CA's retirement.
    fn stream(&mut self, cx: &mut Context<'_>) -> io::Result<Option<Pin<&mut S>>> {
        if self.retired.take_if(|retired| retired.poll_unpin(cx).is_ready()).is_some() {
            self.state = State::Retired;
        }
        match &mut self.state {
            State::Open(stream) => Ok(Some(Pin::new(stream))),
            State::Closing => Ok(None),
            State::Retired => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }

    /// If `output` is a bare error response, closes the connection with a better one.
    fn explain(&mut self, output: &[u8]) {
        // Inside a response body or a WebSocket, the same bytes would be data.
        let Some(response) = head::explained(output).filter(|_| !self.idle_timer.has_requests()) else {
            return;
        };
        if let State::Open(stream) = std::mem::replace(&mut self.state, State::Closing) {
            let permit = Arc::clone(&self.permit);
            tokio::spawn(async move {
                send_and_close(stream, response.as_bytes()).await;
                drop(permit);
            });
        }
    }

    fn record_write(
        &mut self,
        cx: &Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if self.is_blocked && written.is_ready() {
            self.read_budget.on_unblocked(cx);
        }
        let is_progress = matches!(written, Poll::Ready(Ok(PROGRESS_BYTES_MIN..)));
        if is_progress || written.is_pending() != self.is_blocked {
            self.is_blocked = written.is_pending();
            self.idle_timer.record_write(self.is_blocked);
        }
        written
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> AsyncRead for Transport<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let is_blocked = self.is_blocked;
        ready!(self.read_budget.poll_ready(cx, is_blocked));
        let Some(stream) = self.stream(cx)? else { return Poll::Ready(Ok(())) };
        let filled = buf.filled().len();
        ready!(stream.poll_read(cx, buf))?;
        self.read_budget.record(&buf.filled()[filled..]);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> AsyncWrite for Transport<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.explain(buf);
        let Some(stream) = self.stream(cx)? else { return Poll::Ready(Ok(buf.len())) };
        let written = stream.poll_write(cx, buf);
        self.record_write(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let first: &[u8] = bufs.first().map_or(&[], |buf| buf);
        self.explain(first);
        let Some(stream) = self.stream(cx)? else { return Poll::Ready(Ok(first.len())) };
        let written = stream.poll_write_vectored(cx, bufs);
        self.record_write(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        matches!(&self.state, State::Open(stream) if stream.is_write_vectored())
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(stream) = self.stream(cx)? else { return Poll::Ready(Ok(())) };
        let flushed = stream.poll_flush(cx);
        self.record_write(cx, flushed.map_ok(|()| 0)).map_ok(drop)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream(cx)?.map_or(Poll::Ready(Ok(())), |stream| stream.poll_shutdown(cx))
    }
}

// Backpressure for HTTP/2: a connection reads more input only after it has written its output.
//
// h2 answers an invalid frame with a reset, and queues resets for as long as input arrives. A client
// that sends such frames and reads nothing would exhaust the memory. h2's own guard counts resets
// over a connection's whole life, so it also closes the connections of ordinary clients. This guard
// replaces it.

/// The input after which h2 must write. A frame has at least 9 bytes, and causes at most one reset.
const BYTES_MAX: usize = 16 * 1024;
/// The start of HTTP/2's preface. The method is reserved, so no HTTP/1 request starts like this.
const PREFACE: &[u8] = b"PRI ";

/// How much a connection has read.
#[derive(Clone, Copy)]
pub(super) enum ReadBudget {
    /// All input so far is the start of [`PREFACE`].
    Undecided { matched: usize },
    /// HTTP/1 and WebSockets have backpressure of their own.
    Unlimited,
    /// `used` counts the bytes since the last pause.
    Reading { used: usize },
    /// h2 was refused input, so it writes its queue.
    Paused,
}

impl ReadBudget {
    pub(super) const NEW: ReadBudget = ReadBudget::Undecided { matched: 0 };

    /// Ready if the connection may read. While the socket `is_blocked` for writes, the caller must
    /// call [`ReadBudget::on_unblocked`] to wake the task.
    pub(super) fn poll_ready(&mut self, cx: &Context<'_>, is_blocked: bool) -> Poll<()> {
        match *self {
            ReadBudget::Reading { used: BYTES_MAX.. } => {
                *self = ReadBudget::Paused;
                cx.waker().wake_by_ref();
                Poll::Pending
            }
            ReadBudget::Paused if is_blocked => Poll::Pending,
            ReadBudget::Paused => {
                *self = ReadBudget::Reading { used: 0 };
                Poll::Ready(())
            }
            _ => Poll::Ready(()),
        }
    }

    /// Resumes a paused read. h2 reads and writes in one task.
    pub(super) fn on_unblocked(self, cx: &Context<'_>) {
        if matches!(self, ReadBudget::Paused) {
            cx.waker().wake_by_ref();
        }
    }

    pub(super) fn record(&mut self, input: &[u8]) {
        match self {
            ReadBudget::Undecided { matched } => {
                let expected = &PREFACE[*matched..];
                if input.starts_with(expected) {
                    *self = ReadBudget::Reading { used: input.len() };
                } else if expected.starts_with(input) {
                    *matched += input.len();
                } else {
                    *self = ReadBudget::Unlimited;
                }
            }
            ReadBudget::Reading { used } => *used += input.len(),
            ReadBudget::Unlimited | ReadBudget::Paused => {}
        }
    }
}
