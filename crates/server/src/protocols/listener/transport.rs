//! The byte stream of a client connection, below HTTP and the WebSockets.
//!
//! * It fails once the CA of the client's certificate is retired. This ends every protocol alike,
//!   with its waits and watches.
//! * It reports the progress of responses to the connection's [`Activity`].
//! * It stops reading from an HTTP/2 client that does not read ([`ReadBudget`]).
//! * It replaces hyper's bare error responses ([`crate::protocols::head`]).

use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::handshake::send_and_close;
use super::read_budget::ReadBudget;
use crate::connection_limit::Permit;
use crate::log::LogLimiter;
use crate::protocols::activity::Activity;
use crate::protocols::head;
use crate::tls::Issuer;

/// A shorter write is not progress. It may be a control frame of HTTP/2, such as a ping.
const PROGRESS_BYTES_MIN: usize = 256;

static RETIRED: LogLimiter = LogLimiter::new(Duration::from_secs(1));

/// A client's connection over `S`.
pub(crate) struct Transport<S> {
    state: State<S>,
    activity: Arc<Activity>,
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
    pub(crate) fn new(stream: S, activity: Arc<Activity>, permit: Arc<Permit>) -> Transport<S> {
        Transport {
            state: State::Open(stream),
            activity,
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
        let Some(response) = head::explained(output).filter(|_| !self.activity.has_requests()) else {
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
            self.activity.record_write(self.is_blocked);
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
