//! A port for clients: accepts connections, and starts a task for each.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::Router;
use hyper_util::service::TowerToHyperService;
use member::connection_limit::ConcurrencyLimit;
use os::log::LogLimiter;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;

use super::connection::{Connection, http};
use super::connection_admission::ConnectionAdmission;
use super::handshake::send_and_close;
use super::overflow::{OVERFLOW_MAX, full, log_rejection};
use crate::protocols::authentication::ConnectionInfo;
use crate::protocols::reply::raw_problem;

/// The listen backlog. A backlog of 128 overflows when 15,000 clients connect at once.
pub const LISTEN_BACKLOG: u32 = 4_096;
/// Pause after a failed accept, for example when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Maximum number of connections that are being sent a rejection.
const REJECTIONS_MAX: usize = 128;

static REJECTIONS: OnceLock<Arc<ConcurrencyLimit>> = OnceLock::new();
static NOT_ACCEPTED: LogLimiter = LogLimiter::new(Duration::from_secs(1));

/// Binds a port for clients.
///
/// # Errors
/// The operating system's error.
pub(crate) fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // A restart must not wait for old connections to leave `TIME_WAIT`.
    socket.set_reuseaddr(true)?;
    os::system::check_port_is_free(address)?;
    socket.bind(address)?;
    socket.listen(LISTEN_BACKLOG)
}

/// Accepts connections until `stop` becomes true. Each connection runs in its own task.
pub(crate) async fn accept(
    listener: TcpListener,
    router: Router,
    connection_admission: ConnectionAdmission,
    mut stop: watch::Receiver<bool>,
) {
    let limits = connection_admission.limits;
    let http = Arc::new(http(limits));
    let router = TowerToHyperService::new(router);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stopped(&mut stop) => return,
        };
        match accepted {
            Ok((stream, peer)) => {
                let Some(permit) = connection_admission
                    .gate
                    .enter()
                    .or_else(|| connection_admission.gate.enter_overflow(OVERFLOW_MAX))
                else {
                    connection_admission.service.requests.count_rejection(api::wire::Code::Overloaded);
                    reject(
                        stream,
                        peer,
                        connection_admission.gate.limit(),
                        connection_admission.handshakes.is_some(),
                    );
                    continue;
                };
                connection_admission.tune(&stream);
                let (http, info) = (Arc::clone(&http), ConnectionInfo { peer, presented: None });
                let mut connection =
                    Connection { http, router: router.clone(), permit, info, limits, stop: stop.clone() };
                match connection_admission.handshakes.clone() {
                    None => drop(tokio::spawn(connection.serve(stream, None))),
                    // The handshake's future is large. It runs in a task of its own, so that its
                    // memory is freed once the connection is being served.
                    Some(handshakes) => drop(tokio::spawn(async move {
                        if let Some((stream, certificate, issuer)) = handshakes.shake(stream, peer).await {
                            connection.info.presented = certificate.map(Arc::new);
                            tokio::spawn(connection.serve(stream, issuer));
                        }
                    })),
                }
                connection_admission.pace().await;
            }
            Err(error) => {
                if let Some(held_back) = NOT_ACCEPTED.pass(Instant::now()) {
                    tracing::warn!(%error, held_back, "a connection could not be accepted");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Waits until `stop` is true or its sender is dropped.
pub(crate) async fn stopped(stop: &mut watch::Receiver<bool>) {
    // The result borrows the channel and must not be held across an await.
    drop(stop.wait_for(|stop| *stop).await);
}

/// Rejects a connection when the overflow permits are used up too. A plain connection gets a 503
/// with a retry time. A TLS connection is just closed, because a response would cost a handshake.
fn reject(stream: TcpStream, peer: SocketAddr, limit: usize, is_tls: bool) {
    log_rejection(Some(peer), limit);
    if is_tls {
        return;
    }
    let answer = raw_problem(full(limit));
    // Beyond this limit, close without a response: rejections must not exhaust resources.
    let Some(place) = REJECTIONS.get_or_init(|| ConcurrencyLimit::new(REJECTIONS_MAX)).enter() else {
        return;
    };
    tokio::spawn(async move {
        send_and_close(stream, answer.as_bytes()).await;
        drop(place);
    });
}
