//! What each of the server's configurations negotiates, in memory.

use std::sync::Arc;

use member::setup::init::Init;
use pki::provider_with_p384;
use rustls::{ClientConfig, HandshakeKind, NamedGroup, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::tls::self_signed::AnyIssuer;
use crate::tls::{ClientPort, TlsFiles, peer_port, self_signed};

/// The length of an uncompressed public key of P-256.
const P256_KEY_BYTES: usize = 65;

/// Expects the hybrid group without a HelloRetryRequest, and a server's key of P-256.
async fn assert_cheap(client: impl Into<TlsConnector>, server: Arc<ServerConfig>) {
    let (near, far) = tokio::io::duplex(1 << 16);
    let connect = client.into().connect("localhost".try_into().unwrap(), near);
    let (client, server) = tokio::join!(connect, TlsAcceptor::from(server).accept(far));
    let (client, _server) = (client.unwrap(), server.unwrap());
    let tls = client.get_ref().1;
    assert_eq!(tls.negotiated_key_exchange_group().unwrap().name(), NamedGroup::X25519MLKEM768);
    assert_eq!(tls.handshake_kind(), Some(HandshakeKind::Full));
    let (_, cert) = X509Certificate::from_der(&tls.peer_certificates().unwrap()[0]).unwrap();
    assert_eq!(cert.public_key().subject_public_key.data.len(), P256_KEY_BYTES);
}

#[tokio::test]
async fn peers_with_certificate_files_use_the_hybrid_group() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("tenure");
    let init = Init { folder: folder.clone(), hosts: vec!["localhost".parse().unwrap()], listen: None };
    init.cluster("alice", Default::default()).unwrap();
    let files = TlsFiles {
        cert: folder.join("node/peer.crt"),
        key: folder.join("node/peer.key"),
        ca: Some(folder.join("ca/peer.crt")),
        binding_cas: Vec::new(),
    };
    let configs = peer_port(files, None, None).unwrap().get();
    assert_cheap(configs.outbound, configs.inbound).await;
}

#[tokio::test]
async fn self_signed_peers_use_the_hybrid_group() {
    let (configs, _) = self_signed(7, 1).unwrap();
    assert_cheap(configs.outbound, configs.inbound).await;
}

#[tokio::test]
async fn self_signed_client_port_uses_the_hybrid_group() {
    let client = ClientConfig::builder_with_provider(provider_with_p384().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyIssuer))
        .with_no_client_auth();
    assert_cheap(Arc::new(client), ClientPort::self_signed().unwrap().config).await;
}

/// A join uses this connection.
#[tokio::test]
async fn https_request_to_a_member_uses_the_hybrid_group() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap()).parse().unwrap();
    let acceptor = TlsAcceptor::from(ClientPort::self_signed().unwrap().config);
    let accept = async { acceptor.accept(listener.accept().await.unwrap().0).await.unwrap() };
    let (client, server) = tokio::join!(crate::https::Connection::open(url, Arc::new(AnyIssuer)), accept);
    assert!(client.is_ok());
    let tls = server.get_ref().1;
    assert_eq!(tls.negotiated_key_exchange_group().unwrap().name(), NamedGroup::X25519MLKEM768);
    assert_eq!(tls.handshake_kind(), Some(HandshakeKind::Full));
}

#[tokio::test]
async fn juju_agent_uses_the_hybrid_group_with_a_server_that_prefers_p384() {
    let server = ClientPort::self_signed().unwrap().config_with_p384().unwrap();
    assert_cheap(juju::agent::connector(None).unwrap(), Arc::new(server)).await;
}
