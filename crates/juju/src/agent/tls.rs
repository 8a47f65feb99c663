//! The agent's transport: plain TCP or TLS 1.3.
//!
//! If a CA is given, the server's certificate must come from that CA and match the host. Otherwise
//! any certificate is accepted, as in Juju's load tool. That can expose the password, so the
//! command line then sends none to another machine.

use std::path::Path;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, RootCertStore, version};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// A stream with or without TLS.
pub(crate) trait Transport: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Transport for T {}

/// Creates a TLS connector that trusts the CA in this file. Without a file, it trusts **any**
/// server.
///
/// # Errors
/// The file is unreadable or invalid.
pub fn connector(ca: Option<&Path>) -> Result<TlsConnector, String> {
    let provider = Arc::new(pki::provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&version::TLS13])
        .map_err(|error| error.to_string())?;
    let mut config = match ca {
        Some(ca) => builder.with_root_certificates(roots(ca)?).with_no_client_auth(),
        None => builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AcceptAnyCertificate))
            .with_no_client_auth(),
    };
    // The agents of a load test share this connector, but real agents cannot share tickets.
    config.resumption = Resumption::disabled();
    Ok(TlsConnector::from(Arc::new(config)))
}

fn roots(ca: &Path) -> Result<RootCertStore, String> {
    let wrong = |why: String| format!("the CA is unusable: {why}");
    let mut roots = RootCertStore::empty();
    let text = input::file::read_credential(ca).map_err(wrong)?;
    for certificate in input::pem::certificates(&text).map_err(|fault| wrong(fault.to_string()))? {
        roots.add(certificate).map_err(|error| wrong(format!("invalid CA certificate: {error}")))?;
    }
    Ok(roots)
}

/// Performs the TLS handshake, if there is a connector.
pub(crate) async fn secure(
    tcp: TcpStream,
    host: &str,
    tls: Option<&TlsConnector>,
) -> Result<Box<dyn Transport>, String> {
    let Some(connector) = tls else { return Ok(Box::new(tcp)) };
    let name = ServerName::try_from(host.to_owned())
        .map_err(|_| format!("{host} is not a valid TLS server name"))?;
    let secured = connector.connect(name, tcp).await;
    Ok(Box::new(secured.map_err(|error| format!("TLS: {error}"))?))
}

/// Accepts any certificate. The server must still prove that it has the matching key.
#[derive(Debug)]
struct AcceptAnyCertificate;

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    pki::verify_signatures!();
}
