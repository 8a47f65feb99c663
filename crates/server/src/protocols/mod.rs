//! The front ends of the client port: HTTP, sessions and Juju. They share one router, and translate
//! requests into calls of the service.

mod activity;
pub(crate) mod authentication;
mod backup;
mod body;
mod connection;
pub(crate) mod connection_admission;
mod dashboard;
pub(crate) mod handshake;
mod head;
pub(crate) mod health;
mod hello;
mod http;
mod inspect;
mod introspection;
pub(crate) mod json;
pub(crate) mod juju;
pub(crate) mod listen;
mod members;
mod openapi;
pub(crate) mod origin;
mod overflow;
mod reply;
pub(crate) mod session;
pub(crate) mod status;
#[cfg(test)]
mod tests;
mod tokens;
mod transport;
mod watch;
mod websocket;

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, FromRef};
use axum::middleware::{from_fn, from_fn_with_state};
use axum::routing::{MethodRouter, get, post};

pub use openapi::openapi_json;
pub(crate) use session::{GoAway, Registry, SessionTimeouts};

use crate::service::Service;

/// The state that all handlers share.
#[derive(Clone)]
pub(crate) struct RouterState {
    pub(crate) service: Arc<Service>,
    pub(crate) sessions: Arc<Registry>,
    pub(crate) times: SessionTimeouts,
    /// `None` if Juju's API is disabled.
    pub(crate) juju: Option<Arc<juju::JujuState>>,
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
    Router::new()
        .route("/v1/claim", post(http::claim))
        .route("/v1/extend", post(http::extend))
        .route("/v1/release", post(http::release))
        .route("/v1/acquire", post(http::acquire))
        .route("/v1/transfer", post(http::transfer))
        .route("/v1/revoke", post(http::revoke))
        .route("/v1/pin", post(http::pin))
        .route("/v1/unpin", post(http::unpin))
        .route("/v1/history", get(http::history))
        .route("/v1/check", get(http::check))
        .route("/v1/watch", get(watch::watch))
        .route("/v1/leases", get(http::list))
        .route("/v1/leases/{namespace}/", get(http::get_unnamed))
        .route("/v1/leases/{namespace}/{*name}", get(http::get))
        .route("/v1/count", get(http::count))
        .route("/v1/usage", get(inspect::usage))
        .route("/v1/queue", get(inspect::queue))
        .route("/v1/whoami", get(inspect::whoami))
        .route("/v1/status", get(status::status))
        .route("/v1/diagnostics", get(status::diagnostics))
        .route("/v1/wait", get(http::wait))
        .route("/v1/members", get(members::list).post(members::change))
        .route("/v1/upgrade", post(members::upgrade))
        .route("/v1/hello", get(hello::hello))
        .route("/v1/tokens", get(tokens::list).post(tokens::change))
        .route("/v1/namespaces", get(tokens::namespaces).post(tokens::change_namespace))
        .route("/v1/session", get(session::session))
        .route("/v1/backup", get(backup::backup))
        .route("/v1/openapi.json", get(openapi::openapi))
        .route("/depengine", get(introspection::depengine))
        .route("/introspection/depengine", get(introspection::depengine))
        .route("/leases", get(introspection::leases))
        .route("/introspection/leases", get(introspection::leases))
        .route("/leases/revoke", revoke_route())
        .route("/introspection/leases/revoke", revoke_route())
        .route("/metrics", get(introspection::metrics))
        .route("/introspection/metrics", get(introspection::metrics))
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(health::readyz))
        .route_layer(from_fn(http::no_query))
        .fallback(http::not_found)
        .method_not_allowed_fallback(http::method_not_allowed)
        .layer(from_fn_with_state(protocols.clone(), authentication::authenticate))
        // Merged after the authentication layer, because Juju's clients log in after connecting.
        .merge(juju)
        .layer(from_fn_with_state(protocols.clone(), overflow::guard))
        .layer(DefaultBodyLimit::max(lease::FRAME_BYTES_MAX))
        .layer(from_fn_with_state(names, origin::guard))
        .with_state(protocols)
}

/// Rejects other methods with Juju's message.
fn revoke_route() -> MethodRouter<RouterState> {
    post(introspection::revoke).fallback(introspection::revoke_is_a_post)
}
