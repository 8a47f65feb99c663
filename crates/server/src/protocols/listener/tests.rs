//! Resets of HTTP/2 streams. The connection is a pipe, so that no kernel buffer hides backpressure.

use std::time::Duration;

use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use member::connection_limit::ConcurrencyLimit;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::{sleep, timeout};

use super::connection::{PortLimits, http};
use super::transport::Transport;
use crate::protocols::idle::IdleTimer;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const GO_AWAY: u8 = 7;
const END_HEADERS: u8 = 4;
const STREAM_CLOSED: [u8; 4] = [0, 0, 0, 5];
const CANCEL: [u8; 4] = [0, 0, 0, 8];
/// `POST`, `http` and `/`, from the static table of RFC 7541.
const HEAD: [u8; 3] = [0x83, 0x86, 0x84];
/// The clock is paused, so this passes only once no task can continue.
const STALL: Duration = Duration::from_secs(1);

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, payload.len() as u8, kind, flags][..], &stream.to_be_bytes(), payload].concat()
}

/// What jetcd 0.8.7 sends for a watch that is closed at once.
fn closed_watch(stream: u32) -> Vec<u8> {
    let head = frame(HEADERS, END_HEADERS, stream, &HEAD);
    [head, frame(RESET, 0, stream, &CANCEL), frame(DATA, 0, stream, b"request")].concat()
}

async fn connect(limits: PortLimits) -> DuplexStream {
    let (mut client, server) = tokio::io::duplex(4_096);
    let transport = Transport::new(server, IdleTimer::new(), ConcurrencyLimit::new(1).enter().unwrap());
    let router = TowerToHyperService::new(axum::Router::new());
    tokio::spawn(http(limits).serve_connection(TokioIo::new(transport), router).into_owned());
    // A preface in pieces must count too.
    for piece in [&b"P"[..], b"RI * HTTP/2.0\r\n\r\nSM\r\n\r\n", &frame(SETTINGS, 0, 0, &[])] {
        client.write_all(piece).await.unwrap();
        sleep(STALL).await;
    }
    client
}

async fn read_through_reset(client: &mut (impl AsyncRead + Unpin), stream: u32) {
    loop {
        let mut head = [0; 9];
        client.read_exact(&mut head).await.unwrap();
        let mut payload = vec![0; usize::from(head[2])];
        client.read_exact(&mut payload).await.unwrap();
        assert_ne!(head[3], GO_AWAY, "{}", payload.escape_ascii());
        if [&head[..], &payload].concat() == frame(RESET, 0, stream, &STREAM_CLOSED) {
            return;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn connection_outlasts_many_closed_watches() {
    for limits in [PortLimits::ETCD, PortLimits::CLIENT] {
        let mut client = connect(limits).await;
        for stream in (1..).step_by(2).take(1_500) {
            client.write_all(&closed_watch(stream)).await.unwrap();
            read_through_reset(&mut client, stream).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn flood_of_resets_stalls_until_the_client_reads() {
    const LAST: u32 = 20_001;
    let (mut input, mut output) = tokio::io::split(connect(PortLimits::ETCD).await);
    let mut flood = closed_watch(LAST + 2);
    flood.extend((1..=LAST).step_by(2).flat_map(|stream| frame(DATA, 0, stream, &[])));
    let mut sending = tokio::spawn(async move { output.write_all(&flood).await });
    assert!(timeout(STALL, &mut sending).await.is_err(), "the member queues resets without a limit");
    timeout(STALL, read_through_reset(&mut input, LAST)).await.expect("the member reads again");
    sending.await.unwrap().unwrap();
}
