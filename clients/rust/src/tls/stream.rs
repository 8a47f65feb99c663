//! A TCP stream with or without TLS.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::tickets::ConnectionTickets;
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
    let tickets = Arc::new(ConnectionTickets::new(Arc::clone(&tls.tickets)));
    let mut config = tls.prompt_config().await;
    // This copies the shared configuration.
    Arc::make_mut(&mut config).resumption = Resumption::store(tickets.clone());
    let connected = TlsConnector::from(config).connect(name, tcp).await;
    let stream = connected.map_err(|error| errors::cause(&error, Some(tls)))?;
    tickets.record(stream.get_ref().1);
    Ok(Either::Right(Box::new(stream)))
}
