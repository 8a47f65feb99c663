//! The client's own limits on resumption. The server here is plain rustls, which accepts every
//! ticket; a real member would hide a missing check by declining the ticket itself.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::tls::{ClientCertFiles, Tls, TlsFiles, secure};

/// The hosts in the server's certificate. They are addresses, so no server name is sent.
const HOSTS: [&str; 2] = ["127.0.0.1", "127.0.0.2"];

struct Sides {
    server: TlsAcceptor,
    client: Tls,
    folder: TempDir,
}

impl Sides {
    /// The server's certificate expires at `until`, in Unix seconds.
    fn new(until: u64) -> Sides {
        let mut params = CertificateParams::new(HOSTS.map(String::from)).unwrap();
        params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(until);
        let (pair, folder) =
            (KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), TempDir::new().unwrap());
        let certificate = params.self_signed(&pair).unwrap();
        let [ca, cert, key] = ["ca", "cert", "key"].map(|name| folder.path().join(name));
        for path in [&ca, &cert, &key] {
            fs::write(path, if *path == key { pair.serialize_pem() } else { certificate.pem() }).unwrap();
            fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
        }
        let mut config = ServerConfig::builder_with_provider(pki::provider_with_p384().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivateKeyDer::Pkcs8(pair.serialize_der().into()),
            )
            .unwrap();
        config.send_tls13_tickets = 1;
        let client = Tls::load(TlsFiles { ca, own: Some(ClientCertFiles { cert, key }) }).unwrap();
        Sides { server: Arc::new(config).into(), client, folder }
    }

    fn long_lived() -> Sides {
        Sides::new(now() + 10 * VERIFICATION_SECONDS)
    }

    /// Connects as if to `host`. Returns `None` if the handshake fails.
    async fn handshake(&self, host: &str) -> Option<HandshakeKind> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let tcp = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let client = async {
            let endpoint = format!("https://{host}:1").parse().unwrap();
            secure(tcp, &endpoint, Some(&self.client)).await.ok()?.read_to_end(&mut Vec::new()).await.ok()
        };
        let server = async {
            let mut stream = self.server.accept(listener.accept().await.unwrap().0).await.ok()?;
            stream.shutdown().await.unwrap();
            // This server would prefer P-384, if the client offered it.
            let group = stream.get_ref().1.negotiated_key_exchange_group().unwrap();
            assert_eq!(group.name(), NamedGroup::X25519MLKEM768);
            stream.get_ref().1.handshake_kind()
        };
        tokio::join!(client, server).1
    }
}

fn now() -> u64 {
    UnixTime::now().as_secs()
}

#[tokio::test]
async fn ticket_is_offered_only_to_hosts_in_the_certificate() {
    let sides = Sides::long_lived();
    assert_eq!(sides.handshake(HOSTS[0]).await, Some(HandshakeKind::Full));
    assert_eq!(sides.handshake("127.0.0.3").await, None);
    assert_eq!(sides.handshake(HOSTS[1]).await, Some(HandshakeKind::Resumed));
}

#[tokio::test]
async fn changed_file_discards_the_tickets() {
    let sides = Sides::long_lived();
    sides.handshake(HOSTS[0]).await;
    for name in ["ca", "cert", "key"] {
        assert_eq!(sides.handshake(HOSTS[0]).await, Some(HandshakeKind::Resumed));
        writeln!(fs::File::options().append(true).open(sides.folder.path().join(name)).unwrap()).unwrap();
        assert_eq!(sides.handshake(HOSTS[0]).await, Some(HandshakeKind::Full), "{name}");
    }
}

#[tokio::test]
async fn renewed_ticket_keeps_the_first_verification() {
    let sides = Sides::long_lived();
    let verification = || Arc::clone(&lock(&sides.client.tickets.0).back().unwrap().1);
    sides.handshake(HOSTS[0]).await;
    let first = verification();
    assert!(first.until <= now() + VERIFICATION_SECONDS);
    assert_eq!(sides.handshake(HOSTS[0]).await, Some(HandshakeKind::Resumed));
    assert!(Arc::ptr_eq(&first, &verification()));
}

#[tokio::test]
async fn ticket_ends_with_the_servers_certificate() {
    // An overloaded machine may need a longer validity to resume at all.
    for seconds in [2, 8, 32] {
        let until = now() + seconds;
        let sides = Sides::new(until);
        sides.handshake(HOSTS[0]).await;
        if sides.handshake(HOSTS[0]).await == Some(HandshakeKind::Resumed) {
            while now() <= until {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            return assert_eq!(sides.handshake(HOSTS[0]).await, None);
        }
    }
    panic!("no handshake was resumed");
}
