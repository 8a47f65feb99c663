//! Downloads over HTTP, for responses that are too large for a session frame, such as backups.
//!
//! The caller receives a stream of bytes and must validate it.

use std::error::Error as _;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::time::{Duration, Instant};

use api::wire::{ErrorBody, Kind};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::dial::dial;
use crate::error::{EndpointError, Error, Unavailable, connect_error};
use crate::resolver::Resolver;
use crate::tls::{self, Tls};
use crate::token::require_private;
use crate::{Bearer, Endpoint, backoff, endpoint_file, isolation};

/// The delay between two rounds through the endpoints.
const PAUSE: Duration = Duration::from_millis(300);
/// After at most this long without a response, the next endpoint is asked as well. The first request
/// stays open, because its member may only be slow.
const HEDGE_AFTER: Duration = Duration::from_secs(2);
/// The size limit for the body of an error response.
const PROBLEM_BYTES_MAX: usize = 64 * 1024;

/// A response body that is being downloaded.
#[derive(Debug)]
pub struct Download {
    body: Incoming,
    endpoint: Endpoint,
}

/// A download was interrupted, so the received data is incomplete.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the download from {endpoint} was interrupted ({cause}); try again")]
pub struct DownloadError {
    /// The member's endpoint.
    pub endpoint: String,
    /// A human-readable reason.
    pub cause: String,
}

/// Sends a GET request for `path` to each endpoint in turn, until one succeeds or `timeout` has
/// passed. Requires a tokio runtime. Like a session, it sends a token to another machine only over
/// TLS.
///
/// # Errors
/// A member's last error response, or else the failures of the last round through the endpoints.
pub async fn fetch(
    endpoints: &[Endpoint],
    (tls, token): (Option<&Tls>, Option<&Bearer>),
    path: &str,
    timeout: Duration,
) -> Result<Download, Error> {
    download(endpoints, (tls, token), path, None, timeout).await
}

/// Like [`fetch`], for a POST request that is safe to repeat. Only for the `tenure` command.
#[doc(hidden)]
pub async fn post(
    endpoints: &[Endpoint],
    credentials: (Option<&Tls>, Option<&Bearer>),
    path: &str,
    json: &str,
    timeout: Duration,
) -> Result<Download, Error> {
    download(endpoints, credentials, path, Some(json), timeout).await
}

async fn download(
    endpoints: &[Endpoint],
    (tls, token): (Option<&Tls>, Option<&Bearer>),
    path: &str,
    json: Option<&str>,
    timeout: Duration,
) -> Result<Download, Error> {
    isolation::check(endpoints)?;
    let until = Instant::now() + timeout;
    // The timeout may cut the last round short. A member that answered before is not unreachable.
    let mut answered = None;
    loop {
        let endpoints = endpoint_file::reload(endpoints).await;
        // The last endpoint keeps most of the time, because its member may wait for the silent ones.
        let hedge_after = HEDGE_AFTER.min(backoff::head_start(timeout / 5 * 2, endpoints.len()));
        let (mut tries, mut rejected) = (Vec::new(), Vec::new());
        let (mut untried, mut requests) = (endpoints.iter(), FuturesUnordered::new());
        loop {
            if let Some(endpoint) = untried.next() {
                requests.push(async move {
                    let (within, mut rejected) =
                        (until.saturating_duration_since(Instant::now()), Vec::new());
                    (ask(endpoint, (tls, token), path, json, within, &mut rejected).await, rejected)
                });
            }
            let Ok(finished) = tokio::time::timeout(hedge_after, requests.next()).await else { continue };
            let Some((result, rejection)) = finished else { break };
            rejected.extend(rejection);
            match result {
                Ok(download) => return Ok(download),
                Err(Error::Unavailable(Unavailable::Answered(problem))) => answered = Some(problem),
                Err(Error::Unavailable(Unavailable::Unreachable(failed))) => tries.extend(failed),
                Err(failure) => return Err(failure),
            }
        }
        if until.saturating_duration_since(Instant::now()) <= PAUSE {
            return Err(match answered {
                Some(problem) => Error::Unavailable(Unavailable::Answered(problem)),
                None => connect_error(tries, &rejected),
            });
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Why one address of an endpoint did not serve a request.
enum AddressError {
    Unreachable(String),
    /// A server error. The member may be busy with the same request from another of its addresses.
    Response(hyper::Response<Incoming>),
}

impl From<String> for AddressError {
    fn from(cause: String) -> AddressError {
        AddressError::Unreachable(cause)
    }
}

/// Tries one endpoint, and adds it to `rejected` if it responds with HTTP 401.
async fn ask(
    endpoint: &Endpoint,
    (tls, token): (Option<&Tls>, Option<&Bearer>),
    path: &str,
    json: Option<&str>,
    within: Duration,
    rejected: &mut Vec<String>,
) -> Result<Download, Error> {
    let unreachable = |cause: String| {
        Error::Unavailable(Unavailable::Unreachable(vec![EndpointError {
            endpoint: endpoint.to_string(),
            cause,
        }]))
    };
    // Without TLS, only a response shows that an address is not silent.
    let request = move |tcp: TcpStream| async move {
        if token.is_some() {
            require_private(endpoint.is_tls(), tcp.peer_addr().ok())?;
        }
        let stream = tls::secure(tcp, endpoint, tls).await?;
        let shaken = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = shaken.map_err(|error| cause(&error, tls))?;
        // The task ends when the body has been read or dropped.
        tokio::spawn(connection);
        let mut request =
            Request::get(format!("{}{path}", endpoint.prefix())).header("host", endpoint.authority());
        if let Some(token) = token {
            request = request.header("authorization", token.current().await.header());
        }
        if json.is_some() {
            request = request.method("POST").header("content-type", "application/json");
        }
        let request = request.body(json.unwrap_or_default().to_owned()).map_err(|error| error.to_string())?;
        let response = sender.send_request(request).await.map_err(|error| cause(&error, tls))?;
        if response.status().is_server_error() { Err(AddressError::Response(response)) } else { Ok(response) }
    };
    let response = match dial(endpoint, &Resolver::default(), within, request).await {
        Ok(response) | Err(AddressError::Response(response)) => response,
        Err(AddressError::Unreachable(cause)) => return Err(unreachable(cause)),
    };
    let (parts, body) = response.into_parts();
    if parts.status == StatusCode::UNAUTHORIZED {
        rejected.push(endpoint.to_string());
    }
    let download = Download { body, endpoint: endpoint.clone() };
    if parts.status.is_success() {
        Ok(download)
    } else {
        Err(download.refusal(within).await.unwrap_or_else(|| {
            unreachable(format!(
                "HTTP {} without a Tenure error body: is it a Tenure member's client port?",
                parts.status
            ))
        }))
    }
}

/// Describes an HTTP error, which may wrap a TLS error. In TLS 1.3, the rejection of a client
/// certificate arrives only after the client has finished its handshake.
fn cause(error: &hyper::Error, tls: Option<&Tls>) -> String {
    match error.source().and_then(|source| source.downcast_ref::<io::Error>()) {
        Some(error) => tls::cause(error, tls),
        None => error.to_string(),
    }
}

impl Download {
    /// The endpoint that serves the download.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The next chunk, or `None` at the end.
    ///
    /// # Errors
    /// The connection failed, or no data arrived within `timeout`. The download is incomplete.
    pub async fn piece(&mut self, timeout: Duration) -> Result<Option<Bytes>, DownloadError> {
        loop {
            let mut body = Pin::new(&mut self.body);
            let frame = poll_fn(|cx| body.as_mut().poll_frame(cx));
            let next = tokio::time::timeout(timeout, frame).await;
            let silent = api::wire::Span(timeout.as_millis() as u64);
            let next = next.map_err(|_| self.broken(format!("no data for {silent}")))?;
            let Some(frame) = next else { return Ok(None) };
            let frame = frame.map_err(|error| self.broken(cause(&error, None)))?;
            if let Ok(bytes) = frame.into_data() {
                return Ok(Some(bytes));
            }
        }
    }

    fn broken(&self, cause: String) -> DownloadError {
        DownloadError { endpoint: self.endpoint.to_string(), cause }
    }

    /// Parses the body of an error response. `None` if it is not a Tenure error.
    async fn refusal(mut self, within: Duration) -> Option<Error> {
        let mut body = Vec::new();
        while let Some(piece) = self.piece(within).await.ok()? {
            body.extend_from_slice(&piece);
            if body.len() > PROBLEM_BYTES_MAX {
                return None;
            }
        }
        let ErrorBody { error } = serde_json::from_slice(&body).ok()?;
        Some(match error.code.kind() {
            Kind::Unavailable => Error::Unavailable(Unavailable::Answered(error)),
            _ => Error::Refused(error),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn frozen_member_does_not_use_up_the_timeout() {
        let [frozen, live] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let endpoints: [Endpoint; 2] =
            [&frozen, &live].map(|listener| listener.local_addr().unwrap().to_string().parse().unwrap());
        std::thread::spawn(move || {
            let (mut stream, _) = live.accept().unwrap();
            BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").unwrap();
        });
        let download = fetch(&endpoints, (None, None), "/v1/backup", Duration::from_secs(600));
        let download = tokio::time::timeout(Duration::from_secs(30), download).await.unwrap().unwrap();
        assert_eq!(download.endpoint(), &endpoints[1]);
    }
}
