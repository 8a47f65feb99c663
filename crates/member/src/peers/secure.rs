//! Mutual TLS between members. A peer is identified by its certificate before any of its data is
//! read.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use auth::tls::{Issuer, PEER_CA, PeerConfigs, ReloadingCert, member_of};
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::PeerIdentity;
use super::pinning::Pinning;
use super::stream::{LenientEof, Stream};

/// How long a rejected caller has to read the TLS alert.
const LINGER: Duration = Duration::from_millis(500);

/// How connections between members are secured.
#[derive(Clone)]
pub enum Security {
    /// No TLS: the peer's hello is trusted.
    Plain,
    /// Mutual TLS.
    Mutual(Arc<ReloadingCert<PeerConfigs>>),
    /// Mutual TLS with self-signed certificates, which the database lists.
    Pinned(Arc<Pinning>),
}

/// What a handshake has proven about the peer.
#[derive(Default)]
pub(super) struct Proof {
    /// The identity in its certificate; `None` without TLS.
    pub(super) identity: Option<PeerIdentity>,
    /// The CA of its certificate; `None` without TLS, or if the certificate is pinned.
    issuer: Option<Issuer>,
}

impl Proof {
    /// Completes with a reason once the proof no longer holds, and the connection must end.
    pub(super) async fn void(self) -> String {
        match self.issuer {
            Some(issuer) => issuer.retired().await,
            None => std::future::pending().await,
        }
        format!("the CA of its certificate is no longer in {PEER_CA}")
    }
}

impl Security {
    /// Secures a connection that we opened.
    pub(super) async fn outbound(&self, tcp: TcpStream) -> io::Result<(Stream, Proof)> {
        let Some(configs) = self.configs() else { return Ok((Box::new(tcp), Proof::default())) };
        let stream = TlsConnector::from(Arc::clone(&configs.outbound)).connect(no_host(), tcp).await;
        let stream = if matches!(self, Security::Mutual(_)) { stream.map_err(cut_short)? } else { stream? };
        let who = self.identify(stream.get_ref().1.peer_certificates(), &configs).await?;
        Ok((Box::new(LenientEof(stream)), who))
    }

    /// Secures a connection that we accepted.
    pub(super) async fn inbound(&self, tcp: TcpStream) -> io::Result<(Stream, Proof)> {
        let Some(configs) = self.configs() else { return Ok((Box::new(tcp), Proof::default())) };
        match TlsAcceptor::from(Arc::clone(&configs.inbound)).accept(tcp).into_fallible().await {
            Ok(stream) => {
                let who = self.identify(stream.get_ref().1.peer_certificates(), &configs).await?;
                Ok((Box::new(LenientEof(stream)), who))
            }
            Err((error, mut tcp)) => {
                // Drain the input. Closing with unread data would reset the connection before the
                // caller reads the alert.
                let goodbye = async {
                    tcp.shutdown().await?;
                    tokio::io::copy(&mut tcp.take(64 * 1024), &mut tokio::io::sink()).await
                };
                // The connection is closed in any case.
                let _ = timeout(LINGER, goodbye).await;
                Err(error)
            }
        }
    }

    fn configs(&self) -> Option<PeerConfigs> {
        match self {
            Security::Plain => None,
            Security::Mutual(cert) => Some(cert.get()),
            Security::Pinned(pinning) => Some(pinning.configs()),
        }
    }

    /// Checks the certificate that the peer presented in a completed handshake with `configs`.
    async fn identify(
        &self,
        presented: Option<&[CertificateDer<'_>]>,
        configs: &PeerConfigs,
    ) -> io::Result<Proof> {
        let (cluster, member) = member_of(presented).map_err(io::Error::other)?;
        let identity = PeerIdentity { cluster, member };
        let chain = presented.unwrap_or_default();
        let issuer = if let Security::Pinned(pinning) = self {
            pinning.check(identity, chain).await?;
            None
        } else {
            Some(configs.issuers.issuer_of(chain))
        };
        Ok(Proof { identity: Some(identity), issuer })
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Security::Plain => "Plain",
            Security::Mutual(_) => "Mutual",
            Security::Pinned(_) => "Pinned",
        })
    }
}

/// Adds a hint to the error that results from connecting to a listener without TLS.
fn cut_short(error: io::Error) -> io::Error {
    match error.kind() {
        kind @ (io::ErrorKind::ConnectionReset | io::ErrorKind::UnexpectedEof) => {
            let why = "it closed the connection during the TLS handshake: if it does not speak TLS, set \
                 peer.tls.* on both members or on neither";
            io::Error::new(kind, why)
        }
        _ => error,
    }
}

/// A placeholder server name, neither sent nor verified. Members are identified by their URI name.
fn no_host() -> ServerName<'static> {
    IpAddr::V4(Ipv4Addr::UNSPECIFIED).into()
}
