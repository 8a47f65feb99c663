//! The HTTP/JSON protocol: one call per request, for curl and for programs that need no session.

use std::sync::Arc;
use std::time::Duration;

use api::wire::{
    Acquire, AnyClaim, Call, Check, Checked, Code, Count, Counted, Ends, ErrorBody, Extend, Free, Get, Grant,
    Grants, History, Lease, List, Page, Pin, Problem, Release, Released, Reply, Revoke, Transfer, Unpin,
    Wait,
};
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, Request, State};
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::Response;
use input::message::clean;
use lease::WAIT_DEFAULT;
use replica::Absence;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;

use super::RouterState;
use super::authentication::RequestContext;
use super::body::Body;
use super::listen::stopped;
use super::reply::{problem, problem_as, reply};
use crate::identity::Caller;
use crate::service::{
    CallResult, PendingWait, Service, TURN_SLACK, bounds, response_timeout, stopping, unanswered,
    unauthenticated,
};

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
#[utoipa::path(
    post, path = "/v1/extend", tag = "leases", request_body = Extend,
    responses(
        (status = 200, description = "Extended", body = Grant),
        (status = 400, description = "`bad_request`, `bad_name`, `bad_ttl`", body = ErrorBody),
        (status = 409, description = "`lost`, `stale_token`, `ending`, `not_yours`, `version`", body = ErrorBody),
    )
)]
pub(super) async fn extend(context: RequestContext, Body(extend): Body<Extend>) -> Response {
    answer(&context, Call::Extend(extend)).await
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
) -> Response {
    match read_query::<Wait>(&uri) {
        Ok(wait) => {
            let begin = |responder| protocols.service.wait(&context.caller, &wait, responder);
            answer_when_due(protocols.clone(), &context.caller, begin).await
        }
        Err(error) => problem(error),
    }
}

/// Claim a lease, or queue for it until it is granted or `timeout_ms` has passed.
///
/// A grant from the queue is unconfirmed. Extend it at once, and rely on it only after that.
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
    Body(acquire): Body<Acquire>,
) -> Response {
    let begin = |responder| protocols.service.acquire(&context.caller, acquire, responder);
    answer_when_due(protocols.clone(), &context.caller, begin).await
}

/// Runs a wait or an acquire until it completes or times out. The call ends early if the member
/// stops or the caller's credential becomes invalid.
async fn answer_when_due(
    protocols: RouterState,
    caller: &Caller,
    begin: impl FnOnce(oneshot::Sender<CallResult>) -> Result<(PendingWait, Option<Duration>), Problem>,
) -> Response {
    let (sender, receiver) = oneshot::channel();
    let (waiting, timeout) = match begin(sender) {
        Ok(begun) => begun,
        Err(error) => return problem(error),
    };
    // If the request is closed, this future is dropped. The guard then ends the call, which would
    // otherwise leak.
    let waiting = CancelGuard(waiting);
    let mut stop = protocols.stop;
    let timeout = timeout.unwrap_or(Duration::from_nanos(WAIT_DEFAULT.as_nanos()));
    let mut receiver = receiver;
    let why = tokio::select! {
        biased;
        done = &mut receiver => return reply(to_reply(done, false)),
        () = protocols.service.access_control.credential_ended(caller) => Some(unauthenticated()),
        () = stopped(&mut stop) => {
            waiting.0.keep_place(Absence::Awaited);
            Some(stopping())
        }
        // A client can wait for longer than its proxy allows only by repeating the request.
        () = tokio::time::sleep(timeout) => {
            waiting.0.keep_place(Absence::Skipped);
            None
        }
    };
    if let Some(error) = waiting.0.time_out() {
        return problem(why.unwrap_or(error));
    }
    // A claim may already be in flight. Its outcome takes precedence over the reason for
    // cancelling.
    let answer = match tokio::time::timeout(TURN_SLACK, receiver).await {
        Ok(done) => to_reply(done, true),
        Err(_) => Reply::Error(unanswered(true)),
    };
    match (answer, why) {
        (Reply::Error(error), Some(why)) if matches!(error.code, Code::StillHeld | Code::NoLeader) => {
            problem(why)
        }
        (answer, _) => reply(answer),
    }
}

/// Ends a wait or an acquire when the future that awaits it is dropped. An acquire keeps its queue
/// position for a while, because a proxy may have closed the request of a client that still waits.
pub(super) struct CancelGuard(pub(super) PendingWait);

impl Drop for CancelGuard {
    fn drop(&mut self) {
        self.0.leave();
    }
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

/// List how grants ended, newest first.
#[utoipa::path(
    get, path = "/v1/history", tag = "leases", params(History),
    responses(
        (status = 200, description = "The ended grants", body = Ends),
        (status = 400, description = "`bad_request`, `bad_name`", body = ErrorBody),
    )
)]
pub(super) async fn history(context: RequestContext, uri: Uri) -> Response {
    answer_query(&context, &uri, Call::History).await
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

/// Middleware that rejects a query on a path that takes none, so that no parameter is silently
/// ignored.
pub(super) async fn no_query(request: Request, next: Next) -> Response {
    let uri = request.uri();
    let takes_one = matches!(
        uri.path(),
        "/v1/leases"
            | "/v1/count"
            | "/v1/wait"
            | "/v1/history"
            | "/v1/check"
            | "/v1/watch"
            | "/v1/queue"
            | "/v1/hello"
    );
    let introspects = uri.path().strip_prefix("/introspection").unwrap_or(uri.path());
    let takes_one = takes_one || matches!(introspects, "/leases" | "/leases/revoke");
    // Listing members takes a query; changing them does not.
    let takes_one = takes_one || (uri.path() == "/v1/members" && request.method() == Method::GET);
    let takes_one = takes_one || uri.path().starts_with("/v1/leases/");
    match uri.query().filter(|query| !takes_one && !query.is_empty()) {
        None => next.run(request).await,
        Some(query) => {
            let field = query.split(['=', '&']).next().unwrap_or_default();
            let message = format!(
                "invalid query: unknown parameter `{}`; {} takes none",
                clean(field),
                clean(uri.path())
            );
            problem(Problem::new(Code::BadRequest, message).in_field(clean(field)))
        }
    }
}

/// Handles an unknown path.
pub(super) async fn not_found(uri: Uri) -> Response {
    let path = clean(uri.path());
    let message = match path.strip_prefix("/v1/leases/").filter(|namespace| !namespace.is_empty()) {
        // A lease path reaches this handler only if it has no name.
        Some(namespace) => format!(
            "there is no path {path}: did you mean /v1/leases?namespace={namespace}, or for one lease {path}/NAME?"
        ),
        None => format!("there is no path {path}: GET /v1/openapi.json lists them"),
    };
    problem(Problem::new(Code::NotFound, message))
}

/// Handles a known path with the wrong method.
pub(super) async fn method_not_allowed(method: Method, uri: Uri) -> Response {
    let takes = match uri.path() {
        "/v1/claim" | "/v1/extend" | "/v1/release" | "/v1/acquire" | "/v1/transfer" | "/v1/revoke"
        | "/v1/pin" | "/v1/unpin" | "/v1/upgrade" => Method::POST,
        _ => Method::GET,
    };
    let message = format!("{} does not take {method}: use {takes}", clean(uri.path()));
    problem_as(StatusCode::METHOD_NOT_ALLOWED, Problem::new(Code::BadRequest, message))
}

/// Parses the query, builds a call from it and executes that.
pub(super) async fn answer_query<T: DeserializeOwned>(
    context: &RequestContext,
    uri: &Uri,
    call: fn(T) -> Call,
) -> Response {
    match read_query(uri).map(call) {
        Ok(call) => answer(context, call).await,
        Err(error) => problem(error),
    }
}

pub(super) async fn answer(context: &RequestContext, call: Call) -> Response {
    reply(execute(&context.service, &context.caller, call).await)
}

/// Submits a call and waits for its reply, at most until its deadline.
pub(super) async fn execute(service: &Service, caller: &Arc<Caller>, call: Call) -> Reply {
    let (response_timeout, is_command) = (response_timeout(&call), call.has_effect());
    let (sender, receiver) = oneshot::channel();
    service.submit(caller, call, sender);
    match tokio::time::timeout(response_timeout, receiver).await {
        Ok(done) => to_reply(done, is_command),
        Err(_) => Reply::Error(unanswered(is_command)),
    }
}

/// Converts a result to a reply. A dropped sender means that the replica stopped without
/// responding.
fn to_reply(done: Result<CallResult, oneshot::error::RecvError>, is_command: bool) -> Reply {
    match done {
        Ok(done) => done.reply(&mut rand::random),
        Err(_) => Reply::Error(unanswered(is_command)),
    }
}

pub(super) fn read_query<T: DeserializeOwned>(uri: &Uri) -> Result<T, Problem> {
    let query: Result<Query<T>, QueryRejection> = Query::try_from_uri(uri);
    match query {
        Ok(Query(query)) => Ok(query),
        Err(rejection) => {
            let text = rejection.body_text();
            let why = text.strip_prefix("Failed to deserialize query string: ").unwrap_or(&text);
            let named =
                ["missing field `", "unknown field `"].iter().find_map(|start| why.strip_prefix(start));
            let field = match named {
                Some(rest) => rest.split('`').next(),
                None => why.split_once(": ").map(|(field, _)| field),
            };
            // For an invalid number, state the valid range.
            let remedy = field.filter(|_| named.is_none()).and_then(bounds);
            let remedy = remedy.map_or(String::new(), |bounds| format!(": {bounds}"));
            let error = Problem::new(Code::BadRequest, format!("invalid query: {}{remedy}", clean(why)));
            Err(match field {
                Some(field) => error.in_field(clean(field)),
                None => error,
            })
        }
    }
}
