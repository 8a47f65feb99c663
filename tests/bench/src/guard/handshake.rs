//! A full TLS handshake, as the clients in other languages make it.
//!
//! They offer Tenure's groups and P-384, and send a key share for the first. Tenure's own client has
//! no P-384, so it cannot show that a server prefers this expensive group.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use input::{file, pem};
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore, version};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// A client with the operator's certificate, which resumes no session.
pub(super) struct TlsClient {
    address: String,
    connector: TlsConnector,
}

impl TlsClient {
    /// `folder` is a member's folder from `tenure init`.
    pub(super) fn new(address: String, folder: &Path) -> Result<TlsClient, Box<dyn Error>> {
        let read = |name| file::read(&folder.join(name));
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(pem::certificates(&read("ca/client.crt")?)?);
        let chain = pem::certificates(&read("operator/admin.crt")?)?;
        let key = pem::private_key(&read("operator/admin.key")?)?;
        let mut config = ClientConfig::builder_with_provider(Arc::new(pki::provider_with_p384()))
            .with_protocol_versions(&[&version::TLS13])?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)?;
        config.resumption = Resumption::disabled();
        Ok(TlsClient { address, connector: Arc::new(config).into() })
    }

    /// Makes a handshake, and waits until the member has closed the connection. By then, it has
    /// verified the client's certificate.
    pub(super) async fn handshake(&self) -> std::io::Result<()> {
        let tcp = TcpStream::connect(&self.address).await?;
        tcp.set_nodelay(true)?;
        let name = ServerName::from(tcp.peer_addr()?.ip());
        let mut stream = self.connector.connect(name, tcp).await?;
        stream.shutdown().await?;
        match tokio::io::copy(&mut stream, &mut tokio::io::sink()).await {
            // The member may close without `close_notify`. A rejection is another error.
            Err(error) if error.kind() != std::io::ErrorKind::UnexpectedEof => Err(error),
            _ => Ok(()),
        }
    }
}
