//! HTTP handlers for a lease's queue, the namespaces in use, and the caller's identity.

use api::wire::{CallerIdentity, ErrorBody, GetQueue, LeaseQueue, NamespacesInUse};
use axum::Json;
use axum::http::Uri;
use axum::response::Response;
use lease::Role;

use super::respond::read_query;
use crate::identity::Source;
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::{json_or_problem, problem};

/// List the waiters of a lease in order, and show the age of its grant.
#[utoipa::path(
    get, path = "/v1/queue", tag = "leases", params(GetQueue),
    responses(
        (status = 200, description = "The queue", body = LeaseQueue),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 404, description = "`not_found`: the leader's version lacks this call", body = ErrorBody),
    )
)]
pub(super) async fn queue(context: RequestContext, uri: Uri) -> Response {
    match read_query(&uri) {
        Ok(request) => json_or_problem(context.service.queue(&context.caller, request).await),
        Err(error) => problem(error),
    }
}

/// Count the held leases of each namespace in use, from this member's local state.
#[utoipa::path(
    get, path = "/v1/usage", tag = "leases",
    responses(
        (status = 200, description = "The namespaces that the caller may read", body = NamespacesInUse),
    )
)]
pub(super) async fn usage(context: RequestContext) -> Response {
    json_or_problem(context.service.usage(&context.caller))
}

/// Show the caller's principal and role. Every role may call this.
#[utoipa::path(
    get, path = "/v1/whoami", tag = "member",
    responses(
        (status = 200, description = "The caller's identity", body = CallerIdentity),
    )
)]
pub(super) async fn whoami(context: RequestContext) -> Json<CallerIdentity> {
    let principal = &context.caller.principal;
    let authentication = match principal.source {
        Source::Token(_) => "token",
        Source::Certificate { .. } => "certificate",
        Source::Unasked => "disabled",
    };
    Json(CallerIdentity {
        principal: principal.name.to_string(),
        role: principal.role.to_string(),
        namespace: principal.namespace.as_deref().map(str::to_owned),
        lease: principal.leases.first().filter(|_| principal.role == Role::Unit).cloned(),
        leases: (principal.role == Role::App).then(|| principal.leases.clone()),
        authentication: authentication.to_owned(),
    })
}
