//! etcd's health checks: `/health`, `/livez`, `/readyz`, and
//! [gRPC's health service](https://github.com/grpc/grpc/blob/master/doc/health-checking.md).
//!
//! They need no credential, so they use only local state, and give no reason for a failure. A check
//! of liveness passes without a leader, because a restart would not bring the quorum back.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};
use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, stream};
use prost::Message;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::call::Port;
use crate::error::Error;
use crate::service::Service;
use crate::transport::decode::Request;
use crate::transport::format::Format;
use crate::transport::requests::{ANONYMOUS_BODY_TIMEOUT, Requests};
use crate::transport::responses::{self, json_response};

/// The only check that can fail. A member that responds can read its table, and has verified its data.
const LINEARIZABLE_READ: &str = "linearizable_read";
/// The checks of each probe. Each also has its own path below the probe's.
const CHECKS: [(&str, &[&str]); 2] = [
    ("/livez", &["serializable_read"]),
    ("/readyz", &["data_corruption", "serializable_read", LINEARIZABLE_READ]),
];
/// Values of [`HealthResponse::status`].
const SERVING: i32 = 1;
const SERVICE_UNKNOWN: i32 = 3;

type Parameters = Query<Vec<(String, String)>>;

#[derive(Message, Deserialize)]
struct HealthRequest {
    /// etcd knows only the empty name, which stands for the whole server.
    #[prost(string, tag = "1")]
    service: String,
}

impl Request for HealthRequest {}

#[derive(Message, Serialize)]
struct HealthResponse {
    #[prost(int32, tag = "1")]
    status: i32,
}

pub(crate) fn routes<S: Service>() -> Router<Arc<Port<S>>> {
    let mut routes = Router::new()
        .route("/health", get(health::<S>))
        .route("/grpc.health.v1.Health/Check", post(grpc_check))
        .route("/grpc.health.v1.Health/Watch", post(grpc_watch::<S>));
    for (path, checks) in CHECKS {
        routes = routes.route(path, probe(checks));
        for check in checks {
            routes = routes.route(&format!("{path}/{check}"), probe(std::slice::from_ref(check)));
        }
    }
    routes
}

async fn health<S: Service>(State(port): State<Arc<Port<S>>>, parameters: Parameters) -> Response {
    if has(&parameters, "serializable", "true") || port.service.is_ready() {
        return json_response(StatusCode::OK, Body::from(r#"{"health":"true","reason":""}"#));
    }
    json_response(StatusCode::SERVICE_UNAVAILABLE, Body::from(r#"{"health":"false","reason":"NOT READY"}"#))
}

fn probe<S: Service>(checks: &'static [&'static str]) -> MethodRouter<Arc<Port<S>>> {
    get(move |State(port): State<Arc<Port<S>>>, parameters: Parameters| async move {
        let mut report = String::new();
        for check in checks.iter().filter(|check| !has(&parameters, "exclude", check)) {
            if *check == LINEARIZABLE_READ && !port.service.is_ready() {
                return (StatusCode::SERVICE_UNAVAILABLE, format!("{report}[-]{check} failed: not ready\n"));
            }
            report.extend(["[+]", *check, " ok\n"]);
        }
        let is_verbose = parameters.iter().any(|(name, _)| name == "verbose");
        (StatusCode::OK, if is_verbose { format!("{report}ok\n") } else { "ok\n".to_owned() })
    })
}

fn has(parameters: &Parameters, name: &str, value: &str) -> bool {
    parameters.iter().any(|parameter| parameter.0 == name && parameter.1 == value)
}

async fn grpc_check(body: Body) -> Response {
    match grpc_status(body).await {
        Ok(SERVING) => responses::single(Format::Grpc, encode(SERVING)),
        Ok(_) => responses::failed(Format::Grpc, &Error::UnknownService),
        Err(error) => responses::failed(Format::Grpc, &error),
    }
}

/// The status never changes, so the stream has one message.
async fn grpc_watch<S: Service>(State(port): State<Arc<Port<S>>>, body: Body) -> Response {
    let first = grpc_status(body).await.map(encode);
    let end = port.service.stopping().map(|()| Err(Error::Stopped));
    responses::streamed(Format::Grpc, stream::iter([first]).chain(stream::once(end)).boxed())
}

async fn grpc_status(body: Body) -> Result<i32, Error> {
    let deadline = Instant::now() + ANONYMOUS_BODY_TIMEOUT;
    let request: HealthRequest = Requests::new(Format::Grpc, body).only(deadline).await?;
    Ok(if request.service.is_empty() { SERVING } else { SERVICE_UNKNOWN })
}

fn encode(status: i32) -> Bytes {
    Format::Grpc.encode(&HealthResponse { status }).into()
}
