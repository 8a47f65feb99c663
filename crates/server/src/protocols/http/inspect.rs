//! HTTP handlers for queues, the search, the namespaces in use, and the caller's identity.

use api::calls::{Call, GetShards, ShardAdvice};
use api::wire::{
    CallerIdentity, Contention, ErrorBody, GetQueue, LeaseQueue, ListQueues, NamespacesInUse, Search,
    SearchPage,
};
use auth::identity::Source;
use axum::http::Uri;
use axum::response::Response;
use lease::Role;

use super::respond::{answer_query, read_query};
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::{Json, json_or_problem, problem};

/// Ask for a worker's share of a pool, and for the slots that it should hand over.
#[utoipa::path(
    get, path = "/v1/shards", tag = "leases", params(GetShards),
    responses(
        (status = 200, description = "What the worker does next", body = ShardAdvice),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 404, description = "`not_found`: the leader's version lacks this call", body = ErrorBody),
    )
)]
pub(super) async fn shards(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::Shards).await
}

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

/// List the leases and pools that have waiters, the one with the longest wait first.
#[utoipa::path(
    get, path = "/v1/queues", tag = "leases", params(ListQueues),
    responses(
        (status = 200, description = "The queues", body = Contention),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 404, description = "`not_found`: the leader's version lacks this call", body = ErrorBody),
    )
)]
pub(super) async fn queues(context: RequestContext, uri: Uri) -> Response {
    match read_query(&uri) {
        Ok(request) => json_or_problem(context.service.queues(&context.caller, request).await),
        Err(error) => problem(error),
    }
}

/// Search leases by a part of their name or holder, as a list or as one level of a tree.
#[utoipa::path(
    get, path = "/v1/search", tag = "leases", params(Search),
    responses(
        (status = 200, description = "A page of leases and folders", body = SearchPage),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn search(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::Search).await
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
        Source::Token(_) | Source::Sidecar | Source::Login { .. } => "token",
        Source::Certificate { .. } => "certificate",
        Source::Jwt { .. } => "jwt",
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
