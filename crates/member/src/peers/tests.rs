//! Tests of the peer transport, over loopback sockets.

mod duplicates;

use std::net::SocketAddr;
use std::time::Instant;

use replica::{Link, Network, PEER_FRAME_BYTES_MAX, ReplyFuture, WireError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::hello::{CallerHello, ListenerHello, OURS, ProcessId, Versions};
use super::link::TcpLink;
use super::listen::{HandlerFactory, RequestHandler};
use super::*;

const CLUSTER: u128 = 0xabc;
const ME: PeerIdentity = PeerIdentity { cluster: CLUSTER, member: 1 };
const OTHER: PeerIdentity = PeerIdentity { cluster: CLUSTER, member: 2 };
/// The timeout for anything that a test expects to happen.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);

/// Echoes each frame, followed by its connection's number. Responds to `wait` only once the gate is
/// open, and never to `no`.
struct Echo {
    /// The registered address of every caller.
    registered: Option<SocketAddr>,
    connections: watch::Sender<u8>,
    gate: watch::Receiver<bool>,
}

struct EchoHandler {
    number: u8,
    gate: watch::Receiver<bool>,
}

impl HandlerFactory for Echo {
    type Connection = EchoHandler;

    fn connection(&self, _: u64) -> EchoHandler {
        self.connections.send_modify(|count| *count += 1);
        EchoHandler { number: *self.connections.borrow(), gate: self.gate.clone() }
    }

    fn address(&self, _: u64) -> Option<String> {
        self.registered.map(|address| address.to_string())
    }
}

impl RequestHandler for EchoHandler {
    fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError> {
        let (frame, number, mut gate) = (frame.to_vec(), self.number, self.gate.clone());
        if frame == b"garbage" {
            return Err(WireError::Version { theirs: 9, ours: 1 });
        }
        Ok(Box::pin(async move {
            match frame.as_slice() {
                b"no" => std::future::pending().await,
                b"wait" => drop(gate.wait_for(|open| *open).await),
                _ => {}
            }
            [frame, vec![number]].concat()
        }))
    }
}

/// A listener of member 2, on a port of its own.
pub(super) struct Member {
    pub(super) address: SocketAddr,
    open: watch::Sender<bool>,
    pub(super) connections: watch::Receiver<u8>,
    task: JoinHandle<()>,
}

impl Member {
    fn start() -> Member {
        Member::start_at("127.0.0.1:0".parse().unwrap())
    }

    fn start_at(address: SocketAddr) -> Member {
        Member::start_of(OTHER, address, Security::Plain, None)
    }

    pub(super) fn start_as(me: PeerIdentity, security: Security) -> Member {
        Member::start_of(me, "127.0.0.1:0".parse().unwrap(), security, None)
    }

    fn start_of(
        me: PeerIdentity,
        address: SocketAddr,
        security: Security,
        registered: Option<SocketAddr>,
    ) -> Member {
        let listener = TcpListener::from_std(bind(address).unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        let (open, gate) = watch::channel(false);
        let (counted, connections) = watch::channel(0);
        let task =
            tokio::spawn(accept(listener, me, security, Echo { registered, connections: counted, gate }));
        Member { address, open, connections, task }
    }

    fn link(&self) -> TcpLink {
        link(ME, 2, self.address)
    }

    async fn raw(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn link(me: PeerIdentity, member: u64, address: SocketAddr) -> TcpLink {
    TcpNetwork::new(me, Security::Plain).link(member, &address.to_string())
}

pub(super) async fn ask(link: &TcpLink, frame: &[u8]) -> Result<Vec<u8>, String> {
    let answer = link.ask(frame.to_vec());
    let answer = tokio::time::timeout(PATIENCE, answer).await.expect("a response or an error");
    answer.map_err(|unreached| unreached.why)
}

/// Reads until the connection is closed.
async fn rest(stream: &mut TcpStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    let read = stream.read_to_end(&mut bytes);
    // The connection may be reset if the peer did not read everything.
    drop(tokio::time::timeout(PATIENCE, read).await.expect("it is closed"));
    bytes
}

/// A fake listener that responds to the caller's hello with `answer`.
async fn false_member(answer: Vec<u8>) -> (TcpLink, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let link = link(ME, 2, listener.local_addr().unwrap());
    drop(link.ask(b"first".to_vec()));
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut hello = [0; 41];
    stream.read_exact(&mut hello).await.unwrap();
    assert_eq!(hello.as_slice(), CallerHello { versions: OURS, caller: ME, target: 2 }.encode());
    stream.write_all(&answer).await.unwrap();
    (link, stream)
}

fn welcome() -> Vec<u8> {
    ListenerHello { versions: OURS, listener: OTHER, verdict: 0 }.encode()
}

/// The listener's hello, and its process id.
fn greeting() -> Vec<u8> {
    [welcome(), ProcessId::own().0.to_le_bytes().into()].concat()
}

/// The hello of another member, and its process id.
fn call_of(member: u64) -> Vec<u8> {
    [CallerHello { versions: OURS, caller: PeerIdentity { member, ..ME }, target: 2 }.encode(), vec![7; 8]]
        .concat()
}

fn frame(ask: u64, bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_le_bytes(), ask.to_le_bytes().as_slice(), bytes].concat()
}

#[tokio::test]
async fn out_of_order_responses_match_their_requests() {
    let member = Member::start();
    let link = member.link();
    let late = link.ask(b"wait".to_vec());
    let soon: Vec<_> = (0..100_u8).map(|number| (number, link.ask(vec![number; 1_000]))).collect();
    for (number, answer) in soon {
        let answer = tokio::time::timeout(PATIENCE, answer).await.unwrap().unwrap();
        assert_eq!(answer, [vec![number; 1_000], vec![1]].concat());
    }
    member.open.send_replace(true);
    assert_eq!(late.await.unwrap(), b"wait\x01");
    let large = vec![7; 3_000_000];
    assert_eq!(ask(&link, &large).await.unwrap(), [large, vec![1]].concat());
    assert_eq!(ask(&link, b"").await.unwrap(), [1]);
}

#[tokio::test]
async fn links_to_one_member_share_a_connection() {
    let member = Member::start();
    let network = TcpNetwork::new(ME, Security::Plain);
    for _ in 0..3 {
        let link = network.link(2, &member.address.to_string());
        assert_eq!(ask(&link, b"a").await.unwrap(), b"a\x01");
    }
    assert_eq!(*member.connections.borrow(), 1);
    // A member that has moved is reached at its new address.
    let moved = Member::start();
    let link = network.link(2, &moved.address.to_string());
    assert_eq!(ask(&link, b"a").await.unwrap(), b"a\x01");
    assert_eq!((*member.connections.borrow(), *moved.connections.borrow()), (1, 1));
}

#[tokio::test]
async fn another_cluster_is_refused_with_both_ids() {
    let member = Member::start();
    let why =
        ask(&link(PeerIdentity { cluster: 0xdef, member: 1 }, 2, member.address), b"a").await.unwrap_err();
    assert!(why.starts_with(&format!("member 2 at {}: wrong cluster: ", member.address)), "{why}");
    let both = format!("belongs to {:032x}, and this member to {:032x}", CLUSTER, 0xdef);
    assert!(why.contains(&both) && why.contains("correct the address"), "{why}");
    assert_eq!(*member.connections.borrow(), 0);
}

#[tokio::test]
async fn wrong_member_and_self_connection_are_rejected() {
    let member = Member::start();
    let why = ask(&link(ME, 3, member.address), b"a").await.unwrap_err();
    assert!(why.contains("expected member 3, but member 2"), "{why}");
    let why = ask(&link(OTHER, 2, member.address), b"a").await.unwrap_err();
    assert!(why.contains("member 2 connected to itself"), "{why}");
}

#[tokio::test]
async fn incompatible_versions_are_reported_on_both_sides() {
    let member = Member::start();
    let newer = Versions { oldest: 8, newest: 9 };
    let mut stream = member.raw().await;
    stream.write_all(&CallerHello { versions: newer, caller: ME, target: 2 }.encode()).await.unwrap();
    let refused = ListenerHello { versions: OURS, listener: OTHER, verdict: 1 }.encode();
    assert_eq!(rest(&mut stream).await, refused);
    // A newer caller is served with the common version.
    let mut stream = member.raw().await;
    let call = CallerHello { versions: Versions { oldest: 1, newest: 9 }, caller: ME, target: 2 }.encode();
    stream.write_all(&[call, vec![7; 8], frame(5, b"a")].concat()).await.unwrap();
    let mut answer = [0; 34 + 8 + 12 + 2];
    stream.read_exact(&mut answer).await.unwrap();
    assert_eq!(answer.as_slice(), [greeting(), frame(5, b"a\x01")].concat());

    let refused = ListenerHello { versions: newer, listener: OTHER, verdict: 1 }.encode();
    let (link, _stream) = false_member(refused).await;
    let why = ask(&link, b"a").await.unwrap_err();
    let expected = "version 8 to 9 of the peer protocol, but this member speaks 3: upgrade";
    assert!(why.contains(expected), "{why}");
}

#[tokio::test]
async fn only_an_older_protocol_counts_as_outdated() {
    for (newest, is_outdated) in [(2, true), (9, false)] {
        let versions = Versions { oldest: newest, newest };
        let (link, _stream) =
            false_member(ListenerHello { versions, listener: OTHER, verdict: 1 }.encode()).await;
        assert_eq!(link.ask(b"a".to_vec()).await.unwrap_err().is_outdated, is_outdated);
    }
}

#[tokio::test]
async fn broken_connection_fails_its_pending_requests() {
    let (link, mut stream) = false_member(greeting()).await;
    let asked = link.ask(b"a".to_vec());
    let mut sent = [0; 8 + 12 + 1];
    stream.read_exact(&mut sent).await.unwrap();
    assert_eq!(sent[8..], frame(1, b"a"), "the abandoned first request is not sent");
    stream.write_all(&frame(1, b"answer")[..14]).await.unwrap();
    drop(stream);
    let why = asked.await.unwrap_err().why;
    assert!(why.contains("the connection was cut in the middle of a frame"), "{why}");
    let why = ask(&link, b"a").await.unwrap_err();
    assert!(why.contains("Connection refused") || why.contains("cut in the middle"), "{why}");
}

#[tokio::test]
async fn malformed_input_does_not_affect_other_connections() {
    let member = Member::start();
    let link = member.link();
    assert_eq!(ask(&link, b"a").await.unwrap(), b"a\x01");
    let hello = call_of(3);
    let too_long = [(PEER_FRAME_BYTES_MAX as u32 + 1).to_le_bytes().as_slice(), &[0; 8], b"abc"].concat();
    for bytes in
        [&b"GET / HTTP/1.1\r\nhost: localhost:7401\r\nuser-agent: a browser\r\n\r\n"[..], b"", &[0; 100]]
    {
        let mut stream = member.raw().await;
        stream.write_all(bytes).await.unwrap();
        stream.shutdown().await.unwrap();
        assert_eq!(rest(&mut stream).await, b"");
    }
    for bytes in [&frame(1, b"abc")[..14], &too_long, &frame(1, b"garbage")] {
        let mut stream = member.raw().await;
        stream.write_all(&[&hello, bytes].concat()).await.unwrap();
        stream.shutdown().await.unwrap();
        assert_eq!(rest(&mut stream).await, greeting());
    }
    assert_eq!(ask(&link, b"a").await.unwrap(), b"a\x01", "over the same connection as before");
}

#[tokio::test]
async fn oversized_frame_is_rejected() {
    let member = Member::start();
    let link = member.link();
    let why = ask(&link, &vec![0; PEER_FRAME_BYTES_MAX + 1]).await.unwrap_err();
    assert!(why.contains("a frame of 67108865 bytes; the limit is 67108864"), "{why}");
    let (link, mut stream) = false_member(greeting()).await;
    let asked = link.ask(b"a".to_vec());
    stream.write_all(&[&u32::MAX.to_le_bytes()[..], &[0; 8]].concat()).await.unwrap();
    let why = asked.await.unwrap_err().why;
    assert!(why.contains("4294967295 bytes was announced; the limit is 67108864"), "{why}");
}

#[test]
fn link_reconnects_to_a_restarted_member() {
    let runtime =
        || tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let ours = runtime();
    let mut address = "127.0.0.1:0".parse().unwrap();
    let mut link = None;
    for _ in 0..3 {
        let theirs = runtime();
        let member = theirs.block_on(async { Member::start_at(address) });
        address = member.address;
        ours.block_on(async {
            let link = link.get_or_insert_with(|| member.link());
            let began = Instant::now();
            while ask(link, b"a").await.is_err() {
                assert!(began.elapsed() < PATIENCE, "the link did not reconnect");
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            let unanswered = link.ask(b"no".to_vec());
            assert_eq!(ask(link, b"b").await.unwrap(), b"b\x01", "the earlier request has arrived too");
            // Simulate the end of the other process.
            drop(member);
            theirs.shutdown_background();
            assert!(tokio::time::timeout(PATIENCE, unanswered).await.unwrap().is_err());
        });
        // Wait until the port is free.
        let began = Instant::now();
        while bind(address).is_err() {
            assert!(began.elapsed() < PATIENCE, "the port stays taken");
        }
    }
}

#[tokio::test]
async fn new_connection_replaces_the_callers_old_one() {
    let member = Member::start();
    let link = member.link();
    let unanswered = link.ask(b"no".to_vec());
    assert_eq!(ask(&link, b"a").await.unwrap(), b"a\x01");
    let newer = member.link();
    assert_eq!(ask(&newer, b"a").await.unwrap(), b"a\x02");
    let why = tokio::time::timeout(PATIENCE, unanswered).await.unwrap().unwrap_err().why;
    assert!(why.contains("it closed the connection"), "{why}");
}

#[tokio::test]
async fn silent_listener_times_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let link = link(ME, 2, listener.local_addr().unwrap());
    let why = ask(&link, b"a").await.unwrap_err();
    assert!(why.contains("identify itself within 2s"), "{why}");
    drop(listener);
}

#[tokio::test]
async fn silent_caller_is_closed_unless_it_is_between_requests() {
    let member = Member::start();
    let idle = member.link();
    assert_eq!(ask(&idle, b"a").await.unwrap(), b"a\x01");
    let mut request = Vec::new();
    frame::write(&mut request, 1, b"abc").await.unwrap();
    let mut silent = Vec::new();
    for bytes in [
        Vec::new(),
        call_of(3),
        CallerHello { versions: OURS, caller: ME, target: 2 }.encode(),
        [&call_of(4)[..], &request[..5]].concat(),
        [&call_of(5)[..], &request, &request[..13]].concat(),
    ] {
        let mut stream = member.raw().await;
        stream.write_all(&bytes).await.unwrap();
        silent.push(stream);
    }
    for stream in &mut silent {
        rest(stream).await;
    }
    assert_eq!(ask(&idle, b"b").await.unwrap(), b"b\x01", "it is still the first connection");
}

#[tokio::test]
async fn send_queue_is_bounded() {
    let (link, stream) = false_member(greeting()).await;
    let part = PEER_FRAME_BYTES_MAX / 4;
    let asked: Vec<_> = (0..12).map(|_| link.ask(vec![0; part])).collect();
    let why = asked.into_iter().last().unwrap().await.unwrap_err().why;
    assert!(why.contains("already queued") && why.contains("the limit is 134217728"), "{why}");
    drop(stream);
    let began = Instant::now();
    // The queued requests fail with the connection, which frees the queue.
    while ask(&link, b"a").await.unwrap_err().contains("already queued") {
        assert!(began.elapsed() < PATIENCE, "failed requests still occupy the queue");
    }
}

#[tokio::test]
async fn pending_requests_are_bounded() {
    let member = Member::start();
    let link = member.link();
    let asked: Vec<_> = (0..UNANSWERED_MAX).map(|_| link.ask(b"no".to_vec())).collect();
    let why = ask(&link, b"a").await.unwrap_err();
    assert!(why.contains("4096 unanswered requests"), "{why}");
    drop(asked);
}

#[tokio::test]
async fn requests_to_a_down_member_fail_at_once() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let link = link(ME, 2, listener.local_addr().unwrap());
    drop(listener);
    for _ in 0..1_000 {
        let why = ask(&link, b"a").await.unwrap_err();
        assert!(why.contains("no connection: Connection refused"), "{why}");
    }
}
