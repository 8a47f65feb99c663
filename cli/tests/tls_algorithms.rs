//! The key exchange and the keys of real members. P-384 makes a handshake several times as expensive,
//! so it is used only if the other side has nothing else.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;

use input::pem;
use pki::{provider, provider_with_p384};
use rcgen::{
    CertificateParams, Issuer, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, SignatureAlgorithm,
};
use rustls::NamedGroup::{X25519, X25519MLKEM768, secp256r1, secp384r1};
use rustls::crypto::CryptoProvider;
use rustls::{
    ClientConfig, ClientConnection, HandshakeKind, NamedGroup, RootCertStore, StreamOwned, version,
};
use support::{Cluster, PATIENCE, Server, init};
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

/// A client's groups. It sends a key share for the first.
fn offering(groups: &[NamedGroup]) -> CryptoProvider {
    let all = provider_with_p384().kx_groups;
    let find = |name: &NamedGroup| *all.iter().find(|group| group.name() == *name).unwrap();
    CryptoProvider { kx_groups: groups.iter().map(find).collect(), ..provider() }
}

/// Requests `path` as the operator. Returns the negotiated group, and the kind of the handshake.
fn negotiate(member: &Server, port: u16, path: &str, client: CryptoProvider) -> (NamedGroup, HandshakeKind) {
    let read = |name| fs::read(member.path(name)).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(pem::certificates(&read("ca/client.crt")).unwrap());
    let chain = pem::certificates(&read("operator/admin.crt")).unwrap();
    let config = ClientConfig::builder_with_provider(client.into())
        .with_protocol_versions(&[&version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, pem::private_key(&read("operator/admin.key")).unwrap())
        .unwrap();
    let tls = ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap();
    let tcp = TcpStream::connect(("127.0.0.1", port)).unwrap();
    tcp.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut stream = StreamOwned::new(tls, tcp);
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    assert_eq!(str::from_utf8(&status), Ok("HTTP/1.1 200"), "{path}");
    (stream.conn.negotiated_key_exchange_group().unwrap().name(), stream.conn.handshake_kind().unwrap())
}

fn algorithm_of(key: &Path) -> &'static SignatureAlgorithm {
    KeyPair::from_pem(&fs::read_to_string(key).unwrap()).unwrap().algorithm()
}

/// Checks each key below `folder`, and counts them.
fn count_p256_keys(folder: &Path) -> usize {
    let mut count = 0;
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            count += count_p256_keys(&path);
        } else if path.extension().is_some_and(|end| end == "key") {
            assert_eq!(algorithm_of(&path), &PKCS_ECDSA_P256_SHA256, "{}", path.display());
            count += 1;
        }
    }
    count
}

/// Juju's API is on the client port.
#[test]
fn client_and_etcd_ports_use_p384_only_if_the_client_has_nothing_else() {
    let member = Server::secured_with(&[("TENURE_ETCD_LISTEN", "127.0.0.1:0")]);
    let etcd = member.logged("etcd API on ", 1).rsplit(':').next().unwrap().parse().unwrap();
    for (port, path) in [(member.port(), "/v1/status"), (etcd, "/version")] {
        for (groups, expected) in [
            (&[X25519MLKEM768, X25519, secp384r1][..], (X25519MLKEM768, HandshakeKind::Full)),
            (&[X25519, secp256r1, secp384r1], (X25519, HandshakeKind::Full)),
            (&[secp256r1, secp384r1], (secp256r1, HandshakeKind::Full)),
            (&[secp384r1, X25519, secp256r1], (X25519, HandshakeKind::FullWithHelloRetryRequest)),
            (&[secp384r1], (secp384r1, HandshakeKind::Full)),
        ] {
            assert_eq!(negotiate(&member, port, path, offering(groups)), expected, "{path} {groups:?}");
        }
    }
}

#[test]
fn generated_keys_are_p256() {
    let parent = tempfile::tempdir().unwrap();
    let folder = init(&parent.path().join("tenure"), &[]);
    assert_eq!(count_p256_keys(&folder), 5);
    let bob = init(&parent.path().join("bob"), &["--from", folder.to_str().unwrap(), "--operator", "bob"]);
    assert_eq!(count_p256_keys(&bob), 1);
    drop(Cluster::start(parent.path(), &["--tls"]));
    assert_eq!(count_p256_keys(&parent.path().join("cluster/tls")), 9);
}

/// Replaces the pair `name` by one with the same names and a P-384 key, signed by `ca` or by itself.
fn replace_by_p384(folder: &Path, name: &str, ca: Option<&str>) {
    let file = |name: &str, end: &str| folder.join(format!("{name}.{end}"));
    let read = |name, end| fs::read_to_string(file(name, end)).unwrap();
    let key = KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384).unwrap();
    let params = params_of(&read(name, "crt"), ca.is_none());
    let cert = match ca {
        Some(ca) => {
            let ca_key = KeyPair::from_pem(&read(ca, "key")).unwrap();
            params.signed_by(&key, &Issuer::from_ca_cert_pem(&read(ca, "crt"), ca_key).unwrap())
        }
        None => params.self_signed(&key),
    };
    fs::write(file(name, "crt"), cert.unwrap().pem()).unwrap();
    fs::write(file(name, "key"), key.serialize_pem()).unwrap();
}

/// Parameters with the alternative names of a certificate.
fn params_of(cert: &str, is_ca: bool) -> CertificateParams {
    let der = pem::certificates(cert.as_bytes()).unwrap().remove(0);
    let (_, parsed) = X509Certificate::from_der(&der).unwrap();
    let mut params = CertificateParams::new(["localhost".to_owned(), "127.0.0.1".to_owned()]).unwrap();
    for name in &parsed.subject_alternative_name().unwrap().unwrap().value.general_names {
        if let GeneralName::URI(uri) = name {
            params.subject_alt_names.push(rcgen::SanType::URI((*uri).try_into().unwrap()));
            params.distinguished_name.push(rcgen::DnType::CommonName, *uri);
        }
    }
    if is_ca {
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Constrained(0));
    }
    params
}

#[test]
fn p384_certificates_work_and_their_ca_signs_renewals() {
    let parent = tempfile::tempdir().unwrap();
    let folder = init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]);
    for (name, ca) in [
        ("ca/client", None),
        ("ca/peer", None),
        ("node/server", Some("ca/client")),
        ("node/peer", Some("ca/peer")),
        ("operator/admin", Some("ca/client")),
    ] {
        replace_by_p384(&folder, name, ca);
    }
    let serves = || {
        let member = Server::of(&folder);
        let negotiated = negotiate(&member, member.port(), "/v1/status", provider_with_p384());
        assert_eq!(negotiated, (X25519MLKEM768, HandshakeKind::Full));
        support::done(&mut member.operator(&["list"]));
    };
    serves();
    let flags = ["--node", "1", "--renew", "--from", folder.to_str().unwrap()];
    let renewed = init(&parent.path().join("renewed"), &flags);
    for name in ["node/server.crt", "node/server.key", "node/peer.crt", "node/peer.key"] {
        fs::copy(renewed.join(name), folder.join(name)).unwrap();
    }
    assert_eq!(count_p256_keys(&folder.join("node")), 2);
    assert_eq!(algorithm_of(&folder.join("ca/client.key")), &PKCS_ECDSA_P384_SHA384);
    serves();
}
