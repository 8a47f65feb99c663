//! One HTTP request on a connection of its own. It follows no redirect, and uses no proxy.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::request::Builder;
use axum::http::{StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use pki::provider_with_p384;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The timeout for connecting, and again for the response.
const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;

/// An error that is only shown.
pub type AnyError = Box<dyn Error + Send + Sync>;

/// A connection whose server has been verified.
pub struct Connection {
    stream: tokio_rustls::client::TlsStream<TcpStream>,
    url: Uri,
}

/// Parses an `https://` URL without a user name.
pub fn url(text: &str) -> Option<Uri> {
    let url: Uri = text.parse().ok()?;
    (url.scheme_str() == Some("https") && !url.authority()?.as_str().contains('@')).then_some(url)
}

impl Connection {
    /// Connects to the URL's host, and completes the handshake. No request is sent yet.
    pub async fn open(url: Uri, verifier: Arc<dyn ServerCertVerifier>) -> Result<Connection, AnyError> {
        let config = ClientConfig::builder_with_provider(Arc::new(provider_with_p384()))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_no_client_auth();
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned())?;
        let connect = async {
            let tcp = TcpStream::connect((host, url.port_u16().unwrap_or(443))).await?;
            Ok(TlsConnector::from(Arc::new(config)).connect(name, tcp).await?)
        };
        Ok(Connection { stream: in_time(connect).await?, url })
    }

    /// The server's own certificate.
    pub fn certificate(&self) -> Option<&CertificateDer<'static>> {
        self.stream.get_ref().1.peer_certificates()?.first()
    }

    /// Sends a request to the connection's URL.
    pub async fn send(self, head: Builder, body: String) -> Result<(StatusCode, Bytes), AnyError> {
        exchange(self.stream, &self.url, head, body).await
    }
}

/// Sends a request to an `http://` URL, or to an `https://` URL that the system's CAs vouch for.
pub async fn send(url: Uri, head: Builder, body: String) -> Result<StatusCode, AnyError> {
    let (status, _) = if url.scheme_str() == Some("https") {
        let verifier = tokio::task::spawn_blocking(|| verifier(None)).await??;
        Connection::open(url, verifier).await?.send(head, body).await?
    } else {
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        let connect = async { Ok(TcpStream::connect((host, url.port_u16().unwrap_or(80))).await?) };
        exchange(in_time(connect).await?, &url, head, body).await?
    };
    Ok(status)
}

/// Trusts the CAs in a file, or else those of the system. This blocks.
pub(crate) fn verifier(ca: Option<PathBuf>) -> Result<Arc<WebPkiServerVerifier>, AnyError> {
    let system = || std::env::var_os("SSL_CERT_FILE").map(PathBuf::from).or_else(pki::system_bundle);
    let ca = ca.or_else(system).ok_or("this machine has no CA bundle: install one, or set SSL_CERT_FILE")?;
    let in_file = |fault: String| format!("{}: {fault}", ca.display());
    let bytes = input::file::read(&ca).map_err(|error| in_file(error.to_string()))?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(
        input::pem::certificates(&bytes).map_err(|fault| in_file(fault.to_string()))?,
    );
    Ok(WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(provider_with_p384()))
        .build()?)
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    url: &Uri,
    head: Builder,
    body: String,
) -> Result<(StatusCode, Bytes), AnyError> {
    let head = head.uri(url.path_and_query().map_or("/", |path| path.as_str()));
    let head = head.header(header::HOST, url.authority().map_or("", |host| host.as_str()));
    let request = head.header(header::USER_AGENT, "tenure").body(body)?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // The task ends when the response has been read or dropped.
    tokio::spawn(connection);
    in_time(async {
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = to_bytes(Body::new(body), RESPONSE_BYTES_MAX).await.map_err(|error| {
            format!("the response broke off, or exceeds {RESPONSE_BYTES_MAX} bytes ({error})")
        })?;
        Ok((head.status, body))
    })
    .await
}

async fn in_time<T>(step: impl Future<Output = Result<T, AnyError>>) -> Result<T, AnyError> {
    tokio::time::timeout(TIMEOUT, step).await.map_err(|_| format!("no response within {TIMEOUT:?}"))?
}
