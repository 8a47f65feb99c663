//! The port for etcd's v3 API. The crate `etcd` has the protocol, and this module connects it to the
//! member.
//!
//! ```text
//! listener ─▶ guard ─▶ etcd::router ─▶ EtcdService ─┬─ writes ─▶ Service::propose_for_etcd
//!             origin,                  credentials, └─ reads and watches ─▶ replica::Handle
//!             overflow                 members
//! ```
//!
//! The port shares the client port's accept loop, connection limit, TLS and credentials.

mod client_urls;
mod health;
mod service;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, Version};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::any_service;
use axum::{Json, Router};
use member::config::Config;
use member::connection_limit::Permit;
use replica::Handle;
use tokio::runtime::Runtime;

use super::RouterState;
use super::authentication::ConnectionInfo;
use super::listener::overflow;
use super::origin::{self, AllowedHosts};
use crate::service::Service;
use client_urls::ClientUrls;
use health::HealthNotices;
use service::EtcdService;

/// The prefixes of the paths that are served beyond the connection limit, and before the migration.
const PROBES: [&str; 5] = ["/health", "/livez", "/readyz", "/grpc.health.v1.Health/Check", "/version"];
/// gRPC's status codes.
const PERMISSION_DENIED: u8 = 7;
const UNAVAILABLE: u8 = 14;

/// The routes of the etcd port at `address`. Starts the task that follows the member's health.
pub(crate) fn router(
    runtime: &Runtime,
    config: &Config,
    address: SocketAddr,
    protocols: &RouterState,
    handle: Handle,
) -> Router {
    let has_tls = config.tls.is_some();
    let notices = HealthNotices::start(runtime, handle.clone(), protocols.stop.clone());
    let urls = ClientUrls { configured: config.etcd_client_urls.clone(), address, has_tls };
    let service = EtcdService::new(
        Arc::clone(&protocols.service),
        Arc::clone(&protocols.monitor),
        handle,
        notices,
        urls,
    );
    let names = AllowedHosts::of(address, has_tls);
    etcd::router(Arc::new(service))
        .layer(from_fn_with_state((names, Arc::clone(&protocols.service)), guard))
        // The client port's router serves this path, so that both ports have the same access rules.
        .route("/metrics", any_service(super::router(protocols.clone(), names)))
}

/// Middleware that rejects cross-site requests, requests beyond the connection limit, and requests
/// before the data is migrated.
async fn guard(
    State((names, service)): State<(AllowedHosts, Arc<Service>)>,
    request: Request,
    next: Next,
) -> Response {
    // Browsers do not speak HTTP/2 without TLS, so it needs no defence against DNS rebinding. gRPC
    // clients with several endpoints may send an authority that names none of them.
    let names = if request.version() == Version::HTTP_2 { AllowedHosts::Any } else { names };
    if let Err(message) = origin::check(names, request.uri(), request.headers()) {
        return rejection(StatusCode::FORBIDDEN, PERMISSION_DENIED, &message);
    }
    let is_probe = PROBES.iter().any(|probe| request.uri().path().starts_with(probe));
    if let Some(limit) = request.extensions().get::<Arc<Permit>>().and_then(|permit| permit.beyond())
        && !is_probe
    {
        overflow::log_rejection(request.extensions().get::<ConnectionInfo>().map(|it| it.peer), limit);
        return rejection(StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE, &overflow::full(limit).message);
    }
    if !is_probe && let Err(problem) = service.migration.admit().await {
        return rejection(StatusCode::SERVICE_UNAVAILABLE, UNAVAILABLE, &problem.message);
    }
    next.run(request).await
}

/// An error in the JSON gateway's format. A gRPC client derives the same code from the status.
fn rejection(status: StatusCode, code: u8, message: &str) -> Response {
    (status, Json(serde_json::json!({"error": message, "code": code, "message": message}))).into_response()
}
