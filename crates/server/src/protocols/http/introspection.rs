//! The HTTP handlers for `/metrics` and for the reports of [`juju::introspection`]. As in Juju,
//! each path is also served under `/introspection`.
//!
//! The engine report and the metrics require access to the cluster. The lease report requires
//! access to all namespaces. A revoke is immediate, as in Juju, so the holder may still believe in
//! the lease for its remaining time.

use std::convert::Infallible;

use api::calls::{Call, Reply};
use api::wire::{Code, Get, Problem};
use auth::identity::{Operation, Scope};
use axum::body::{Body, Bytes};
use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt as _, stream};
use input::message::clean;
use juju::introspection::{Engine, LeaseFilter, LeasesPage, RevokeForm};
use juju::is_model_uuid;
use lease::LEASES_APPS_MAX;

use super::body::RawBody;
use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::problem;

const TEXT: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const NUMBERS: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
/// The reason that is stored in the lease's history.
const WHY: &str = "revoked over /leases/revoke";
/// The timeout of a revoke, which is the same as Juju's.
const REVOKED_WITHIN_MS: u64 = 15_000;

/// Get the state of this member as a Juju engine report: a title line, followed by YAML.
#[utoipa::path(
    get, path = "/depengine", tag = "member",
    responses(
        (status = 200, description = "The report", content_type = "text/plain"),
    )
)]
pub(super) async fn depengine(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    if let Err(error) = context.service.permit(&context.caller, Operation::Members, Scope::Cluster) {
        return problem(error);
    }
    let api_server = protocols.juju.as_ref().map(|shared| shared.report()).unwrap_or_default();
    let engine = Engine { api_server, ..protocols.monitor.engine() };
    ([(header::CONTENT_TYPE, TEXT)], engine.to_string()).into_response()
}

/// Get this member's metrics in Prometheus's text format.
#[utoipa::path(
    get, path = "/metrics", tag = "member",
    responses(
        (status = 200, description = "The metrics", content_type = "text/plain"),
    )
)]
pub(super) async fn metrics(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    if let Err(error) = context.service.permit(&context.caller, Operation::Members, Scope::Cluster) {
        return problem(error);
    }
    let logins = protocols.juju.as_ref().map(|shared| shared.logins());
    let sample = protocols.monitor.sample(protocols.sessions.count()).await;
    let metrics = protocols.monitor.metrics(sample, logins).await;
    ([(header::CONTENT_TYPE, NUMBERS)], metrics).into_response()
}

/// List Juju's leases as YAML, from this member's local state.
#[utoipa::path(
    get, path = "/leases", tag = "member",
    params(
        ("model" = Option<String>, Query, description = "Only models whose UUID contains this text"),
        ("app" = Option<Vec<String>>, Query, description = "Only applications whose name contains one of these texts (at most 64); omits controller leases"),
    ),
    responses(
        (status = 200, description = "The leases", content_type = "text/plain"),
    )
)]
pub(super) async fn leases(
    State(protocols): State<RouterState>,
    context: RequestContext,
    uri: Uri,
) -> Response {
    if let Err(error) = context.service.permit(&context.caller, Operation::List, Scope::Namespace(None)) {
        return problem(error);
    }
    let lease_filter = match lease_filter(&uri) {
        Ok(lease_filter) => lease_filter,
        Err(error) => return problem(error),
    };
    let mut page = LeasesPage::first(lease_filter);
    let pages =
        std::iter::from_fn(move || (!page.is_done()).then(|| protocols.monitor.leases_page(&mut page)));
    ([(header::CONTENT_TYPE, TEXT)], paged_body(pages)).into_response()
}

/// Streams one page at a time, at the speed at which the client reads.
fn paged_body(pages: impl Iterator<Item = String> + Send + 'static) -> Body {
    Body::from_stream(stream::iter(pages).then(|text| async {
        // hyper does not yield after an empty page, so a filter without matches would occupy a
        // client thread for the whole scan.
        tokio::task::yield_now().await;
        Ok::<_, Infallible>(text)
    }))
}

fn lease_filter(uri: &Uri) -> Result<LeaseFilter, Problem> {
    let mut lease_filter = LeaseFilter::default();
    for (field, value) in pairs(uri)? {
        match field.as_str() {
            "model" => lease_filter.model = value,
            "app" if lease_filter.apps.len() == LEASES_APPS_MAX => {
                let message = format!(
                    "invalid query: app appears more than {LEASES_APPS_MAX} times (the limit); send \
                     several requests, or use substrings that match more names"
                );
                return Err(Problem::new(Code::BadRequest, message).in_field("app"));
            }
            "app" => lease_filter.apps.push(value),
            _ => {
                let message =
                    format!("invalid query: unknown parameter `{}`; use model or app", clean(&field));
                return Err(Problem::new(Code::BadRequest, message).in_field(clean(&field)));
            }
        }
    }
    Ok(lease_filter)
}

fn pairs(uri: &Uri) -> Result<Vec<(String, String)>, Problem> {
    let query = Query::<Vec<(String, String)>>::try_from_uri(uri);
    query.map(|Query(pairs)| pairs).map_err(|rejection| {
        Problem::new(Code::BadRequest, format!("invalid query: {}", clean(&rejection.body_text())))
    })
}

/// Revoke a Juju lease immediately. The parameters may be in a form body or in the query.
#[utoipa::path(
    post, path = "/leases/revoke", operation_id = "revoke_juju_lease", tag = "operator",
    params(
        ("model" = String, Query, description = "The model's UUID"),
        ("lease" = Option<String>, Query, description = "The application, or the entity of a singular lease (default: the model)"),
        ("ns" = Option<String>, Query, description = "application-leadership (default) or singular-controller"),
    ),
    responses(
        (status = 200, description = "The lease was revoked", content_type = "text/plain"),
        (status = 400, description = "A parameter is missing, or the lease is not held", content((String = "text/plain"), (api::wire::ErrorBody = "application/json"))),
        (status = 405, description = "The method is not POST", content_type = "text/plain"),
    )
)]
pub(super) async fn revoke(
    context: RequestContext,
    uri: Uri,
    headers: HeaderMap,
    RawBody(body): RawBody,
) -> Response {
    let form = match form(&uri, &headers, &body) {
        Ok(form) => form,
        Err(error) => return problem(error),
    };
    let lease = match RevokeForm::of(&form) {
        Ok(lease) => lease,
        Err(words) => return text_response(StatusCode::BAD_REQUEST, &words),
    };
    match revoke_current(&context, &lease).await {
        Ok(true) => text_response(StatusCode::OK, &format!("{lease} revoked")),
        Ok(false) => text_response(StatusCode::BAD_REQUEST, &format!("{lease} not found")),
        Err(error) => problem(error),
    }
}

/// Rejects methods other than POST with Juju's message.
pub(super) async fn revoke_is_a_post(method: Method, _: Request) -> Response {
    let words = format!("revoking a lease requires a POST request, got \"{}\"", clean(method.as_str()));
    ([(header::ALLOW, "POST")], text_response(StatusCode::METHOD_NOT_ALLOWED, &words)).into_response()
}

/// A response with one line of plain text.
fn text_response(status: StatusCode, words: &str) -> Response {
    (status, [(header::CONTENT_TYPE, TEXT)], format!("{words}\n")).into_response()
}

/// The form's fields. As in Go, those in the body come before those in the query.
fn form(uri: &Uri, headers: &HeaderMap, body: &Bytes) -> Result<Vec<(String, String)>, Problem> {
    let is_form = headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|it| it.as_bytes().starts_with(b"application/x-www-form-urlencoded"));
    let mut fields = match std::str::from_utf8(body).ok().filter(|_| is_form) {
        Some(text) => {
            let in_body = Uri::builder().path_and_query(format!("/?{text}")).build();
            let wrong = |_| {
                Problem::new(
                    Code::BadRequest,
                    "invalid form: send percent-encoded NAME=VALUE fields, separated by &",
                )
            };
            pairs(&in_body.map_err(wrong)?)?
        }
        None => Vec::new(),
    };
    fields.extend(pairs(uri)?);
    Ok(fields)
}

/// Revokes the current grant, and never a later one. Returns false if the lease is not held.
async fn revoke_current(context: &RequestContext, lease: &RevokeForm) -> Result<bool, Problem> {
    if !is_model_uuid(&lease.model) {
        return Ok(false);
    }
    let (namespace, name) = (lease.namespace.of_model(&lease.model), lease.name.clone());
    // Authorize first, so that an unauthorized caller cannot learn whether the lease is held.
    let scope = Scope::Lease { namespace: &namespace, name: &name, holder: None };
    context.service.permit(&context.caller, Operation::RevokeNow, scope)?;
    let get = Get { namespace: namespace.clone(), name: name.clone(), stale: false };
    let held = match context.service.execute(&context.caller, Call::Get(get)).await {
        Reply::Lease(found) => found.held,
        Reply::Error(error) => return Err(error),
        _ => None,
    };
    let Some(held) = held else { return Ok(false) };
    let revoke = api::wire::Revoke {
        namespace,
        name,
        token: held.token,
        why: WHY.to_owned(),
        now: true,
        deadline_ms: Some(REVOKED_WITHIN_MS),
        ..api::wire::Revoke::default()
    };
    match context.service.execute(&context.caller, Call::Revoke(revoke)).await {
        Reply::Error(error) if error.code == Code::Lost => Ok(false),
        Reply::Error(error) => Err(error),
        _ => Ok(true),
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn empty_pages_yield_to_other_tasks() {
        let mut body = paged_body([String::new(), "a".to_owned()].into_iter()).into_data_stream();
        assert!(body.next().now_or_never().is_none());
        let pages: Vec<_> = body.map(Result::unwrap).collect().await;
        assert_eq!(pages.concat(), b"a");
    }
}
