//! Serves HTTP on one connection, until it closes, is upgraded, or has been idle for too long.
//!
//! ```text
//! serving ── idle for too long, or the member stops ──▶ closing ── idle for 5 s ──▶ dropped
//! ```
//!
//! A connection may be idle for 10 s. After an authenticated HTTP/1 request, it may be idle for
//! 5 minutes, so that a holder needs no TLS handshake for each extend. That gives it no rights:
//! each request authenticates again. The etcd port allows every connection 2 minutes.
//!
//! A closing connection still answers its pending requests. HTTP/2 also announces the end, and
//! serves a request that was already on its way.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use auth::tls::Issuer;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::http::{StatusCode, Version};
use axum::response::Response;
use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use hyper::body::{Body as _, Frame, Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use member::connection_limit::Permit;
use os::log::LogLimiter;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

use super::overflow;
use super::transport::Transport;
use crate::protocols::authentication::ConnectionInfo;
use crate::protocols::head::{self, HEAD_BYTES_MAX, HTTP2_DECODED_BYTES_MAX};
use crate::protocols::idle::{IdleTimer, RequestGuard};

/// How long a connection stays open without a request.
const IDLE_MAX: Duration = Duration::from_secs(10);
/// How long it stays open after an authenticated request. A holder extends after a third of its
/// ttl, so this covers ttls of up to 13 minutes. The Go and Node.js clients rely on this value.
const AUTHENTICATED_IDLE_MAX: Duration = Duration::from_secs(300);
/// How long a closing connection waits for a client that does not acknowledge the end.
const CLOSE_WITHIN: Duration = Duration::from_secs(5);

static NO_HTTP: LogLimiter = LogLimiter::new(Duration::from_secs(1));

/// The limits in which the ports differ.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PortLimits {
    /// How long any connection may be idle while connections are not scarce.
    idle_max: Duration,
    /// The concurrent requests of an HTTP/2 connection.
    streams_max: u32,
    /// HTTP/2's receive windows of a stream and of a connection, in bytes; `None` for hyper's.
    windows: Option<(u32, u32)>,
}

impl PortLimits {
    pub(crate) const CLIENT: PortLimits = PortLimits { idle_max: IDLE_MAX, streams_max: 128, windows: None };
    /// Patroni sends a request every 10 s, which must not race the close. A client's waiting `Lock`
    /// calls must leave a stream for its `Unlock`.
    ///
    /// h2 counts each small unread frame as 256 bytes, and closes the connection once they exceed
    /// half of its window. Keep-alives and new watches have about 15 bytes. So a stream's window
    /// must be far smaller than the connection's, or a burst would end all streams of the client.
    pub(crate) const ETCD: PortLimits = PortLimits {
        idle_max: Duration::from_secs(120),
        streams_max: lease::SESSION_CALLS_MAX as u32,
        windows: Some((64 << 10, 8 << 20)),
    };
}

/// The settings of both HTTP versions.
pub(crate) fn http(limits: PortLimits) -> Builder<TokioExecutor> {
    let mut http = Builder::new(TokioExecutor::new());
    // hyper's own timeout would cover only HTTP/1, and only from its first byte.
    http.http1().header_read_timeout(None).max_buf_size(HEAD_BYTES_MAX);
    if let Some((stream, connection)) = limits.windows {
        http.http2().initial_stream_window_size(stream).initial_connection_window_size(connection);
    }
    http.http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(limits.streams_max)
        // Calls that time out in a pause arrive together with their resets. By default, h2 closes the
        // connection after 20 of them. They take no more memory than as many open streams.
        .max_pending_accept_reset_streams(limits.streams_max as usize)
        // jetcd sends a watch's request after it has cancelled the stream, and h2 answers with a
        // reset. By default, it closes the connection after 1,024. `ReadBudget` limits floods instead.
        .max_local_error_reset_streams(None)
        .max_header_list_size(HTTP2_DECODED_BYTES_MAX)
        .keep_alive_interval(Duration::from_secs(20))
        .keep_alive_timeout(Duration::from_secs(20));
    http
}

/// An accepted connection.
pub(crate) struct Connection {
    pub(crate) http: Arc<Builder<TokioExecutor>>,
    pub(crate) router: TowerToHyperService<Router>,
    pub(crate) permit: Arc<Permit>,
    pub(crate) info: ConnectionInfo,
    pub(crate) limits: PortLimits,
    /// Turns true when the member begins to stop.
    pub(crate) stop: watch::Receiver<bool>,
}

/// The HTTP service of one connection. It attaches the connection's permit to each request, so that
/// a session can keep it.
struct Requests {
    router: TowerToHyperService<Router>,
    permit: Arc<Permit>,
    info: ConnectionInfo,
    idle_timer: Arc<IdleTimer>,
}

impl Connection {
    /// Serves `stream`. `issuer` is the CA of the client's certificate, if it presented one.
    pub(crate) async fn serve<S>(self, stream: S, issuer: Option<Issuer>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Connection { http, router, permit, info, limits, mut stop } = self;
        let (peer, idle_timer, is_overflow) = (info.peer, IdleTimer::new(), permit.beyond().is_some());
        let mut transport = Transport::new(stream, Arc::clone(&idle_timer), Arc::clone(&permit));
        if let Some(issuer) = issuer {
            transport.end_with(issuer, peer);
        }
        let requests =
            Requests { router, permit: Arc::clone(&permit), info, idle_timer: Arc::clone(&idle_timer) };
        let mut connection = Box::pin(http.serve_connection_with_upgrades(TokioIo::new(transport), requests));
        let mut ended = tokio::select! {
            biased;
            ended = connection.as_mut() => Some(ended),
            () = tokio::time::sleep(overflow::WITHIN), if is_overflow => None,
            () = permit.refused.notified() => None,
            () = idle_too_long(&idle_timer, &permit, limits) => None,
            _ = stop.wait_for(|stop| *stop) => None,
        };
        if ended.is_none() {
            connection.as_mut().graceful_shutdown();
            ended = tokio::select! {
                biased;
                ended = connection => Some(ended),
                () = idle_timer.idle_for(if is_overflow { overflow::WITHIN } else { CLOSE_WITHIN }) => None,
            };
        }
        let Some(Err(error)) = ended else { return };
        if !error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_parse) {
            tracing::debug!(%peer, %error, "connection ended");
        } else if let Some(held_back) = NO_HTTP.pass(Instant::now()) {
            // Rate-limited, so that unauthenticated clients cannot flood the log.
            tracing::warn!(%peer, %error, held_back, "closed a connection that does not use HTTP");
        }
    }
}

/// Completes when an idle connection must close. Above half of the connection limit, only a
/// connection with an idle slot gets extra time. More would keep other clients out, and could exhaust
/// the memory: an idle one takes 25 KB with TLS, and the default limit is made for sessions of 7 KB.
async fn idle_too_long(idle_timer: &IdleTimer, permit: &Permit, limits: PortLimits) {
    let mut slot = None;
    loop {
        idle_timer.idle_for(IDLE_MAX).await;
        let has_extra_time = idle_timer.is_active_within(limits.idle_max)
            || idle_timer.is_authenticated_within(AUTHENTICATED_IDLE_MAX);
        let is_scarce = permit.is_scarce();
        slot = if is_scarce { slot.or_else(|| permit.idle_slot()) } else { None };
        if !has_extra_time || (is_scarce && slot.is_none()) {
            return;
        }
    }
}

impl hyper::service::Service<hyper::Request<Incoming>> for Requests {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn call(&self, mut request: hyper::Request<Incoming>) -> Self::Future {
        if request.version() == Version::HTTP_2
            && let Some(rejection) = head::http2_rejection(&request)
        {
            return Box::pin(std::future::ready(Ok(rejection)));
        }
        request.extensions_mut().insert(Arc::clone(&self.permit));
        request.extensions_mut().insert(self.info.clone());
        // HTTP/2 gets no extra time: its idle connection can hold responses that were never read.
        if request.version() != Version::HTTP_2 {
            request.extensions_mut().insert(Arc::clone(&self.idle_timer));
        }
        let guard = self.idle_timer.begin_request();
        Box::pin(self.router.call(request).map_ok(|response| with_guard(response, guard)))
    }
}

/// Keeps a request in progress for as long as its response is being produced.
fn with_guard(response: Response, guard: RequestGuard) -> Response {
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        guard.upgrade();
        return response;
    }
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    response.map(|body| Body::new(GuardedBody { body, _guard: guard }))
}

/// A body that holds its request's guard. It passes on trailers, in which gRPC sends its status.
struct GuardedBody {
    body: Body,
    _guard: RequestGuard,
}

impl hyper::body::Body for GuardedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    // A gRPC error without a message must end its stream with its head.
    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use auth::identity::{AccessControl, Principal};
    use member::connection_limit::ConcurrencyLimit;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn authenticated_connection_is_closed_after_five_minutes() {
        let (idle_timer, permit) = (IdleTimer::new(), ConcurrencyLimit::new(10).enter().unwrap());
        idle_timer.record_authentication();
        let mut closed = std::pin::pin!(idle_too_long(&idle_timer, &permit, PortLimits::CLIENT));
        assert!(tokio::time::timeout(Duration::from_secs(299), &mut closed).await.is_err());
        assert!(tokio::time::timeout(IDLE_MAX, closed).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn full_member_keeps_some_idle_connections_of_each_application() {
        let gate = ConcurrencyLimit::new(100);
        let mut access = AccessControl::new(7, false, None);
        access.shares = replica::shares::Shares::new(100, 100);
        let open = |unit: String| {
            let principal = Principal::certified(lease::Role::Unit, Some("prod"), &unit, 0);
            let permit = gate.enter().unwrap();
            permit.assign(&access.admit(Arc::new(principal), None)).unwrap();
            permit
        };
        let leaked: Vec<_> = (0..99).map(|number| open(format!("faulty/{number}"))).collect();
        let idle: Vec<_> = leaked.iter().filter_map(|permit| permit.idle_slot()).collect();
        assert_eq!(idle.len(), 20);
        for (permit, seconds) in [(&leaked[98], 10), (&open("billing/0".to_owned()), 120)] {
            let began = tokio::time::Instant::now();
            idle_too_long(&IdleTimer::new(), permit, PortLimits::ETCD).await;
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_port_has_its_idle_time() {
        for (limits, seconds) in [(PortLimits::CLIENT, 10), (PortLimits::ETCD, 120)] {
            let (idle_timer, permit) = (IdleTimer::new(), ConcurrencyLimit::new(10).enter().unwrap());
            let began = tokio::time::Instant::now();
            idle_too_long(&idle_timer, &permit, limits).await;
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }
}
