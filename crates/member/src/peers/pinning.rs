//! Certificate pinning between the servers of the PostgreSQL store.
//!
//! Each server makes a certificate at startup, and publishes its hash in the table `servers`. A peer
//! is accepted only if that table has the hash of its certificate under its id. The right to write
//! the table is therefore the only credential that a server needs.

use std::io;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use auth::tls::{Fingerprint, PeerConfigs};
use replica::postgres::{Database, Registration};
use rustls::pki_types::CertificateDer;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use super::PeerIdentity;

/// The least time between two reads of the table, so that unknown callers cannot load the database.
const READ_PAUSE: Duration = Duration::from_millis(50);

/// This server's certificate, and the hashes of the other servers' certificates.
pub struct Pinning {
    configs: PeerConfigs,
    database: Arc<dyn Database>,
    /// The rows of the last successful read of the table.
    servers: RwLock<Vec<Registration>>,
    /// When the last read began. Locked during a read, which only unknown peers wait for.
    read_at: Mutex<Option<Instant>>,
}

impl Pinning {
    pub(crate) fn new(configs: PeerConfigs, database: Arc<dyn Database>) -> Pinning {
        Pinning { configs, database, servers: RwLock::default(), read_at: Mutex::new(None) }
    }

    /// The TLS configurations. They accept any certificate, so [`Pinning::check`] must follow.
    pub(super) fn configs(&self) -> PeerConfigs {
        self.configs.clone()
    }

    /// Checks that `peer` has registered the first certificate of `chain`.
    ///
    /// # Errors
    /// It has not, or the table cannot be read.
    pub(super) async fn check(&self, peer: PeerIdentity, chain: &[CertificateDer<'_>]) -> io::Result<()> {
        let unknown = || {
            io::Error::other(format!(
                "the certificate of {peer} is not in the table `servers`: give all servers the same \
                 store.url, and check peer.advertise"
            ))
        };
        let fingerprint = Fingerprint::of(chain.first().ok_or_else(unknown)?);
        if !self.knows(peer.member, fingerprint) {
            self.refresh().await?;
        }
        if self.knows(peer.member, fingerprint) { Ok(()) } else { Err(unknown()) }
    }

    async fn refresh(&self) -> io::Result<()> {
        let arrived = Instant::now();
        let mut read_at = self.read_at.lock().await;
        if let Some(at) = *read_at {
            // A server registers before it connects, so one read serves all callers that waited for it.
            if at > arrived {
                return Ok(());
            }
            sleep_until(at + READ_PAUSE).await;
        }
        *read_at = Some(Instant::now());
        let rows = self.database.servers().await.map_err(|error| {
            io::Error::other(format!("its certificate cannot be looked up in the database: {error}"))
        })?;
        *self.servers.write().unwrap_or_else(PoisonError::into_inner) = rows;
        Ok(())
    }

    fn knows(&self, id: u64, Fingerprint(hash): Fingerprint) -> bool {
        let rows = self.servers.read().unwrap_or_else(PoisonError::into_inner);
        let mut servers = rows.iter().map(|row| &row.server);
        servers.any(|server| server.id == id && server.certificate.as_deref() == Some(&hash[..]))
    }
}

#[cfg(test)]
mod slow {
    use auth::tls::self_signed;
    use database::Postgres;
    use loadtest::postgres::temporary;
    use replica::postgres::Server;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::peers::Security;

    /// The member that the caller identifies, and the one that the listener identifies.
    async fn handshake(caller: &Security, listener: &Security) -> [Option<u64>; 2] {
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let outbound = TcpStream::connect(port.local_addr().unwrap()).await.unwrap();
        let (inbound, _) = port.accept().await.unwrap();
        let (outbound, inbound) = tokio::join!(caller.outbound(outbound), listener.inbound(inbound));
        [outbound, inbound].map(|secured| Some(secured.ok()?.1.identity?.member))
    }

    #[tokio::test]
    async fn only_a_registered_certificate_is_accepted() {
        if support::skip_without("initdb") {
            return;
        }
        let postgres = temporary::Server::start().unwrap();
        let database: Arc<dyn Database> =
            Arc::new(Postgres::open(&postgres.url().parse().unwrap(), Some(7)).await.unwrap());
        let server = |id| {
            let (configs, Fingerprint(hash)) = self_signed(7, id).unwrap();
            let row = Server { id, certificate: Some(hash.to_vec()), ..Server::default() };
            (Security::Pinned(Arc::new(Pinning::new(configs, Arc::clone(&database)))), row)
        };
        let ((first, first_row), (second, second_row)) = (server(1), server(2));
        database.register(first_row).await.unwrap();
        assert_eq!(handshake(&second, &first).await, [Some(1), None]);
        database.register(second_row).await.unwrap();
        assert_eq!(handshake(&second, &first).await, [Some(1), Some(2)]);

        let (same_id, _) = server(2);
        assert_eq!(handshake(&same_id, &first).await, [Some(1), None]);
        assert_eq!(handshake(&first, &same_id).await[0], None);
    }
}
