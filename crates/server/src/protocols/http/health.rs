//! The liveness and readiness probes.

use api::wire::{Code, Problem};
use auth::identity::{Operation, Scope, authorize};
use auth::tls::Expiry;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use replica::Unavailable;
use serde::Serialize;
use utoipa::ToSchema;

use crate::protocols::RouterState;
use crate::protocols::authentication::authenticate_locally;
use crate::protocols::reply::Json;
use crate::service::Service;

/// The process is alive.
#[derive(Serialize, ToSchema)]
pub(super) struct Health {
    /// Always `ok`.
    status: &'static str,
}

/// The member is ready for calls. Unauthenticated callers see only `ready`.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct Ready {
    /// Whether the member is ready.
    ready: bool,
    /// The member's id.
    #[schema(value_type = Option<String>, example = "1")]
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<String>,
    /// The leader's id, if this member knows it.
    #[schema(value_type = Option<String>, example = "1")]
    #[serde(skip_serializing_if = "Option::is_none")]
    leader: Option<String>,
    /// The Raft term: the number of elections, including those without a winner.
    #[schema(value_type = Option<String>, example = "1")]
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<String>,
    /// The index of the last log entry that this member has applied.
    #[schema(value_type = Option<String>, example = "7")]
    #[serde(skip_serializing_if = "Option::is_none")]
    applied: Option<String>,
    /// The number of held leases. Shown only to callers who may count all namespaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    held: Option<u64>,
}

/// The member is not ready for calls.
#[derive(Serialize, ToSchema)]
pub(super) struct NotReady {
    /// Always false.
    ready: bool,
    /// The reason. Shown only to authenticated callers.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Problem>,
}

/// Check whether the process is alive.
#[utoipa::path(get, path = "/healthz", tag = "member", responses((status = 200, description = "Alive", body = Health)))]
pub(super) async fn healthz() -> Response {
    Json(Health { status: "ok" }).into_response()
}

/// Check whether the member is ready for calls.
///
/// No credential is needed, so load balancers can use it. The details and the reason require a
/// valid token or certificate.
#[utoipa::path(
    get, path = "/readyz", tag = "member",
    responses(
        (status = 200, description = "Ready", body = Ready),
        (status = 503, description = "Not ready: `no_leader`, `behind`, `draining`, `stopping`, `disk_full`, `disk_stalled`, \
             `overloaded`", body = NotReady),
    )
)]
pub(super) async fn readyz(State(protocols): State<RouterState>, request: Request) -> Response {
    let (service, caller) = (&protocols.service, authenticate_locally(&protocols.service, &request));
    let status = service.status();
    // As in a drain, open connections are still served.
    let expired = protocols.monitor.expired_port().map(|Expiry { port, kind, .. }| {
        let what = if kind == "ca" { "CA" } else { "certificate" };
        Problem::new(Code::Draining, format!("not ready: the {port} port's {what} has expired; renew it"))
    });
    match (expired.or_else(|| why_not(service, &status)), caller) {
        (Some(mut why), caller) => {
            if let Some(error) = protocols.monitor.store_error() {
                why.message = format!("{}. The last check of the database failed: {error}", why.message);
            }
            let retry_after = [(header::RETRY_AFTER, HeaderValue::from_static("1"))];
            let body = NotReady { ready: false, error: caller.map(|_| why) };
            (StatusCode::SERVICE_UNAVAILABLE, retry_after, Json(body)).into_response()
        }
        (None, None) => Json(Ready { ready: true, ..Ready::default() }).into_response(),
        (None, Some(caller)) => {
            let may_count = authorize(&caller, Operation::Count, Scope::Namespace(None)).is_ok();
            Json(Ready {
                ready: true,
                member: Some(status.member.to_string()),
                leader: status.leader.map(|leader| leader.to_string()),
                term: Some(status.term.to_string()),
                applied: Some(status.applied.to_string()),
                held: may_count.then_some(status.held),
            })
            .into_response()
        }
    }
}

/// The message for clients of a draining member.
pub(crate) fn drains(member: u64) -> String {
    format!("member {member} is draining; `tenure members drain {member} --end` stops the drain")
}

/// Why the member is not ready, if it is not.
pub(in crate::protocols) fn why_not(service: &Service, status: &replica::Status) -> Option<Problem> {
    if service.is_stopping() {
        return Some(Problem::new(Code::Stopping, "not ready: the member is stopping"));
    }
    if let (None, Some(problem)) = (status.trouble, service.migration.problem()) {
        return Some(problem);
    }
    let trouble = status.trouble.or((!status.serving).then_some(Unavailable::NoLeader));
    let Some(trouble) = trouble else {
        return status
            .drains
            .then(|| Problem::new(Code::Draining, format!("not ready: {}", drains(status.member))));
    };
    let code = match trouble {
        Unavailable::Overloaded { .. } => Code::Overloaded,
        Unavailable::NoLeader | Unavailable::Unanswered => Code::NoLeader,
        Unavailable::Behind => Code::Behind,
        Unavailable::Stopping => Code::Stopping,
        Unavailable::DiskFull => Code::DiskFull,
        Unavailable::DiskStalled => Code::DiskStalled,
    };
    let remedy = match (trouble, status.leader) {
        (Unavailable::Unanswered, Some(leader)) => {
            format!(": check that member {} can reach member {leader} at its peer address", status.member)
        }
        _ => String::new(),
    };
    Some(Problem::new(code, format!("not ready: {trouble}{remedy}")).retry_after_ms(1_000))
}
