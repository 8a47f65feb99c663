//! Opens a connection: TCP, TLS, and the WebSocket handshake of
//! [RFC 6455](https://www.rfc-editor.org/rfc/rfc6455#section-4.1).

use std::future::poll_fn;
use std::time::Duration;

use hyper::StatusCode;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::credentials::Credentials;
use super::socket::{Offers, Socket, poll_append};
use crate::dial::dial;
use crate::resolver::Resolver;
use crate::tls::{self, Tls};
use crate::token::require_private;
use crate::{Bearer, Endpoint};

/// The longest head of a response.
const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The most headers in a response.
const HEADERS_MAX: usize = 124;

/// Why a connection could not be opened.
pub(super) struct ConnectError {
    pub(super) cause: String,
    /// Whether the server responded with HTTP 401.
    pub(super) unauthenticated: bool,
}

impl From<String> for ConnectError {
    fn from(cause: String) -> ConnectError {
        ConnectError { cause, unauthenticated: false }
    }
}

/// A response that accepts the WebSocket.
struct Upgrade {
    head_bytes: usize,
    offers: Offers,
}

/// Returns the socket, and the credentials that opened it.
pub(super) async fn connect(
    endpoint: Endpoint,
    resolver: Resolver,
    mut credentials: Credentials,
    within: Duration,
) -> Result<(Socket, Credentials), ConnectError> {
    loop {
        credentials.refresh().await;
        let (endpoint, tls, token) = (&endpoint, credentials.tls.as_ref(), credentials.token.as_ref());
        match dial(endpoint, &resolver, within, move |tcp| handshake(tcp, endpoint, tls, token)).await {
            Ok(socket) => return Ok((socket, credentials)),
            Err(error) if error.unauthenticated && credentials.clone().are_outdated().await => {}
            Err(error) => return Err(error),
        }
    }
}

async fn handshake(
    tcp: TcpStream,
    endpoint: &Endpoint,
    tls: Option<&Tls>,
    token: Option<&Bearer>,
) -> Result<Socket, ConnectError> {
    let cause = |error: std::io::Error| tls::cause(&error, tls);
    // Calls are small, so Nagle's algorithm would delay them.
    tcp.set_nodelay(true).map_err(cause)?;
    if token.is_some() {
        require_private(endpoint.is_tls(), tcp.peer_addr().ok())?;
    }
    // Boxed, so that this large future takes memory only while it runs.
    let mut stream = Box::pin(tls::secure(tcp, endpoint, tls)).await?;
    let key = generate_key();
    stream.write_all(request(endpoint, &key, token).as_bytes()).await.map_err(cause)?;
    stream.flush().await.map_err(cause)?;
    let mut received = Vec::new();
    loop {
        // In TLS 1.3, the rejection of a client certificate arrives only now, after the client has
        // finished its TLS handshake.
        poll_fn(|cx| poll_append(&mut stream, cx, &mut received)).await.map_err(cause)?;
        if let Some(Upgrade { head_bytes, offers }) = parse_response(&received, &key)? {
            return Ok(Socket::new(stream, offers, received.split_off(head_bytes)));
        }
    }
}

/// Neither an [`Endpoint`] nor a [`Bearer`] can contain a line break.
fn request(endpoint: &Endpoint, key: &str, token: Option<&Bearer>) -> String {
    let (host, prefix) = (endpoint.authority(), endpoint.prefix());
    let authorization =
        token.map(|token| format!("authorization: {}\r\n", token.header())).unwrap_or_default();
    format!(
        "GET {prefix}/v1/session HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n{authorization}\r\n"
    )
}

/// Returns `None` while the response's head is incomplete.
fn parse_response(received: &[u8], key: &str) -> Result<Option<Upgrade>, ConnectError> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut response = httparse::Response::new(&mut headers);
    let head_bytes = match response.parse(received).map_err(wrong_protocol)? {
        httparse::Status::Complete(head_bytes) => head_bytes,
        httparse::Status::Partial if received.len() <= HEAD_BYTES_MAX => return Ok(None),
        httparse::Status::Partial => {
            return Err(wrong_protocol(format!("its headers exceed {HEAD_BYTES_MAX} bytes")));
        }
    };
    let status = StatusCode::from_u16(response.code.unwrap_or(0)).map_err(wrong_protocol)?;
    if status != StatusCode::SWITCHING_PROTOCOLS {
        return Err(rejection(status, &received[head_bytes..]));
    }
    let header = |name: &str| {
        let header = response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
        header.map_or(&[][..], |header| header.value)
    };
    let is_valid = header("upgrade").eq_ignore_ascii_case(b"websocket")
        && header("connection").eq_ignore_ascii_case(b"upgrade")
        && header("sec-websocket-accept") == derive_accept_key(key.as_bytes()).as_bytes()
        && header("sec-websocket-protocol").is_empty()
        && header("sec-websocket-extensions").is_empty();
    if !is_valid {
        return Err(wrong_protocol("its upgrade headers do not match the request"));
    }
    let offers = Offers {
        binary: header(api::calls::binary::HEADER) == api::calls::binary::VERSION.as_bytes(),
        is_short: !header(api::wire::SHORT_SESSION_HEADER).is_empty(),
    };
    Ok(Some(Upgrade { head_bytes, offers }))
}

fn rejection(status: StatusCode, body: &[u8]) -> ConnectError {
    let cause = match serde_json::from_slice::<api::wire::ErrorBody>(body) {
        // The request was valid, so something on its way has removed the upgrade.
        Ok(body) if status == StatusCode::BAD_REQUEST => {
            format!("HTTP {status}: {}; a proxy must forward WebSocket upgrades", body.error)
        }
        Ok(body) if status == StatusCode::NOT_FOUND => {
            format!("HTTP {status}: {}; a path in an endpoint needs a proxy that removes it", body.error)
        }
        Ok(body) if body.error.code == api::wire::Code::NoLeader => {
            format!("HTTP {status}: {}{}", body.error, crate::error::NOT_READY)
        }
        Ok(body) => format!("HTTP {status}: {}", body.error),
        Err(_) => format!("HTTP {status} instead of a session: is it a Tenure member's client port?"),
    };
    ConnectError { cause, unauthenticated: status == StatusCode::UNAUTHORIZED }
}

fn wrong_protocol(error: impl std::fmt::Display) -> ConnectError {
    format!("it does not speak WebSocket ({error}): is it a Tenure member's client port?").into()
}
