//! The OpenAPI document for the HTTP calls and session frames. It is generated from the handlers
//! and the types of `api`, so it stays current. docs/openapi.json is a copy.
//!
//! The submodules add what annotations would have to repeat: the limits of fields, and the errors,
//! headers and credentials that calls share. tests/system/openapi checks the result against a server.

mod fields;
mod operations;
mod schemas;

use std::sync::LazyLock;

use api::calls::{ClientFrame, ServerFrame};
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use utoipa::OpenApi;

use super::{
    activity, backup, health, hello, inspect, introspection, invitations, jobs, leases, members, problems,
    status, subscribe, tokens, watch,
};
use crate::protocols::session;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Tenure",
        description = "Leases and leadership: claim a name for a time, extend it, wait for it. Tokens and other u64 \
             values are decimal strings. Durations are whole milliseconds, in fields named `…_ms`. \
             `x-max-bytes` limits the UTF-8 of a string; names are measured in NFC. See \
             docs/reference/api.md for examples.",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
    ),
    paths(
        watch::watch, backup::backup, members::list, members::change, members::upgrade,
        members::resume_grants, hello::hello, tokens::list, tokens::change, tokens::namespaces,
        tokens::change_namespace, session::session, health::healthz, health::readyz,
        introspection::depengine, introspection::leases, introspection::revoke, introspection::metrics,
        status::status, inspect::queue, inspect::usage, inspect::whoami, status::diagnostics, openapi,
        inspect::queues, inspect::search, status::recent, invitations::list, invitations::change,
        invitations::join, activity::activity, inspect::shards, activity::stuck, subscribe::subscribe,
        problems::list_problems, problems::dismiss_problem, problems::report_crontab, problems::job_output,
    ),
    components(schemas(ClientFrame, ServerFrame)),
    tags(
        (name = "leases", description = "Lease operations, one per request"),
        (name = "jobs", description = "Scheduled jobs, and their runs"),
        (name = "operator", description = "Administrative operations"),
        (name = "session", description = "Many calls on one WebSocket"),
        (name = "member", description = "Member status"),
    ),
)]
struct ApiDocument;

/// The OpenAPI document, as served and as stored in docs/openapi.json.
pub fn openapi_json() -> String {
    let paths =
        ApiDocument::openapi().merge_from(leases::Paths::openapi()).merge_from(jobs::Paths::openapi());
    let mut document = serde_json::json!(paths);
    schemas::complete(&mut document["components"]["schemas"]);
    operations::complete(&mut document);
    // The order must not depend on the features of serde_json.
    document.sort_all_objects();
    format!("{document:#}\n")
}

/// Get this OpenAPI document.
#[utoipa::path(
    get, path = "/v1/openapi.json", tag = "member",
    responses((status = 200, description = "An OpenAPI document", content_type = "application/json"))
)]
pub(super) async fn openapi() -> Response {
    // This path needs no credential, so it must be cheap.
    static DOCUMENT: LazyLock<String> = LazyLock::new(openapi_json);
    let json = HeaderValue::from_static("application/json");
    ([(header::CONTENT_TYPE, json)], DOCUMENT.as_str()).into_response()
}
