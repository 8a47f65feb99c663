//! The HTTP/JSON protocol: one call per request, for curl and for programs that need no session.
//!
//! Most modules have the handlers of one subject. A handler parses its request into a call, and
//! `respond` executes that. `leases` and `jobs` list their own routes; the others are below.

mod activity;
mod backup;
mod body;
pub(super) mod fallbacks;
pub(crate) mod health;
mod heartbeat;
mod hello;
mod inspect;
mod introspection;
mod invitations;
mod jobs;
pub(crate) mod leases;
mod members;
pub(super) mod openapi;
mod problems;
pub(super) mod respond;
pub(crate) mod status;
mod subscribe;
mod tokens;
mod watch;

use axum::Router;
use axum::middleware::from_fn;
use axum::routing::{MethodRouter, get, post};

use super::RouterState;

/// The routes of the client port, except for those of Juju's API.
pub(super) fn routes() -> Router<RouterState> {
    Router::new()
        .route("/v1/usage", get(inspect::usage))
        .route("/v1/whoami", get(inspect::whoami))
        .route("/v1/status", get(status::status))
        .route("/v1/status/recent", get(status::recent))
        .route("/v1/diagnostics", get(status::diagnostics))
        .route("/v1/invitations", get(invitations::list).post(invitations::change))
        .route("/v1/join", post(invitations::join))
        .route("/v1/upgrade", post(members::upgrade))
        .route("/v1/resume-grants", post(members::resume_grants))
        .route("/v1/tokens", get(tokens::list).post(tokens::change))
        .route("/v1/namespaces", get(tokens::namespaces).post(tokens::change_namespace))
        .route("/v1/session", get(super::session::session))
        .route("/v1/jobs/subscribe", get(subscribe::subscribe))
        .route("/v1/backup", get(backup::backup))
        .route("/v1/openapi.json", get(openapi::openapi))
        .route("/depengine", get(introspection::depengine))
        .route("/introspection/depengine", get(introspection::depengine))
        .route("/metrics", get(introspection::metrics))
        .route("/introspection/metrics", get(introspection::metrics))
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(health::readyz))
        .route_layer(from_fn(fallbacks::no_query))
        // The layer covers only the routes above it. Those below take a JSON body or a query.
        .merge(leases::routes())
        .merge(jobs::routes())
        .route("/v1/stuck", post(activity::stuck))
        .route("/v1/members", get(members::list).post(members::change))
        .route("/v1/activity", get(activity::activity))
        .route("/v1/problems", get(problems::list_problems))
        .route("/v1/problems/dismiss", post(problems::dismiss_problem))
        .route("/v1/problems/crontab", post(problems::report_crontab))
        .route("/v1/jobs/output", get(problems::job_output))
        .route("/v1/watch", get(watch::watch))
        .route("/v1/queue", get(inspect::queue))
        .route("/v1/queues", get(inspect::queues))
        .route("/v1/shards", get(inspect::shards))
        .route("/v1/search", get(inspect::search))
        .route("/v1/hello", get(hello::hello))
        .route("/leases", get(introspection::leases))
        .route("/introspection/leases", get(introspection::leases))
        .route("/leases/revoke", revoke_route())
        .route("/introspection/leases/revoke", revoke_route())
        .fallback(fallbacks::not_found)
        .method_not_allowed_fallback(fallbacks::method_not_allowed)
}

/// Rejects other methods with Juju's message.
fn revoke_route() -> MethodRouter<RouterState> {
    post(introspection::revoke).fallback(introspection::revoke_is_a_post)
}
