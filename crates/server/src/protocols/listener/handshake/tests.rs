//! Handshakes that compete for a single slot.

use std::net::Ipv4Addr;
use std::path::Path;

use auth::tls::{TlsFiles, client_port, provider};
use member::setup::init::Init;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, version};
use tokio::net::TcpListener;
use tokio_rustls::TlsConnector;

use super::*;

/// A server with one slot and `of_source` permits per source, and a client that trusts it.
fn sides(folder: &Path, of_source: usize) -> (Handshakes, Arc<ClientConfig>) {
    let init = Init { folder: folder.to_owned(), hosts: vec!["localhost".parse().unwrap()], listen: None };
    init.cluster("alice", Default::default()).unwrap();
    let files = TlsFiles {
        binding_cas: Vec::new(),
        cert: folder.join("node/server.crt"),
        key: folder.join("node/server.key"),
        ca: None,
    };
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(folder.join("ca/client.crt")).unwrap()).unwrap();
    let client = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let defaults = Handshakes::new(Arc::new(client_port(files).unwrap()), None, Arc::default());
    let (sources, slots) = (Sources::new(of_source), Slots::new(1));
    let (within, slot_for) = (Duration::from_secs(60), Duration::from_millis(50));
    (Handshakes { sources, slots, within, slot_for, ..defaults }, Arc::new(client))
}

/// Connects a client that sends its hello and then stalls.
async fn mute(listener: &TcpListener, client: &Arc<ClientConfig>) -> (TcpStream, TcpStream, SocketAddr) {
    let mut hello = Vec::new();
    let mut silent = ClientConnection::new(Arc::clone(client), localhost()).unwrap();
    silent.write_tls(&mut hello).unwrap();
    let mut mute = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    mute.write_all(&hello).await.unwrap();
    let (stream, peer) = listener.accept().await.unwrap();
    (mute, stream, peer)
}

/// Waits until this many handshakes run or wait.
async fn await_handshakes(handshakes: &Handshakes, count: usize) {
    while handshakes.sources.count() < count {
        tokio::task::yield_now().await;
    }
}

fn localhost() -> ServerName<'static> {
    ServerName::try_from("localhost").unwrap()
}

/// Whether a well-behaved client from address `from` completes its handshake.
async fn is_served(
    handshakes: &Handshakes,
    listener: &TcpListener,
    client: &Arc<ClientConfig>,
    from: Option<SocketAddr>,
) -> bool {
    let other = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, peer) = listener.accept().await.unwrap();
    let shaken = handshakes.shake(stream, from.unwrap_or(peer));
    let connector = TlsConnector::from(Arc::clone(client));
    let (served, connected) = tokio::join!(shaken, connector.connect(localhost(), other));
    served.is_some() && connected.is_ok()
}

#[tokio::test]
async fn stalled_handshake_releases_its_slot() {
    let parent = tempfile::tempdir().unwrap();
    let (handshakes, client) = sides(&parent.path().join("tenure"), 2);
    let handshakes = Arc::new(handshakes);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let (mut mute, stream, peer) = mute(&listener, &client).await;
    let waits = Arc::clone(&handshakes);
    let waited_for = tokio::spawn(async move { waits.shake(stream, peer).await.is_some() });
    // The server has responded, so the stalled client has taken the slot.
    mute.read_exact(&mut [0]).await.unwrap();
    let served = is_served(&handshakes, &listener, &client, None);
    assert!(timeout(Duration::from_secs(20), served).await.unwrap());
    assert!(!waited_for.is_finished(), "the stalled handshake continues until its timeout");
    drop(mute);
    assert!(!waited_for.await.unwrap());
}

#[tokio::test]
async fn stalled_handshakes_block_only_their_own_address() {
    let parent = tempfile::tempdir().unwrap();
    let (handshakes, client) = sides(&parent.path().join("tenure"), 3);
    let handshakes = Arc::new(handshakes);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let (mut mutes, mut waited_for) = (Vec::new(), Vec::new());
    for _ in 0..3 {
        let (mut mute, stream, peer) = mute(&listener, &client).await;
        let waits = Arc::clone(&handshakes);
        waited_for.push(tokio::spawn(async move { waits.shake(stream, peer).await.is_some() }));
        mute.read_exact(&mut [0]).await.unwrap();
        mutes.push(mute);
    }
    let mut same = Box::pin(is_served(&handshakes, &listener, &client, None));
    tokio::select! {
        _ = same.as_mut() => panic!("the source has no permit left"),
        () = await_handshakes(&handshakes, 4) => {}
    }
    let from = Some("10.0.0.1:9".parse().unwrap());
    let other = is_served(&handshakes, &listener, &client, from);
    assert!(timeout(Duration::from_secs(20), other).await.unwrap());
    // A disconnect frees a permit.
    drop(mutes.pop());
    assert!(timeout(Duration::from_secs(20), same).await.unwrap());
}

#[tokio::test]
async fn new_client_overtakes_a_backlog() {
    let parent = tempfile::tempdir().unwrap();
    let (handshakes, client) = sides(&parent.path().join("tenure"), 2);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let slot = handshakes.slots.acquire(Instant::now()).await;
    let mut old = pin!(handshakes.slots.acquire(Instant::now().checked_sub(BACKLOG_AFTER).unwrap()));
    assert!(old.as_mut().now_or_never().is_none());
    let release = async {
        await_handshakes(&handshakes, 1).await;
        drop(slot);
    };
    let both = async { tokio::join!(is_served(&handshakes, &listener, &client, None), release).0 };
    assert!(timeout(Duration::from_secs(20), both).await.unwrap());
}

#[tokio::test]
async fn disconnected_client_leaves_the_queue() {
    let parent = tempfile::tempdir().unwrap();
    let (handshakes, client) = sides(&parent.path().join("tenure"), 2);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let _slot = handshakes.slots.acquire(Instant::now()).await;
    let (mute, stream, peer) = mute(&listener, &client).await;
    let disconnect = async {
        await_handshakes(&handshakes, 1).await;
        drop(mute);
    };
    let both = async { tokio::join!(handshakes.shake(stream, peer), disconnect).0 };
    assert!(timeout(Duration::from_secs(20), both).await.unwrap().is_none());
}

#[tokio::test]
async fn key_exchange_is_measured() {
    let parent = tempfile::tempdir().unwrap();
    let (handshakes, client) = sides(&parent.path().join("tenure"), 2);
    let handshakes = Handshakes { slots: Slots::new(usize::MAX), ..handshakes };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    assert!(is_served(&handshakes, &listener, &client, None).await);
    assert!(handshakes.slots.count() < usize::MAX);
}
