//! Tests that need control over the bytes of a connection, and their clients.
// promise:access-control

mod etcd_port;
mod heads;
mod retired;

#[path = "."]
mod slow {
    mod silent;
}

use std::io::{ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use member::config::{Config, Flags};
use member::setup::init::Init;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::Value;
use server::Server;
use support::{Answer, Node, answer, connect, until};
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

/// Long enough for every timeout of the server, on a busy machine.
const READ_WITHIN: Duration = Duration::from_secs(35);

trait Transport: Read + Write + Send {}

impl<T: Read + Write + Send> Transport for T {}

/// A connection, with or without TLS.
type Link = Box<dyn Transport>;
type TlsLink = StreamOwned<ClientConnection, std::net::TcpStream>;

fn tcp(node: &Node) -> std::net::TcpStream {
    let stream = connect(node.address());
    stream.set_read_timeout(Some(READ_WITHIN)).unwrap();
    stream
}

/// The folder that `tenure init` made for a member of [`secured`].
fn folder(node: &Node) -> PathBuf {
    node.folder.path().join("tenure")
}

/// Starts a member with TLS, Juju's API and the etcd port.
fn secured() -> Node {
    let mut node = Node { server: None, folder: tempfile::tempdir().unwrap() };
    let (hosts, listen) = (vec!["localhost".parse().unwrap()], "127.0.0.1:0".parse().ok());
    Init { folder: folder(&node), hosts, listen }.cluster("admin", Default::default()).unwrap();
    let file = folder(&node).join("tenure.toml");
    let settings = format!("allow_volatile_data = true\n{}", std::fs::read_to_string(&file).unwrap());
    std::fs::write(&file, settings).unwrap();
    let mut config = Config::load(&Flags { config: Some(file), ..Flags::default() }).unwrap();
    config.juju.enabled = true;
    config.etcd_listen = listen;
    node.server = Some(Server::start(&config).unwrap());
    until("it serves", || node.server().status().serving);
    node
}

/// A client that trusts the member's current CAs, and presents the certificate of `admin` in the
/// folder `own`.
fn client(node: &Node, own: Option<&Path>) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    for ca in CertificateDer::pem_file_iter(folder(node).join("ca/client.crt")).unwrap() {
        roots.add(ca.unwrap()).unwrap();
    }
    let provider = Arc::new(pki::provider());
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.unwrap().with_root_certificates(roots);
    let Some(own) = own else { return Arc::new(config.with_no_client_auth()) };
    let cert = CertificateDer::from_pem_file(own.join("operator/admin.crt")).unwrap();
    let key = PrivateKeyDer::from_pem_file(own.join("operator/admin.key")).unwrap();
    Arc::new(config.with_client_auth_cert(vec![cert], key).unwrap())
}

/// Connects, and completes the client's part of the handshake.
fn tls(node: &Node, client: &Arc<ClientConfig>) -> Box<TlsLink> {
    tls_over(tcp(node), client)
}

fn tls_over(stream: std::net::TcpStream, client: &Arc<ClientConfig>) -> Box<TlsLink> {
    let connection = ClientConnection::new(Arc::clone(client), "localhost".try_into().unwrap()).unwrap();
    let mut link = StreamOwned::new(connection, stream);
    while link.conn.is_handshaking() {
        link.conn.complete_io(&mut link.sock).unwrap();
    }
    Box::new(link)
}

fn sent(mut link: Link, bytes: impl AsRef<[u8]>) -> Link {
    link.write_all(bytes.as_ref()).and_then(|()| link.flush()).unwrap();
    link
}

fn get(path: &str) -> String {
    format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n")
}

fn post(path: &str, body: &Value) -> String {
    let length = body.to_string().len();
    format!(
        "POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
         content-length: {length}\r\n\r\n{body}"
    )
}

/// Reads until the input ends with `end`.
fn read_through(link: &mut impl Read, end: &str) -> String {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end.as_bytes()) {
        let mut byte = [0];
        link.read_exact(&mut byte).unwrap();
        bytes.extend(byte);
    }
    String::from_utf8(bytes).unwrap()
}

/// Reads one HTTP/1 response that has a length.
fn response(link: &mut impl Read) -> Answer {
    let head = read_through(link, "\r\n\r\n");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    link.read_exact(&mut body).unwrap();
    answer(&(head + std::str::from_utf8(&body).unwrap()))
}

/// Reads until the connection ends, and returns the input. `None` if it stays open.
fn rest(link: &mut impl Read) -> Option<String> {
    let mut bytes = Vec::new();
    let is_open = link.read_to_end(&mut bytes).is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
    (!is_open).then(|| String::from_utf8_lossy(&bytes).into_owned())
}

fn websocket(link: Link, path: &str) -> WebSocket<Link> {
    let opened = tungstenite::client::client(format!("ws://localhost{path}"), link);
    opened.unwrap_or_else(|error| panic!("{error}")).0
}

/// The next text frame.
fn next(socket: &mut WebSocket<Link>) -> Value {
    loop {
        if let Message::Text(text) = socket.read().unwrap() {
            return serde_json::from_str(text.as_str()).unwrap();
        }
    }
}

/// A client of [HTTP/2](https://www.rfc-editor.org/rfc/rfc9113) that uses only stream 1.
struct Http2(Link);

impl Http2 {
    const PREFACE: &str = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    const DATA: u8 = 0;
    const HEADERS: u8 = 1;
    const SETTINGS: u8 = 4;
    const PING: u8 = 6;
    const GO_AWAY: u8 = 7;
    const WINDOW_UPDATE: u8 = 8;
    const CONTINUATION: u8 = 9;
    /// The flag that ends a stream, or acknowledges a ping or settings.
    const END_OR_ACK: u8 = 1;
    const END_HEADERS: u8 = 4;

    fn open(link: Link) -> Http2 {
        Http2::with_window(link, 65_535)
    }

    /// Opens a connection on which the server may send `window` bytes of a response at first.
    fn with_window(link: Link, window: u32) -> Http2 {
        let mut client = Http2(sent(link, Http2::PREFACE));
        client.send(Http2::SETTINGS, 0, 0, &[&[0, 4], &window.to_be_bytes()[..]].concat());
        client.send(Http2::WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
        client
    }

    /// Sends a frame. The next read shows whether the connection has ended.
    fn send(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        let length = (payload.len() as u32).to_be_bytes();
        let frame = [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat();
        let _ = self.0.write_all(&frame).and_then(|()| self.0.flush());
    }

    fn get(self, path: &str, headers: &[(&str, &str)]) -> Http2 {
        self.head("GET", path, headers, Http2::END_OR_ACK)
    }

    /// Sends the head of a request. `end` is [`Http2::END_OR_ACK`] if no body follows, or else 0.
    fn head(mut self, method: &str, path: &str, headers: &[(&str, &str)], end: u8) -> Http2 {
        let usual = [(":method", method), (":scheme", "http"), (":authority", "localhost"), (":path", path)];
        let mut block = Vec::new();
        for (name, value) in usual.iter().chain(headers) {
            // A literal field without indexing (RFC 7541, 6.2.2).
            block.push(0);
            for text in [name, value] {
                block.push(text.len().min(127) as u8);
                if let Some(mut rest) = text.len().checked_sub(127) {
                    while rest >= 128 {
                        block.push(rest as u8 | 128);
                        rest /= 128;
                    }
                    block.push(rest as u8);
                }
                block.extend(text.bytes());
            }
        }
        for (index, part) in block.chunks(16_384).enumerate() {
            let (kind, flags) = if index == 0 { (Http2::HEADERS, end) } else { (Http2::CONTINUATION, 0) };
            let is_last = (index + 1) * 16_384 >= block.len();
            self.send(kind, if is_last { flags | Http2::END_HEADERS } else { flags }, 1, part);
        }
        self
    }

    /// The kind, flags and payload of the next frame, or `None` once the connection has ended.
    /// Acknowledges pings and settings.
    fn frame(&mut self) -> Option<(u8, u8, Vec<u8>)> {
        let mut head = [0; 9];
        let read = self.0.read_exact(&mut head);
        read.inspect_err(|error| assert_ne!(error.kind(), ErrorKind::WouldBlock, "it is open")).ok()?;
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        self.0.read_exact(&mut payload).ok()?;
        match (head[3], head[4]) {
            (Http2::PING, 0) => self.send(Http2::PING, Http2::END_OR_ACK, 0, &payload),
            (Http2::SETTINGS, 0) => self.send(Http2::SETTINGS, Http2::END_OR_ACK, 0, &[]),
            _ => {}
        }
        Some((head[3], head[4], payload))
    }

    /// The payload of the next frame of this kind, or `None` once the connection has ended.
    fn next(&mut self, wanted: u8) -> Option<String> {
        let (_, _, payload) = std::iter::from_fn(|| self.frame()).find(|(kind, ..)| *kind == wanted)?;
        Some(String::from_utf8_lossy(&payload).into_owned())
    }
}
