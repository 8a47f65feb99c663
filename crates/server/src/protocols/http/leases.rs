//! The handlers of calls on leases.

use api::calls::{Call, Reply};
use api::wire::{
    Acquire, AnyClaim, Check, Checked, Code, Count, Counted, EndOf, Ends, ErrorBody, Extend, Free, Get,
    Grant, Grants, History, Lease, List, Page, Pin, Problem, Release, Released, Revoke, Transfer, Unpin,
    Wait,
};
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::{Router, routing};
use input::message::clean;
use lease::Quoted;
use serde::{Deserialize, Serialize};
use utoipa::{OpenApi, ToSchema};

use super::body::Body;
use super::heartbeat::with_heartbeats;
use super::respond::{answer, answer_query, answer_when_due, read_query};
use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::reply::{Json, problem, record_refusal, reply};
use crate::service::CallResult;

/// The routes of this module. Each takes a JSON body or a query.
pub(super) fn routes() -> Router<RouterState> {
    Router::new()
        .route("/v1/claim", routing::post(claim))
        .route("/v1/extend", routing::post(extend))
        .route("/v1/release", routing::post(release))
        .route("/v1/acquire", routing::post(acquire))
        .route("/v1/transfer", routing::post(transfer))
        .route("/v1/revoke", routing::post(revoke))
        .route("/v1/pin", routing::post(pin))
        .route("/v1/unpin", routing::post(unpin))
        .route("/v1/history", routing::get(history))
        .route("/v1/check", routing::get(check))
        .route("/v1/leases", routing::get(list))
        .route("/v1/leases/{namespace}/", routing::get(get_unnamed))
        .route("/v1/leases/{namespace}/{*name}", routing::get(get))
        .route("/v1/count", routing::get(count))
        .route("/v1/wait", routing::get(wait))
}

/// The handlers that the OpenAPI document describes.
#[derive(OpenApi)]
#[openapi(paths(
    claim, extend, release, acquire, transfer, revoke, pin, unpin, get, list, count, wait, history, check,
))]
pub(super) struct Paths;

/// The response to a claim: a grant for `name`, or several for `names`.
#[derive(serde::Serialize, utoipa::ToSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only the OpenAPI document uses it")]
enum ClaimResponse {
    One(Grant),
    All(Grants),
}

/// Claim a free lease. If this holder and instance already hold it, extend it.
///
/// With `names`, all the leases are granted, or none.
#[utoipa::path(
    post, path = "/v1/claim", tag = "leases", request_body = AnyClaim,
    responses(
        (status = 200, description = "Granted", body = ClaimResponse),
        (status = 400, description = "`bad_request`, `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`held`, `cooldown`, `queued`, `ending`, `full`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn claim(context: RequestContext, Body(claim): Body<AnyClaim>) -> Response {
    answer(&context, claim.into()).await
}

/// Move a grant's deadline to at least its ttl from now.
///
/// The request header `Tenure-Patience-Ms` sets the default of `patience_ms`.
#[utoipa::path(
    post, path = "/v1/extend", tag = "leases", request_body = Extend,
    responses(
        (status = 200, description = "Extended", body = Grant),
        (status = 400, description = "`bad_request`, `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`lost`, `stale_token`, `ending`, `not_yours`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn extend(
    context: RequestContext,
    headers: HeaderMap,
    Body(extend): Body<Extend>,
) -> Response {
    match patience_ms(&headers) {
        Ok(default) => {
            answer(&context, Call::Extend(Extend { patience_ms: extend.patience_ms.or(default), ..extend }))
                .await
        }
        Err(error) => problem(error),
    }
}

fn patience_ms(headers: &HeaderMap) -> Result<Option<u64>, Problem> {
    const HEADER: &str = "Tenure-Patience-Ms";
    let Some(value) = headers.get(HEADER) else { return Ok(None) };
    let text = String::from_utf8_lossy(value.as_bytes());
    text.parse().map(Some).map_err(|_| {
        let message =
            format!("{HEADER} is {}: give a whole number of milliseconds, or omit the header", Quoted(&text));
        Problem::new(Code::BadRequest, message).in_field(HEADER)
    })
}

/// End a grant, so that the next holder can claim the lease.
#[utoipa::path(
    post, path = "/v1/release", tag = "leases", request_body = Release,
    responses(
        (status = 200, description = "Released", body = Released),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`lost`, `stale_token`, `not_yours`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn release(context: RequestContext, Body(release): Body<Release>) -> Response {
    answer(&context, Call::Release(release)).await
}

/// Query parameters of a read.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ReadOptions {
    /// Read this member's local state without contacting the leader. The result may be stale, but
    /// needs no quorum.
    #[serde(default)]
    pub(super) stale: bool,
}

/// Get one lease. An unknown lease is reported as free.
#[utoipa::path(
    get, path = "/v1/leases/{namespace}/{name}", tag = "leases",
    params(
        ("namespace" = String, Path, description = "The lease's namespace, percent-encoded"),
        ("name" = String, Path, description = "The lease's name, percent-encoded; slashes need no encoding"),
        ReadOptions,
    ),
    responses(
        (status = 200, description = "The lease", body = Lease),
        (status = 400, description = "`bad_name`, `bad_request`", body = ErrorBody),
    )
)]
pub(super) async fn get(
    context: RequestContext,
    path: Result<Path<(String, String)>, PathRejection>,
    uri: Uri,
) -> Response {
    let ReadOptions { stale } = match read_query(&uri) {
        Ok(how) => how,
        Err(error) => return problem(error),
    };
    match path {
        Ok(Path((namespace, name))) => answer(&context, Call::Get(Get { namespace, name, stale })).await,
        Err(rejection) => problem(Problem::new(Code::BadRequest, clean(&rejection.body_text()))),
    }
}

/// Handles a path without a name, so that the error reports the empty name.
pub(super) async fn get_unnamed(context: RequestContext, Path(namespace): Path<String>) -> Response {
    answer(&context, Call::Get(Get { namespace, ..Get::default() })).await
}

/// List leases one page at a time, ordered by namespace and name.
#[utoipa::path(
    get, path = "/v1/leases", tag = "leases", params(List),
    responses(
        (status = 200, description = "A page", body = Page),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn list(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::List).await
}

/// Count the held leases.
#[utoipa::path(
    get, path = "/v1/count", tag = "leases", params(Count),
    responses(
        (status = 200, description = "The count", body = Counted),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn count(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::Count).await
}

/// Wait until a lease is free, or until `timeout_ms` has passed.
#[utoipa::path(
    get, path = "/v1/wait", tag = "leases", params(Wait),
    responses(
        (status = 200, description = "The lease is free", body = Free),
        (status = 400, description = "`bad_request`, `bad_name`, `index_ahead`", body = ErrorBody),
        (status = 409, description = "`still_held`", body = ErrorBody),
    )
)]
pub(super) async fn wait(
    State(protocols): State<RouterState>,
    context: RequestContext,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let wait = match read_query::<Wait>(&uri) {
        Ok(wait) => wait,
        Err(error) => return problem(error),
    };
    let call = async move {
        let begin = |responder| protocols.service.wait(&context.caller, &wait, responder);
        record_refusal(&context.caller, answer_when_due(&protocols, &context.caller, begin).await)
    };
    with_heartbeats(&headers, call).await
}

/// Claim a lease, or queue for it until it is granted or `timeout_ms` has passed.
///
/// If the grant is unconfirmed, extend it at once, and rely on it only after that.
#[utoipa::path(
    post, path = "/v1/acquire", tag = "leases", request_body = Acquire,
    responses(
        (status = 200, description = "Granted", body = Grant),
        (status = 400, description = "`bad_request`, `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`still_held`, `cooldown`, `queued`, `ending`, `full`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn acquire(
    State(protocols): State<RouterState>,
    context: RequestContext,
    headers: HeaderMap,
    Body(acquire): Body<Acquire>,
) -> Response {
    let call = async move {
        let begin = |responder| protocols.service.acquire(&context.caller, acquire, responder);
        record_refusal(&context.caller, answer_when_due(&protocols, &context.caller, begin).await)
    };
    with_heartbeats(&headers, call).await
}

/// Transfer a grant to another holder atomically. Stop relying on the grant before sending this
/// request.
#[utoipa::path(
    post, path = "/v1/transfer", tag = "leases", request_body = Transfer,
    responses(
        (status = 200, description = "Transferred: the grant of that token has ended", body = Released),
        (status = 400, description = "`bad_request`, `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`not_waiting`, `lost`, `ending`, `not_yours`", body = ErrorBody),
    )
)]
pub(super) async fn transfer(context: RequestContext, Body(transfer): Body<Transfer>) -> Response {
    answer(&context, Call::Transfer(transfer)).await
}

/// The response to a revoke.
#[derive(utoipa::ToSchema)]
#[allow(dead_code, reason = "only the OpenAPI document uses it")]
struct RevokeResponse {
    /// The grant's token.
    token: String,
    /// When the grant ends at the latest, in milliseconds from now. Absent if it has ended.
    remaining_ms: Option<u64>,
}

/// Revoke a grant. It can no longer be extended and ends at its deadline, or at once with `now`.
#[utoipa::path(
    post, path = "/v1/revoke", tag = "operator", request_body = Revoke,
    responses(
        (status = 200, description = "The grant ends at its deadline. With `now`, it has ended and only `token` is returned", body = RevokeResponse),
        (status = 400, description = "`bad_request`, `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`lost`, `not_yours`", body = ErrorBody),
    )
)]
pub(super) async fn revoke(context: RequestContext, Body(revoke): Body<Revoke>) -> Response {
    answer(&context, Call::Revoke(revoke)).await
}

/// Pin a lease, so that its current and future grants do not expire. Idempotent.
#[utoipa::path(
    post, path = "/v1/pin", tag = "operator", request_body = Pin,
    responses(
        (status = 204, description = "The lease is pinned"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "`full`: the lease already has 16 pins", body = ErrorBody),
    )
)]
pub(super) async fn pin(context: RequestContext, Body(pin): Body<Pin>) -> Response {
    answer(&context, Call::Pin(pin)).await
}

/// Remove a pin. Idempotent.
#[utoipa::path(
    post, path = "/v1/unpin", tag = "operator", request_body = Unpin,
    responses(
        (status = 204, description = "The pin no longer exists"),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn unpin(context: RequestContext, Body(unpin): Body<Unpin>) -> Response {
    answer(&context, Call::Unpin(unpin)).await
}

/// Check whether a token belongs to the current grant of a lease. Resources use this for fencing.
#[utoipa::path(
    get, path = "/v1/check", tag = "leases", params(Check),
    responses(
        (status = 200, description = "The token is current", body = Checked),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
        (status = 409, description = "Not current: `not_yours` for a token of another lease, `stale_token` if there is a newer \
             grant, otherwise `lost`", body = ErrorBody),
    )
)]
pub(super) async fn check(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::Check).await
}

// Unlike a session's reply, this has the length of each hold.
/// The response to a history request.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryPage {
    /// The ended grants, newest first.
    pub ends: Vec<HistoryEntry>,
    /// The revision of this read.
    pub revision: String,
}

/// An ended grant, its lease and its length.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HistoryEntry {
    /// The lease, and how its grant ended.
    #[serde(flatten)]
    pub end: EndOf,
    /// How long the grant lasted. Absent if this member has read the end from a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_ms: Option<u64>,
}

/// List how grants ended, newest first.
#[utoipa::path(
    get, path = "/v1/history", tag = "leases", params(History),
    responses(
        (status = 200, description = "The ended grants", body = HistoryPage),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn history(context: RequestContext, uri: Uri) -> Response {
    let request = match read_query(&uri) {
        Ok(request) => request,
        Err(error) => return problem(error),
    };
    let mut result = context.service.result_of(&context.caller, Call::History(request)).await;
    let holds =
        if let CallResult::Ends { holds, .. } = &mut result { std::mem::take(holds) } else { Vec::new() };
    match context.service.reply_of(result) {
        Reply::Ends(Ends { ends, revision }) => {
            let entries = ends.into_iter().zip(holds);
            let entries =
                entries.map(|(end, held)| HistoryEntry { end, held_ms: held.map(|it| it.as_millis()) });
            Json(HistoryPage { ends: entries.collect(), revision: revision.to_string() }).into_response()
        }
        other => reply(other),
    }
}
