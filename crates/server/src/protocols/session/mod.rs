//! The session protocol: many concurrent calls on one WebSocket. A session is one task, with no
//! task or future per call.
//!
//! ```text
//! socket ──── frame ─────▶ Call ──▶ service ──▶ replica
//!   ◀─────────── frame ◀── Reply ◀── outbox ◀──────┘
//! ```
//!
//! Guarantees:
//! * Each call gets exactly one response: from the replica, or from the session at the call's
//!   deadline.
//! * An invalid, truncated or oversized frame has no effect. The client gets an error if it is
//!   still connected.
//! * A dead client is detected by the end of its socket or by an unanswered ping.
//! * The session stops reading while its replies are blocked, and closes if they stay blocked.
//! * An idle session is small: it has one timer and no buffers.

mod call;
mod outbox;
mod registry;
mod short;
mod task;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::calls::binary;
use api::wire::{Code, Problem};
use axum::Extension;
use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::response::{IntoResponse as _, Response};
use input::message::clean;
use member::connection_limit::Permit;

use self::short::ShortSession;
use super::RouterState;
use super::authentication::RequestContext;
use super::exceeded::{Exceeded, RETRY_AFTER};
use super::reply::problem;
use super::websocket::{self, Upgrade};

pub(crate) use outbox::GoAway;
pub(crate) use registry::Registry;
pub(super) use registry::{Disconnect, SessionGuard};

/// How long a new session waits for a newly joined member to receive the cluster's state. This is
/// shorter than a client's timeout for one endpoint.
const STATE_WITHIN: Duration = Duration::from_millis(1_500);
const STATE_POLL: Duration = Duration::from_millis(20);

/// The timeouts of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SessionTimeouts {
    /// Idle time after which the client is pinged.
    pub(crate) ping_every: Duration,
    /// Idle time after which the client is considered dead.
    pub(crate) dead_after: Duration,
    /// How long a write may stay blocked before the session is closed.
    pub(crate) stall_after: Duration,
    /// How long a session may deliver pending replies after a go-away notice.
    pub(crate) going_for: Duration,
}

/// Open a session. Calls and replies are JSON text frames, described in docs/reference/api.md.
#[utoipa::path(
    get, path = "/v1/session", tag = "session",
    responses(
        (status = 101, description = "A session: each text frame is a ClientFrame to the server, a ServerFrame to the client", body = api::calls::ServerFrame),
        (status = 400, description = "The request is not a WebSocket upgrade", body = api::wire::ErrorBody),
        (status = 503, description = "`no_leader`: the member has joined, but has not received the cluster's state yet", body = api::wire::ErrorBody),
    )
)]
pub(super) async fn session(
    State(protocols): State<RouterState>,
    context: RequestContext,
    permit: Option<Extension<Arc<Permit>>>,
    exceeded: Option<Extension<Exceeded>>,
    upgrade: Result<Upgrade, WebSocketUpgradeRejection>,
) -> Response {
    let upgrade = match upgrade {
        Ok(upgrade) => upgrade,
        Err(rejection) => {
            let why = clean(&rejection.body_text());
            let message = format!("{why}: open /v1/session as a WebSocket over HTTP/1.1");
            return problem(Problem::new(Code::BadRequest, message));
        }
    };
    let started = Instant::now();
    while let Err(unknown) = protocols.service.knows_its_cluster() {
        if started.elapsed() > STATE_WITHIN {
            return problem(unknown);
        }
        tokio::time::sleep(STATE_POLL).await;
    }
    let mut short = None;
    if let Some(Extension(exceeded)) = exceeded {
        let Some(slot) = protocols.sessions.short.enter() else {
            return problem(exceeded.problem(RETRY_AFTER));
        };
        short = Some(Box::new(ShortSession::new(exceeded, slot)));
    }
    let mark = short.is_some().then_some([(api::wire::SHORT_SESSION_HEADER, "1")]);
    let permit = permit.map(|Extension(permit)| permit);
    let response = websocket::serve(upgrade, protocols.times.stall_after, move |socket| {
        task::Session::new(socket, &protocols, context.caller, permit, short)
    });
    ([(binary::HEADER, binary::VERSION), (api::wire::PATIENCE_OFFER_HEADER, "1")], mark, response)
        .into_response()
}
