//! The front ends, which translate requests into calls of the service. HTTP, sessions and Juju share
//! the router of the client port. etcd's API has a port of its own.

mod activity;
pub(crate) mod authentication;
mod dashboard;
pub(crate) mod etcd_port;
mod head;
pub(crate) mod http;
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
use axum::extract::{DefaultBodyLimit, FromRef};
use axum::middleware::from_fn_with_state;

pub use http::openapi::openapi_json;
pub(crate) use session::{GoAway, Registry, SessionTimeouts};

use crate::config::Config;
use crate::service::{Monitor, Service};

/// The state that all handlers share.
#[derive(Clone)]
pub(crate) struct RouterState {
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

impl FromRef<RouterState> for Arc<Service> {
    fn from_ref(protocols: &RouterState) -> Arc<Service> {
        Arc::clone(&protocols.service)
    }
}

/// The routes of the client port. `names` restricts the host names that requests may use.
pub(crate) fn router(protocols: RouterState, names: origin::AllowedHosts) -> Router {
    let juju = if protocols.juju.is_some() { juju::routes() } else { Router::new() };
    http::routes()
        .layer(from_fn_with_state(protocols.clone(), authentication::authenticate))
        // Merged after the authentication layer, because Juju's clients log in after connecting.
        .merge(juju)
        .layer(from_fn_with_state(protocols.clone(), listener::overflow::guard))
        .layer(DefaultBodyLimit::max(lease::FRAME_BYTES_MAX))
        .layer(from_fn_with_state(names, origin::guard))
        .with_state(protocols)
}
