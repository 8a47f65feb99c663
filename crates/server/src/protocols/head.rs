//! The limits of a request's head, and the errors for a head that never reaches the router.
//!
//! hyper answers such a head with a bare status, and has no hook to change that. Over HTTP/1, the
//! transport replaces hyper's response. Over HTTP/2, hyper accepts more than the limit, so that the
//! server can reject the request itself.

use api::wire::{Code, Problem};
use axum::http::{Request, StatusCode};
use axum::response::Response;

use super::reply::{problem_as, raw_problem_as};

/// The largest request head: the URL and all headers.
pub(super) const HEAD_BYTES_MAX: usize = 16 * 1024;
/// The most headers of an HTTP/1 request. This is hyper's default, which needs no allocation.
const HEADERS_MAX: usize = 100;
/// The largest head that HTTP/2 decodes. Clients learn this limit from the connection's settings.
pub(super) const HTTP2_DECODED_BYTES_MAX: u32 = 8 * HEAD_BYTES_MAX as u32;
/// What HTTP/2 counts for each header in addition to its name and value
/// ([RFC 9113, 6.5.2](https://www.rfc-editor.org/rfc/rfc9113#section-6.5.2)).
const HTTP2_HEADER_BYTES: usize = 32;

const REMEDY: &str = "Nothing was done; shorten the URL, or send fewer or smaller headers";

/// The response for an HTTP/2 request, if its head exceeds the limit.
pub(super) fn http2_rejection<B>(request: &Request<B>) -> Option<Response> {
    let url = request.uri().path_and_query().map_or(0, |path| path.as_str().len());
    let headers = request.headers().iter();
    let bytes = url
        + headers.map(|(name, value)| name.as_str().len() + value.len() + HTTP2_HEADER_BYTES).sum::<usize>();
    (bytes > HEAD_BYTES_MAX).then(|| {
        let message = format!(
            "the URL and the headers have {bytes} bytes, and the limit is {HEAD_BYTES_MAX} bytes. {REMEDY}"
        );
        problem_as(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE, Problem::new(Code::TooLarge, message))
    })
}

/// The replacement for `output`, if that is one of hyper's bare HTTP/1 responses.
pub(super) fn explained(output: &[u8]) -> Option<String> {
    let text = std::str::from_utf8(output.strip_prefix(b"HTTP/1.")?.get(2..)?.strip_prefix(b"4")?).ok()?;
    if !text.contains("\r\ncontent-length: 0\r\n") {
        return None;
    }
    let (status, code, message) = match text.get(..2)? {
        "00" => (
            StatusCode::BAD_REQUEST,
            Code::BadRequest,
            "the request line or a header is not valid HTTP. Nothing was done; percent-encode spaces in \
             the URL, and remove control characters from the headers"
                .to_owned(),
        ),
        "14" | "31" => (
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Code::TooLarge,
            format!(
                "the request's head exceeds a limit: {HEAD_BYTES_MAX} bytes for the URL and the headers \
                 together, or {HEADERS_MAX} headers. {REMEDY}"
            ),
        ),
        _ => return None,
    };
    Some(raw_problem_as(status, Problem::new(code, message)))
}
