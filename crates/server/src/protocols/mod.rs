//! The front ends, which translate requests into calls of the service. HTTP, sessions and Juju share
//! the router of the client port. etcd's API has a port of its own.

pub(crate) mod authentication;
mod dashboard;
pub(crate) mod etcd_port;
mod exceeded;
mod gate;
mod head;
pub(crate) mod http;
mod idle;
pub(crate) mod json;
pub(crate) mod juju;
pub(crate) mod listener;
pub(crate) mod origin;
mod reply;
pub(crate) mod session;
#[cfg(test)]
mod tests;
mod websocket;

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use member::config::Config;

use crate::service::{Monitor, Service};

pub use http::leases::{HistoryEntry, HistoryPage};
pub use http::openapi::openapi_json;
pub(crate) use session::{GoAway, Registry, SessionTimeouts};

/// The router copies its state several times for each request.
pub(crate) type RouterState = Arc<Protocols>;

/// The state that all handlers share.
pub(crate) struct Protocols {
    pub(crate) service: Arc<Service>,
    pub(crate) monitor: Arc<Monitor>,
    pub(crate) sessions: Arc<Registry>,
    pub(crate) times: SessionTimeouts,
    /// `None` if Juju's API is disabled.
    pub(crate) juju: Option<Arc<juju::JujuState>>,
    /// The configuration, if this member can admit others: it has the CAs' keys, and authenticates.
    pub(crate) managed: Option<Arc<Config>>,
    /// Turns true when the member begins to stop.
    pub(crate) stop: tokio::sync::watch::Receiver<bool>,
}

/// The routes of the client port. `names` restricts the host names that requests may use.
pub(crate) fn router(protocols: RouterState, names: origin::AllowedHosts) -> Router {
    let juju = if protocols.juju.is_some() { juju::routes() } else { Router::new() };
    let gate = gate::Gate { service: Arc::clone(&protocols.service), names, authenticates: true };
    let juju_gate = gate::Gate { authenticates: false, ..gate.clone() };
    http::routes()
        .layer(from_fn_with_state(gate, gate::guard))
        .merge(juju.layer(from_fn_with_state(juju_gate, gate::guard)))
        .with_state(protocols)
}

/// The routes of the port `juju.listen`, which always has TLS.
pub(crate) fn juju_router(protocols: RouterState) -> Router {
    let service = Arc::clone(&protocols.service);
    let gate = gate::Gate { service, names: origin::AllowedHosts::Any, authenticates: false };
    juju::dedicated_routes().layer(from_fn_with_state(gate, gate::guard)).with_state(protocols)
}
