//! The Juju front end: serves [`juju::apiserver`] over WebSockets on the client port.
//!
//! ```text
//!  /model/UUID/api ─┬─▶ Task ─▶ juju::apiserver ─▶ JujuService ─▶ service
//!  /api, / ─────────┘
//! ```
//!
//! * It is off by default (`juju.enabled`, `--juju`), because it accepts WebSockets from clients
//!   that have not yet authenticated.
//! * [`crate::identity::authorize`] checks every operation.
//! * A client is disconnected if it sends invalid JSON, or fails to log in, ping or read. Its waits
//!   are cancelled.
//! * An idle connection has one timer and no buffers.

mod service;
mod task;
#[cfg(test)]
mod tests;
mod throttle;

use std::sync::Arc;
use std::time::Instant;

use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use juju::apiserver::{Connection, Settings};

use super::RouterState;
use super::authentication::ConnectionInfo;
use super::http::fallbacks::not_found;
use super::websocket::{self, Upgrade};
use crate::config::{Juju, Throttle};
use crate::connection_limit::Permit;
use service::JujuService;
use throttle::LoginLimiter;

/// The state that all Juju connections share.
#[derive(Debug)]
pub(crate) struct JujuState {
    settings: Settings,
    limiter: Arc<LoginLimiter>,
}

impl JujuState {
    /// Returns `None` if Juju's API is disabled.
    pub(crate) fn open(juju: &Juju) -> Option<Arc<JujuState>> {
        juju.enabled.then(|| {
            Arc::new(JujuState {
                settings: Settings { any_holder: juju.load_test_any_holder, ping_timeout: juju.ping_timeout },
                limiter: LoginLimiter::new(juju.throttle.clone()),
            })
        })
    }

    /// The `api-server` section of the engine report.
    pub(super) fn report(&self) -> Vec<(&'static str, String)> {
        let Throttle { ratelimit_max, ratelimit_rate, .. } = self.limiter.settings();
        let rate = api::wire::Span(u64::try_from(ratelimit_rate.as_millis()).unwrap_or(u64::MAX));
        vec![("agent-ratelimit-max", ratelimit_max.to_string()), ("agent-ratelimit-rate", rate.to_string())]
    }

    /// The number of logins in progress.
    pub(super) fn logins(&self) -> u32 {
        self.limiter.in_progress()
    }

    /// Changes the login limits.
    pub(crate) fn throttle(&self, throttle: &Throttle) {
        self.limiter.set(throttle.clone());
    }
}

/// The routes of Juju's API. Clients authenticate after the upgrade, by logging in.
pub(super) fn routes() -> Router<RouterState> {
    Router::new().route("/model/{uuid}/api", get(open)).route("/api", get(open)).route("/", get(open))
}

async fn open(
    State(protocols): State<RouterState>,
    model: Option<Path<String>>,
    uri: Uri,
    headers: HeaderMap,
    connection: Option<Extension<ConnectionInfo>>,
    permit: Option<Extension<Arc<Permit>>>,
    upgrade: Result<Upgrade, WebSocketUpgradeRejection>,
) -> Response {
    // A request without a WebSocket upgrade is not from a Juju client.
    let (Ok(upgrade), Some(shared)) = (upgrade, protocols.juju.clone()) else { return not_found(uri).await };
    if protocols.service.is_stopping() {
        return (StatusCode::SERVICE_UNAVAILABLE, "apiserver shutdown in progress").into_response();
    }
    websocket::serve(upgrade, protocols.times.stall_after, move |socket| {
        let peer = connection.map(|Extension(connection)| connection.peer);
        let permit = permit.map(|Extension(permit)| permit);
        let service = JujuService::new(&protocols, Arc::clone(&shared.limiter), peer, permit);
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
