//! Reads the body of a request, checking its size and arrival time, and the type and syntax of JSON.

use std::time::Duration;

use api::wire::{Code, Problem};
use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{DefaultBodyLimit, FromRequest, Request};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use input::message::clean;
use lease::FRAME_BYTES_MAX;
use serde::de::DeserializeOwned;

use super::fallbacks::check_no_query;
use crate::protocols::json;
use crate::protocols::reply::{problem, problem_as};

/// Timeout for receiving a body. Without it, a slow sender could hold a connection indefinitely.
const ARRIVES_WITHIN: Duration = Duration::from_secs(10);

/// Extractor for a parsed JSON body. Such a request takes no query.
pub(super) struct Body<T>(pub(super) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = Response;

    async fn from_request(request: Request, state: &S) -> Result<Body<T>, Response> {
        check_no_query(request.uri()).map_err(problem)?;
        check_type(request.headers())?;
        let RawBody(bytes) = RawBody::from_request(request, state).await?;
        json::read(&bytes).map(Body).map_err(problem)
    }
}

/// Extractor for a body of any type, within the limits of size and time.
pub(super) struct RawBody(pub(super) Bytes);

impl<S: Send + Sync> FromRequest<S> for RawBody {
    type Rejection = Response;

    async fn from_request(mut request: Request, state: &S) -> Result<RawBody, Response> {
        check_length(request.headers()).map_err(problem)?;
        DefaultBodyLimit::max(FRAME_BYTES_MAX).apply(&mut request);
        match tokio::time::timeout(ARRIVES_WITHIN, Bytes::from_request(request, state)).await {
            Ok(read) => read.map(RawBody).map_err(|rejection| problem(unread(&rejection))),
            Err(_) => {
                let message =
                    format!("the body did not arrive within {} s: send it at once", ARRIVES_WITHIN.as_secs());
                Err(problem_as(StatusCode::REQUEST_TIMEOUT, Problem::new(Code::BadRequest, message)))
            }
        }
    }
}

fn check_type(headers: &HeaderMap) -> Result<(), Response> {
    let given = headers.get(header::CONTENT_TYPE).map(|value| String::from_utf8_lossy(value.as_bytes()));
    let essence = given.as_deref().and_then(|given| given.split(';').next()).map(str::trim);
    if essence.is_some_and(|essence| essence.eq_ignore_ascii_case("application/json")) {
        return Ok(());
    }
    let given = given.as_deref().unwrap_or("missing");
    let message = format!("the content type is {}: send application/json", clean(given));
    let error = Problem::new(Code::BadRequest, message).in_field("content-type");
    Err(problem_as(StatusCode::UNSUPPORTED_MEDIA_TYPE, error))
}

/// Rejects a body by its declared length, before any of it is buffered.
fn check_length(headers: &HeaderMap) -> Result<(), Problem> {
    let length =
        headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    match length {
        Some(length) if length > FRAME_BYTES_MAX => Err(too_large(&format!("{length} bytes"))),
        _ => Ok(()),
    }
}

fn unread(rejection: &BytesRejection) -> Problem {
    match rejection.status() {
        StatusCode::PAYLOAD_TOO_LARGE => too_large("more bytes"),
        _ => Problem::new(
            Code::BadRequest,
            format!("the body is incomplete: {}", clean(&rejection.body_text())),
        ),
    }
}

fn too_large(has: &str) -> Problem {
    Problem::new(
        Code::TooLarge,
        format!("the body has {has}, and the limit is {FRAME_BYTES_MAX} bytes: send less"),
    )
}
