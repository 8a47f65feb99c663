//! Tests the stream against a `tokio-rustls` client, over transports with small buffers.

use rcgen::CertificateParams;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore, version};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::super::provider;
use super::*;

/// Both sides' configurations.
struct Sides {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl Sides {
    fn new() -> Sides {
        let key = crate::tls::generate_key().unwrap();
        let cert = CertificateParams::new(["localhost".to_owned()]).unwrap().self_signed(&key).unwrap();
        let pair_key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.serialize_der()));
        let server = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&version::TLS13])
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![cert.der().clone()], pair_key)
            .unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(cert.der().clone()).unwrap();
        let client = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&version::TLS13])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        Sides { server: Arc::new(server), client: Arc::new(client) }
    }

    fn stream(&self, inner: DuplexStream) -> Stream<DuplexStream> {
        Stream::new(inner, Arc::clone(&self.server)).unwrap()
    }

    async fn connect<S: AsyncRead + AsyncWrite + Unpin>(&self, inner: S) -> io::Result<TlsStream<S>> {
        let name = ServerName::try_from("localhost").unwrap();
        TlsConnector::from(Arc::clone(&self.client)).connect(name, inner).await
    }

    /// A connected client and server, over a transport that buffers `room` bytes each way.
    async fn pair(&self, room: usize) -> (TlsStream<DuplexStream>, Stream<DuplexStream>) {
        let (near, far) = duplex(room);
        let mut server = self.stream(far);
        let (client, shaken) = tokio::join!(self.connect(near), async {
            server.first_record().await?;
            server.handshake().await
        });
        shaken.unwrap();
        (client.unwrap(), server)
    }
}

/// Echoes until the end of input.
async fn echo(mut stream: Stream<DuplexStream>) -> io::Result<Stream<DuplexStream>> {
    let mut buf = vec![0; 5_000];
    loop {
        match stream.read(&mut buf).await? {
            0 => break,
            read => stream.write_all(&buf[..read]).await?,
        }
        stream.flush().await?;
    }
    stream.shutdown().await?;
    Ok(stream)
}

#[tokio::test]
async fn data_survives_small_buffers_and_key_updates() {
    let sides = Sides::new();
    let all: Vec<u8> = (0..100_000_u32).flat_map(u32::to_le_bytes).collect();
    for room in [7, 1_000, 1_000_000] {
        let sent = &all[..all.len().min(5_000 * room)];
        let (mut client, server) = sides.pair(room).await;
        let echoes = tokio::spawn(echo(server));
        client.get_mut().1.refresh_traffic_keys().unwrap();
        let (mut reads, mut writes) = tokio::io::split(client);
        let mut got = Vec::new();
        let (read, wrote) = tokio::join!(reads.read_to_end(&mut got), async {
            writes.write_all(sent).await?;
            writes.shutdown().await
        });
        wrote.unwrap();
        read.unwrap();
        assert_eq!(got.len(), sent.len(), "buffer size {room}");
        assert!(got == sent, "buffer size {room}");
        echoes.await.unwrap().unwrap();
    }
}

#[tokio::test]
async fn idle_stream_holds_no_buffers() {
    let (mut client, mut server) = Sides::new().pair(64 * 1024).await;
    let mut buf = vec![0; 30_000];
    client.write_all(&buf).await.unwrap();
    client.flush().await.unwrap();
    server.read_exact(&mut buf).await.unwrap();
    server.write_all(&buf).await.unwrap();
    server.flush().await.unwrap();
    client.read_exact(&mut buf).await.unwrap();
    let Stream { partial, plaintext, ciphertext, .. } = &server;
    assert_eq!([partial.capacity(), plaintext.bytes.capacity(), ciphertext.bytes.capacity()], [0; 3]);
}

#[tokio::test]
async fn half_close_allows_writes_and_abrupt_close_is_an_error() {
    let sides = Sides::new();
    let (mut client, mut server) = sides.pair(1_000).await;
    client.shutdown().await.unwrap();
    assert_eq!(server.read(&mut [0; 10]).await.unwrap(), 0);
    server.write_all(b"so long").await.unwrap();
    server.shutdown().await.unwrap();
    let mut last = Vec::new();
    client.read_to_end(&mut last).await.unwrap();
    assert_eq!(last, b"so long");

    let (client, mut server) = sides.pair(1_000).await;
    drop(client);
    let error = server.read(&mut [0; 10]).await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
}

#[tokio::test]
async fn invalid_client_hello_gets_an_alert() {
    let (mut client, far) = duplex(1_000);
    let mut server = Sides::new().stream(far);
    // A four-byte handshake record with an unknown message type.
    client.write_all(&[22, 3, 1, 0, 4, 99, 0, 0, 0]).await.unwrap();
    server.first_record().await.unwrap();
    assert_eq!(server.handshake().await.unwrap_err().kind(), io::ErrorKind::InvalidData);
    drop(server.into_inner());
    let mut told = Vec::new();
    client.read_to_end(&mut told).await.unwrap();
    assert_eq!((told[0], told.len()), (21, 7), "an alert: {told:?}");

    let (client, far) = duplex(1_000);
    let mut server = Sides::new().stream(far);
    drop(client);
    assert_eq!(server.first_record().await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
}

#[tokio::test]
async fn fragmented_message_is_bounded() {
    let (mut client, far) = duplex(1 << 20);
    let mut server = Sides::new().stream(far);
    // A ClientHello of 65,535 bytes, sent one byte per record.
    let bytes = [1, 0, 0xFF, 0xFF].into_iter().chain(std::iter::repeat_n(0, 20_000));
    let records: Vec<u8> = bytes.flat_map(|byte| [22, 3, 1, 0, 1, byte]).collect();
    client.write_all(&records).await.unwrap();
    server.first_record().await.unwrap();
    let error = server.handshake().await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{error}");
    assert!(server.partial.len() <= PARTIAL_BYTES_MAX);

    // An oversized record is rejected without waiting for it.
    let (mut client, far) = duplex(1_000);
    let mut server = Sides::new().stream(far);
    client.write_all(&[22, 3, 1, 0xFF, 0xFF]).await.unwrap();
    server.first_record().await.unwrap();
    assert_eq!(server.handshake().await.unwrap_err().kind(), io::ErrorKind::InvalidData);
}

/// A transport that corrupts one byte of the client's output.
struct Corruptor {
    inner: DuplexStream,
    /// The number of bytes before the corrupted one.
    left: usize,
}

impl AsyncRead for Corruptor {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_read(cx, buf)
    }
}

impl AsyncWrite for Corruptor {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let mut sent = buf.to_vec();
        if let Some(byte) = sent.get_mut(self.left) {
            *byte ^= 0x55;
        }
        let wrote = ready!(Pin::new(&mut self.inner).poll_write(cx, &sent))?;
        self.left = self.left.checked_sub(wrote).unwrap_or(usize::MAX);
        Poll::Ready(Ok(wrote))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[tokio::test]
async fn corrupted_byte_never_yields_wrong_data() {
    let sides = Sides::new();
    let (mut whole, mut refused) = (0, 0);
    // The client sends about 1,600 bytes.
    for left in (0..2_100).step_by(3) {
        let (near, far) = duplex(64 * 1024);
        let mut server = sides.stream(far);
        let client = async {
            let mut client = sides.connect(Corruptor { inner: near, left }).await?;
            client.write_all(b"hello").await?;
            client.shutdown().await
        };
        let served = async {
            server.first_record().await?;
            server.handshake().await?;
            let mut got = Vec::new();
            server.read_to_end(&mut got).await?;
            io::Result::Ok((got, server))
        };
        // A corrupted length can leave both sides waiting, so stop when either finishes.
        let mut client = Box::pin(client);
        let mut served = Box::pin(served);
        let got = tokio::select! {
            got = &mut served => got,
            _ = &mut client => {
                drop(client);
                served.await
            }
            () = tokio::time::sleep(std::time::Duration::from_secs(1)) => Err(unexpected_eof()),
        };
        match got {
            Ok((got, _)) => {
                assert_eq!(got, b"hello", "with byte {left} corrupted");
                whole += 1;
            }
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 50 && whole > 50, "{refused} refused, {whole} whole");
}
