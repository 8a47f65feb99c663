//! Connections beyond the limit: a few are served all the same, so that load balancers can see how the member is, operators can act,
//! and everyone else is told why they are turned away, inside TLS too.
//!
//! ```text
//! a place? ──yes──▶ served
//!    │ no
//!    ▼
//! an extra place (32)? ──yes──▶ /healthz, /readyz, known operators and auditors: served; others: 503 `overloaded`
//!    │ no                        closed after 2 s, once what is under way is answered
//!    ▼
//! told in plain HTTP, or closed without a word where the port speaks TLS
//! ```
//!
//! Operators are known by a token or a certificate. Where nobody is asked who they are, only the public paths are served here.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::{Code, Problem, Span};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use lease::{Role, Ttl};

use super::RouterState;
use super::identify::{Arrived, is_for_anyone, known_here};
use super::listen::Permit;
use super::reply::problem;
use crate::identity::Source;
use crate::log::Limited;
use crate::service::retry_after_ms;

/// Connections beyond the limit that are served at a time.
pub(super) const EXTRA: usize = 32;
/// How long one of them may stay open without a request under way. A session that an operator has opened stays.
pub(super) const WITHIN: Duration = Duration::from_secs(2);

static TURNED_AWAY: Limited = Limited::new(Duration::from_secs(1));

/// Lets a request of a connection beyond the limit go on where it may, and tells all others that there is no place.
pub(super) async fn guard(State(protocols): State<RouterState>, request: Request, next: Next) -> Response {
    match refusal(&protocols, &request) {
        Some(full) => problem(full),
        None => next.run(request).await,
    }
}

fn refusal(protocols: &RouterState, request: &Request) -> Option<Problem> {
    let limit = request.extensions().get::<Arc<Permit>>()?.beyond()?;
    let is_operators = || {
        let principal = known_here(&protocols.service, request);
        principal.is_some_and(|principal| {
            principal.source != Source::Unasked && matches!(principal.role, Role::Operator | Role::Auditor)
        })
    };
    if is_for_anyone(request.uri().path()) || is_operators() {
        return None;
    }
    tell_full(request.extensions().get::<Arrived>().map(|arrived| arrived.peer), limit);
    Some(full(limit))
}

/// What whoever finds no place is told.
pub(super) fn full(limit: usize) -> Problem {
    let millis = retry_after_ms(Ttl::from_millis(2_000), rand::random());
    let message = format!(
        "{limit} connections are open, the limit: nothing was done; try again in {}, or at another member",
        Span(millis)
    );
    Problem::new(Code::Overloaded, message).retry_after_ms(millis)
}

/// Logs that a connection was turned away.
pub(super) fn tell_full(peer: Option<SocketAddr>, limit: usize) {
    if let Some(held_back) = TURNED_AWAY.pass(Instant::now()) {
        let peer = peer.map(tracing::field::display);
        tracing::warn!(peer, limit, held_back, "turned a connection away: there are as many as there may be");
    }
}
