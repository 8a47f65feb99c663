//! A TCP stream with or without TLS.

use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::{Tls, errors};
use crate::Endpoint;

/// A connection to a member. The TLS stream is boxed, because each future that carries it would
/// otherwise contain a large copy.
pub(crate) type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// Performs the TLS handshake if the endpoint uses TLS.
///
/// # Errors
/// A description of the failure.
pub(crate) async fn secure(tcp: TcpStream, endpoint: &Endpoint, tls: Option<&Tls>) -> Result<Stream, String> {
    if !endpoint.is_tls() {
        return Ok(Either::Left(tcp));
    }
    let tls = tls.ok_or(
        "the endpoint uses TLS, but no CA is configured: give the cluster's CA with --ca or TENURE_CA",
    )?;
    let name = ServerName::try_from(endpoint.host().to_owned()).map_err(|_| {
        format!("the host {} is not a valid TLS server name: use another of its names", endpoint.host())
    })?;
    match TlsConnector::from(tls.config().await).connect(name, tcp).await {
        Ok(stream) => Ok(Either::Right(Box::new(stream))),
        Err(error) => Err(errors::cause(&error, Some(tls))),
    }
}
