//! Puts encoded messages and errors into HTTP responses.

use std::convert::Infallible;

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use http_body::Frame;
use http_body_util::StreamBody;
use serde_json::json;
use tonic::{Code, Status};

use super::format::Format;
use crate::error::Error;

/// The encoded responses of a stream. An error is the last item.
pub(crate) type Responses = BoxStream<'static, Result<Bytes, Error>>;

/// A successful response with one message.
pub(crate) fn single(format: Format, message: Bytes) -> Response {
    if format == Format::Grpc {
        grpc(stream::iter([Frame::data(message), trailers(None)]))
    } else {
        json_response(StatusCode::OK, Body::from(message))
    }
}

/// A response with a stream of messages. They are produced only as fast as the client reads.
pub(crate) fn streamed(format: Format, responses: Responses) -> Response {
    if format == Format::Grpc {
        return grpc(stream::unfold(Some(responses), |responses| async move {
            let mut responses = responses?;
            Some(match responses.next().await {
                Some(Ok(message)) => (Frame::data(message), Some(responses)),
                Some(Err(error)) => (trailers(Some(&error)), None),
                None => (trailers(None), None),
            })
        }));
    }
    let lines = responses.map(move |item| item.unwrap_or_else(|error| json_error(format, &error).into()));
    json_response(StatusCode::OK, Body::from_stream(lines.map(Ok::<_, Infallible>)))
}

/// A response with only an error.
pub(crate) fn failed(format: Format, error: &Error) -> Response {
    if format == Format::Grpc {
        Status::new(error.code(), error.to_string()).into_http()
    } else {
        json_response(http_status(error.code()), Body::from(json_error(format, error)))
    }
}

pub(crate) fn json_response(status: StatusCode, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

fn grpc(frames: impl Stream<Item = Frame<Bytes>> + Send + 'static) -> Response {
    let mut response = Response::new(Body::new(StreamBody::new(frames.map(Ok::<_, Infallible>))));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

fn trailers(error: Option<&Error>) -> Frame<Bytes> {
    let mut trailers = HeaderMap::new();
    match error {
        // The text is percent-encoded, so it is a valid header.
        Some(error) => drop(Status::new(error.code(), error.to_string()).add_header(&mut trailers)),
        None => drop(trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"))),
    }
    Frame::trailers(trailers)
}

fn json_error(format: Format, error: &Error) -> String {
    let (code, text, status) = (i32::from(error.code()), error.to_string(), http_status(error.code()));
    if format == Format::Json {
        return json!({ "error": text, "code": code, "message": text }).to_string();
    }
    let reason = status.canonical_reason();
    let error =
        json!({ "grpc_code": code, "http_code": status.as_u16(), "message": text, "http_status": reason });
    format!("{}\n", json!({ "error": error }))
}

/// The gateway's status for a gRPC code.
fn http_status(code: Code) -> StatusCode {
    match code {
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}
