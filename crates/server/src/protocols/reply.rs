//! Converts replies and problems to HTTP responses.

use api::calls::Reply;
use api::wire::{Code, ErrorBody, Grants, Problem};
use auth::identity::Caller;
use axum::Extension;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};

/// A JSON response. It ends with a newline, so that the shell's prompt starts on its own line.
pub(super) struct Json<T>(pub(super) T);

impl<T: serde::Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        match serde_json::to_string(&self.0).map(input::json::escape) {
            Ok(mut body) => {
                body.push('\n');
                ([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))], body).into_response()
            }
            Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
        }
    }
}

/// The HTTP response for a reply.
pub(super) fn reply(reply: Reply) -> Response {
    match reply {
        Reply::Done => StatusCode::NO_CONTENT.into_response(),
        Reply::Error(error) => problem(error),
        Reply::Blocked(blocked) => error_response(status_of(&blocked.problem), &blocked.problem, &blocked),
        Reply::Grants(grants) => Json(Grants { grants }).into_response(),
        Reply::Bulk(_) | Reply::Watching(_) | Reply::Cancelled => {
            debug_assert!(false, "this reply exists only in sessions");
            problem(Problem::new(Code::NotFound, "this reply exists only in sessions"))
        }
        reply => Json(reply.payload()).into_response(),
    }
}

/// The HTTP response for a read that exists only over HTTP.
pub(super) fn json_or_problem(result: Result<impl serde::Serialize, Problem>) -> Response {
    result.map_or_else(problem, |body| Json(body).into_response())
}

/// The HTTP response for a problem, with the status of its code.
pub(super) fn problem(error: Problem) -> Response {
    problem_as(status_of(&error), error)
}

fn status_of(error: &Problem) -> StatusCode {
    StatusCode::from_u16(error.code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

/// The HTTP response for a problem, with a more specific status than its code has.
pub(super) fn problem_as(status: StatusCode, error: Problem) -> Response {
    error_response(status, &error, &error)
}

/// The problem of an error response that [`record_refusal`] has not seen yet.
#[derive(Clone)]
struct UnrecordedRefusal(Problem);

/// Counts an error response in the figures of the caller's application, once.
pub(super) fn record_refusal(caller: &Caller, mut response: Response) -> Response {
    if let Some(UnrecordedRefusal(problem)) = response.extensions_mut().remove() {
        caller.record_refusal(&problem);
    }
    response
}

/// The response for `error`, with `fields` as its JSON.
fn error_response(status: StatusCode, error: &Problem, fields: &impl serde::Serialize) -> Response {
    #[derive(serde::Serialize)]
    struct Body<T> {
        error: T,
    }
    let retry_after = error.retry_after_ms.map(|millis| HeaderValue::from(millis.div_ceil(1_000)));
    // The code is attached for the metrics, which `gate::guard` updates.
    let refusal = Extension(UnrecordedRefusal(error.clone()));
    let mut response = (status, Extension(error.code), refusal, Json(Body { error: fields })).into_response();
    if let Some(seconds) = retry_after {
        response.headers_mut().insert(header::RETRY_AFTER, seconds);
    }
    response
}

/// The HTTP/1.1 response for a problem, as text, for a connection that never reaches the router.
pub(super) fn raw_problem(error: Problem) -> String {
    raw_problem_as(status_of(&error), error)
}

/// Like [`raw_problem`], with a more specific status than the problem's code has.
pub(super) fn raw_problem_as(status: StatusCode, error: Problem) -> String {
    let retry = error.retry_after_ms.map(|millis| format!("retry-after: {}\r\n", millis.div_ceil(1_000)));
    let body =
        serde_json::to_string(&ErrorBody { error }).map(input::json::escape).unwrap_or_default() + "\n";
    let headers = format!("{}content-length: {}", retry.unwrap_or_default(), body.len());
    format!(
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\n{headers}\r\nconnection: close\r\n\r\n{body}"
    )
}
