//! The Juju front end: serves [`juju::apiserver`] over WebSockets on the client port.
//!
//! ```text
//!  /model/UUID/api ─┬─▶ Task ─▶ juju::apiserver ─▶ JujuService ─▶ service
//!  /api, / ─────────┘
//! ```
//!
//! * It is off by default (`juju.enabled`, `--juju`), because it accepts WebSockets from clients
//!   that have not yet authenticated.
//! * [`auth::identity::authorize`] checks every operation.
//! * A client is disconnected if it sends invalid JSON, or fails to log in, ping or read. Its waits
//!   are cancelled.
//! * A failover of up to 10 s causes no error and closes no connection, because Juju's clients
//!   neither retry nor reconnect ([`retry`]).
//! * An idle connection has one timer and no buffers.

mod close_signal;
mod directory;
mod retry;
mod service;
mod state;
mod task;
#[cfg(test)]
mod tests;
mod throttle;

use std::sync::Arc;
use std::time::Instant;

use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{Path, State};
use axum::http::{Extensions, HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use juju::apiserver::Connection;
use member::connection_limit::Permit;

use super::RouterState;
use super::authentication::ConnectionInfo;
use super::http::fallbacks::not_found;
use super::websocket::{self, Upgrade};
pub(crate) use directory::Listeners;
use directory::Port;
use service::JujuService;
pub(crate) use state::JujuState;

/// The routes of Juju's API. Clients authenticate after the upgrade, by logging in.
pub(super) fn routes() -> Router<RouterState> {
    Router::new().route("/model/{uuid}/api", get(open)).route("/api", get(open)).route("/", get(open))
}

/// The routes of the port `juju.listen`.
pub(super) fn dedicated_routes() -> Router<RouterState> {
    routes().layer(Extension(Port::Dedicated))
}

async fn open(
    State(protocols): State<RouterState>,
    model: Option<Path<String>>,
    uri: Uri,
    headers: HeaderMap,
    extensions: Extensions,
    upgrade: Result<Upgrade, WebSocketUpgradeRejection>,
) -> Response {
    // A request without a WebSocket upgrade is not from a Juju client.
    let (Ok(upgrade), Some(shared)) = (upgrade, protocols.juju.clone()) else { return not_found(uri).await };
    if protocols.service.is_stopping() {
        return (StatusCode::SERVICE_UNAVAILABLE, "apiserver shutdown in progress").into_response();
    }
    let port = extensions.get::<Port>().copied().unwrap_or(Port::Clients);
    let peer = extensions.get::<ConnectionInfo>().map(|connection| connection.peer);
    let permit = extensions.get::<Arc<Permit>>().cloned();
    websocket::serve(upgrade, protocols.times.stall_after, move |socket| {
        let service = JujuService::new(&protocols, Arc::clone(&shared), port, peer, permit);
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
        let (cluster, _) = protocols.service.identity();
        let model = model.map(|Path(model)| model);
        let connection = Arc::new(Connection::new(service, shared.settings, cluster, model, host));
        task::Task {
            socket,
            connection,
            calls: Default::default(),
            drain_for: protocols.times.going_for,
            first_request_by: Some(Instant::now() + task::FIRST_REQUEST_WITHIN),
        }
    })
}
