//! Overflow connections: a few connections are accepted beyond the limit. They let load balancers
//! probe the member, operators manage it, and holders keep their leases. Other requests get a proper
//! error, even over TLS.
//!
//! ```text
//! below the limit? ──yes──▶ served
//!    │ no
//!    ▼
//! overflow permit (32)? ──yes──▶ public and holders' paths, operators, auditors: served; others: 503
//!    │ no                        closed after 2 s, once pending requests are answered
//!    ▼
//! 503 in plain HTTP; a TLS port just closes the connection
//! ```
//!
//! Operators must present a token or certificate. Without authentication, overflow connections
//! serve only the public paths and those of holders. A holder's session is short, and serves only
//! `hello`, `extend`, `release` and `finish` (`session::short`).

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::wire::Problem;
use axum::extract::Request;
use axum::http::Version;
use axum::http::header::CONNECTION;
use axum::response::{IntoResponse, Response};
use member::connection_limit::Permit;
use os::log::LogLimiter;

use crate::protocols::authentication::{ConnectionInfo, authenticate_locally, is_for_holders, is_public};
use crate::protocols::exceeded::{Exceeded, RETRY_AFTER};
use crate::protocols::reply::problem;
use crate::service::Service;

/// Maximum number of overflow connections.
pub(crate) const OVERFLOW_MAX: usize = 32;
/// How long an overflow connection stays open without a pending request. An operator's session
/// stays open.
pub(crate) const WITHIN: Duration = Duration::from_secs(2);

static REJECTION_LOG: LogLimiter = LogLimiter::new(Duration::from_secs(1));

/// The response to an unprivileged request on an overflow connection; `None` for any other request.
pub(crate) fn rejection(service: &Service, request: &Request) -> Option<Response> {
    let limit = request.extensions().get::<Arc<Permit>>()?.beyond()?;
    let is_operators = || {
        let principal = authenticate_locally(service, request);
        principal.is_some_and(|principal| principal.is_privileged())
    };
    let path = request.uri().path();
    if is_public(path) || is_for_holders(path) || is_operators() {
        return None;
    }
    log_rejection(request.extensions().get::<ConnectionInfo>().map(|connection| connection.peer), limit);
    // This header tells a client that the member is full, and not merely busy.
    let close = (request.version() == Version::HTTP_11).then_some([(CONNECTION, "close")]);
    Some((close, problem(full(limit))).into_response())
}

/// The error for a connection beyond the limit.
pub(crate) fn full(limit: usize) -> Problem {
    Exceeded::Member(limit).problem(RETRY_AFTER)
}

/// Logs a rejected connection.
pub(crate) fn log_rejection(peer: Option<SocketAddr>, limit: usize) {
    if let Some(held_back) = REJECTION_LOG.pass(Instant::now()) {
        let peer = peer.map(tracing::field::display);
        tracing::warn!(peer, limit, held_back, "rejected a connection: the connection limit is reached");
    }
}
