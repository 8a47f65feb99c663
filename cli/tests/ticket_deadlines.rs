//! A member declines a ticket after its deadline, however often the session was resumed. The
//! client's clock stands still, so that the client never discards a ticket itself.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, ClientConnection, HandshakeKind, RootCertStore, StreamOwned};
use support::{PATIENCE, Server, until, until_within};

/// What expires first.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Limit {
    Lifetime,
    ClientCertificate,
    ClientIntermediate,
    MemberIntermediate,
}

#[derive(Debug)]
struct StoppedClock(UnixTime);

impl TimeProvider for StoppedClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(self.0)
    }
}

fn now() -> u64 {
    UnixTime::now().as_secs()
}

/// Issues a certificate through an intermediate CA. Returns the chain and the key as PEM.
fn issue(member: &Server, leaf_until: u64, intermediate_until: u64) -> (String, String) {
    let params = |name: &str, until| {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(until);
        params
    };
    let read = |name| fs::read_to_string(member.path(name)).unwrap();
    let root_key = KeyPair::from_pem(&read("ca/client.key")).unwrap();
    let root = Issuer::from_ca_cert_pem(&read("ca/client.crt"), root_key).unwrap();
    let (ca_key, key) = (
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
    );
    let mut ca = params("intermediate", intermediate_until);
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let intermediate = ca.signed_by(&ca_key, &root).unwrap();
    let leaf = params("localhost", leaf_until).signed_by(&key, &Issuer::new(ca, ca_key)).unwrap();
    (leaf.pem() + &intermediate.pem(), key.serialize_pem())
}

fn client(member: &Server, (chain, key): (String, String)) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(member.path("ca/client.crt")).unwrap()).unwrap();
    let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).map(Result::unwrap).collect();
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap();
    let mut config = ClientConfig::builder_with_provider(pki::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .unwrap();
    config.time_provider = Arc::new(StoppedClock(UnixTime::now()));
    Arc::new(config)
}

/// Makes a request, and keeps the new ticket. A full handshake may fail on an expired certificate.
fn resumes(client: &Arc<ClientConfig>, member: &Server) -> bool {
    let tls = ClientConnection::new(Arc::clone(client), "localhost".try_into().unwrap()).unwrap();
    let mut stream = StreamOwned::new(tls, TcpStream::connect(("127.0.0.1", member.port())).unwrap());
    stream.sock.set_read_timeout(Some(PATIENCE)).unwrap();
    let _ =
        stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").and_then(|()| stream.read_to_end(&mut Vec::new()));
    stream.conn.handshake_kind().unwrap() == HandshakeKind::Resumed
}

fn assert_resumption_ends_with(limit: Limit) {
    // An overloaded machine may need a longer validity to resume at all.
    for seconds in [5, 15, 45] {
        let lifetime = if limit == Limit::Lifetime { format!("{seconds}s") } else { "1h".to_owned() };
        let member = Server::secured_with(&[("TENURE_TLS_TICKET_LIFETIME", &lifetime)]);
        let (soon, late) = (now() + seconds, now() + 3_600);
        let expiry = |of| if of == limit { soon } else { late };
        let client = client(
            &member,
            issue(&member, expiry(Limit::ClientCertificate), expiry(Limit::ClientIntermediate)),
        );
        let (chain, key) = issue(&member, late, expiry(Limit::MemberIntermediate));
        fs::write(member.path("node/server.crt"), chain).unwrap();
        fs::write(member.path("node/server.key"), key).unwrap();
        member.signal(Signal::SIGHUP);
        member.logged("loaded new certificates", 1);

        assert!(!resumes(&client, &member));
        let verified = now();
        // The renewed ticket would outlive the deadline if its lifetime started again.
        until("the ticket ages", || now() >= verified + 2);
        if resumes(&client, &member) && now() < soon {
            let deadline = if limit == Limit::Lifetime { verified + seconds } else { soon };
            until_within(3 * PATIENCE, "the deadline passes", || now() > deadline);
            return assert!(!resumes(&client, &member));
        }
    }
    panic!("no handshake was resumed");
}

#[test]
fn resumption_does_not_restart_the_lifetime() {
    assert_resumption_ends_with(Limit::Lifetime);
}

#[test]
fn ticket_ends_with_any_certificate_of_either_side() {
    std::thread::scope(|scope| {
        for limit in [Limit::ClientCertificate, Limit::ClientIntermediate, Limit::MemberIntermediate] {
            scope.spawn(move || assert_resumption_ends_with(limit));
        }
    });
}
