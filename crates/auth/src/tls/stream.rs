//! A server-side TLS stream that holds no buffers while it is idle.
//!
//! ```text
//!  socket ─▶ scratch ─▶ rustls ─▶ reader        writer ─▶ rustls ─▶ ciphertext ─▶ socket
//!               │         └─▶ plaintext (not read yet)              (not sent yet)
//!               └─▶ partial (an incomplete record)
//! ```
//!
//! The buffered connection of rustls, which `tokio-rustls` wraps, keeps a 4 KB read buffer for its
//! whole life. That is more than an idle session needs without TLS. This stream uses the unbuffered
//! API instead. It reads into one scratch buffer per thread, and allocates the other three buffers
//! only while they hold data.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use rustls::pki_types::CertificateDer;
use rustls::server::{ServerConnectionData, UnbufferedServerConnection};
use rustls::unbuffered::{ConnectionState, EncodeError, EncodeTlsData, EncryptError, UnbufferedStatus};
use rustls::{HandshakeKind, InvalidMessage, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The maximum size of a read: a full TLS record (16 KiB plus overhead) and the start of the next.
const READ_BYTES: usize = 20 * 1024;
/// The maximum plaintext in a record, and so in one write.
const RECORD_BYTES: usize = 16 * 1024;
/// An upper bound on the overhead of a TLS 1.3 record: header, content type and tag.
const SEAL_BYTES: usize = 64;
/// The limit on buffered incomplete input. A handshake message may span records and have 64 KiB,
/// and rustls consumes none of it until it is complete.
const PARTIAL_BYTES_MAX: usize = 64 * 1024 + READ_BYTES;
/// The maximum length of an encrypted record.
const RECORD_BYTES_MAX: usize = RECORD_BYTES + 2 * 1024;
/// The length of a record header: type, version and length.
const HEAD_BYTES: usize = 5;
/// Pending output up to this size is sent together with the next write. A session ticket then
/// shares a system call with the first response.
const COALESCED_BYTES_MAX: usize = 2 * 1024;

thread_local! {
    /// The thread's read buffer, allocated on first use.
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// The server side of TLS over `S`. A read may also write, so one task must do both: split halves
/// would lose wake-ups.
pub struct Stream<S> {
    inner: S,
    tls: UnbufferedServerConnection,
    /// An incomplete record, or the records of an incomplete message.
    partial: Vec<u8>,
    /// Decrypted bytes that the reader has not taken yet.
    plaintext: Buffer,
    /// Encrypted bytes that the socket has not accepted yet.
    ciphertext: Buffer,
    /// TLS has failed, so rustls must not be called again.
    has_failed: bool,
    /// The peer has sent `close_notify`.
    read_closed: bool,
    /// This side has shut down its writing half.
    write_closed: bool,
}

/// A buffer that frees its allocation once it is drained.
#[derive(Default)]
struct Buffer {
    bytes: Vec<u8>,
    consumed: usize,
}

impl Buffer {
    fn remaining(&self) -> &[u8] {
        &self.bytes[self.consumed..]
    }

    fn consume(&mut self, count: usize) {
        self.consumed += count;
        if self.consumed == self.bytes.len() {
            *self = Buffer::default();
        }
    }
}

/// The connection's phase after rustls has processed all available input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Handshaking,
    Established,
    Closed,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream<S> {
    /// Wraps a transport, without reading from it.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn new(inner: S, config: Arc<ServerConfig>) -> Result<Stream<S>, rustls::Error> {
        Ok(Stream {
            inner,
            tls: UnbufferedServerConnection::new(config)?,
            partial: Vec::new(),
            plaintext: Buffer::default(),
            ciphertext: Buffer::default(),
            has_failed: false,
            read_closed: false,
            write_closed: false,
        })
    }

    /// The underlying transport.
    pub fn inner(&self) -> &S {
        &self.inner
    }

    /// The peer's certificate and its chain, if it presented one.
    pub fn presented(&self) -> Option<&[CertificateDer<'static>]> {
        self.tls.peer_certificates().filter(|chain| !chain.is_empty())
    }

    /// Whether the handshake resumed an earlier session.
    pub fn is_resumed(&self) -> bool {
        self.tls.handshake_kind() == Some(HandshakeKind::Resumed)
    }

    /// Returns the underlying transport, so that the caller can close it gracefully.
    pub fn into_inner(self) -> S {
        self.inner
    }

    /// Reads until the first record is complete. Does no cryptography.
    ///
    /// # Errors
    /// An I/O error, or an early end of input.
    pub async fn first_record(&mut self) -> io::Result<()> {
        while self.partial.get(3..HEAD_BYTES).is_none_or(|length| {
            let length = usize::from(u16::from_be_bytes([length[0], length[1]]));
            // Do not wait for an oversized record; rustls will reject it.
            length <= RECORD_BYTES_MAX && self.partial.len() < HEAD_BYTES + length
        }) {
            poll_fn(|cx| {
                SCRATCH.with_borrow_mut(|scratch| {
                    scratch.resize(READ_BYTES, 0);
                    let mut buf = ReadBuf::new(scratch);
                    ready!(Pin::new(&mut self.inner).poll_read(cx, &mut buf))?;
                    self.partial.extend_from_slice(buf.filled());
                    Poll::Ready(if buf.filled().is_empty() { Err(unexpected_eof()) } else { Ok(()) })
                })
            })
            .await?;
        }
        Ok(())
    }

    /// What [`Stream::first_record`] has read.
    pub fn received(&self) -> &[u8] {
        &self.partial
    }

    /// Replaces the configuration. The handshake must not have begun.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn reconfigure(&mut self, config: ServerConfig) -> Result<(), rustls::Error> {
        self.tls = UnbufferedServerConnection::new(Arc::new(config))?;
        Ok(())
    }

    /// Completes the handshake.
    ///
    /// # Errors
    /// A TLS or I/O error. An alert is sent first, if possible.
    pub async fn handshake(&mut self) -> io::Result<()> {
        let mut phase = self.process_partial(&mut ReadBuf::new(&mut []));
        loop {
            match phase {
                Ok(Phase::Handshaking) => poll_fn(|cx| self.poll_send(cx)).await?,
                // The next read or write sends any remaining output, and reports its errors.
                Ok(Phase::Established) => return Ok(()),
                Ok(Phase::Closed) => return Err(unexpected_eof()),
                Err(error) => {
                    // Try to send the alert. The handshake has failed in any case.
                    let _ = poll_fn(|cx| self.poll_send(cx)).await;
                    return Err(error);
                }
            }
            phase = poll_fn(|cx| self.poll_process(cx, &mut ReadBuf::new(&mut []))).await;
        }
    }

    /// Reads from the transport and processes the input. Plaintext goes to `to`, and any excess to
    /// `plaintext`.
    fn poll_process(&mut self, cx: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<Phase>> {
        SCRATCH.with_borrow_mut(|scratch| {
            scratch.resize(READ_BYTES, 0);
            let mut buf = ReadBuf::new(scratch);
            ready!(Pin::new(&mut self.inner).poll_read(cx, &mut buf))?;
            let read = buf.filled_mut();
            if read.is_empty() {
                return Poll::Ready(Err(unexpected_eof()));
            }
            if self.partial.len() + read.len() > PARTIAL_BYTES_MAX {
                self.has_failed = true;
                return Poll::Ready(Err(invalid(InvalidMessage::HandshakePayloadTooLarge.into())));
            }
            if !self.partial.is_empty() {
                self.partial.extend_from_slice(read);
                return Poll::Ready(self.process_partial(to));
            }
            let (done, phase) = self.process(read, to)?;
            self.partial = read[done..].to_vec();
            Poll::Ready(Ok(phase))
        })
    }

    /// Processes the input in `partial`.
    fn process_partial(&mut self, to: &mut ReadBuf<'_>) -> io::Result<Phase> {
        let mut read = std::mem::take(&mut self.partial);
        let (done, phase) = self.process(&mut read, to)?;
        if done < read.len() {
            read.drain(..done);
            self.partial = read;
        }
        Ok(phase)
    }

    /// Processes the complete records in `read`, and returns the number of bytes consumed. Appends
    /// any TLS responses to `ciphertext`.
    fn process(&mut self, read: &mut [u8], to: &mut ReadBuf<'_>) -> io::Result<(usize, Phase)> {
        if self.has_failed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        let mut done = 0;
        loop {
            let UnbufferedStatus { discard, state } = self.tls.process_tls_records(&mut read[done..]);
            done += discard;
            let phase = match state {
                Ok(ConnectionState::ReadTraffic(mut traffic)) => {
                    while let Some(record) = traffic.next_record() {
                        let record = record.map_err(invalid)?;
                        done += record.discard;
                        let (now, later) = record.payload.split_at(record.payload.len().min(to.remaining()));
                        to.put_slice(now);
                        self.plaintext.bytes.extend_from_slice(later);
                    }
                    None
                }
                Ok(ConnectionState::EncodeTlsData(data)) => {
                    encode(data, &mut self.ciphertext.bytes)?;
                    None
                }
                // The data is already queued in `ciphertext`, ahead of later output.
                Ok(ConnectionState::TransmitTlsData(data)) => {
                    data.done();
                    None
                }
                Ok(ConnectionState::PeerClosed) => {
                    self.read_closed = true;
                    None
                }
                Ok(ConnectionState::BlockedHandshake) => Some(Phase::Handshaking),
                Ok(ConnectionState::WriteTraffic(_)) => Some(Phase::Established),
                Ok(ConnectionState::Closed) => Some(Phase::Closed),
                Ok(other) => return Err(io::Error::other(format!("unexpected TLS state: {other:?}"))),
                Err(error) => {
                    self.has_failed = true;
                    self.take_alert(&mut read[done..]);
                    return Err(invalid(error));
                }
            };
            if let Some(phase) = phase {
                return Ok((done, phase));
            }
        }
    }

    /// After an error, queues the TLS alert as the final record. rustls must be given the same
    /// input again to produce the alert.
    fn take_alert(&mut self, read: &mut [u8]) {
        if let Ok(ConnectionState::EncodeTlsData(data)) = self.tls.process_tls_records(read).state {
            // If this fails too, no alert is sent.
            let _ = encode(data, &mut self.ciphertext.bytes);
        }
    }

    /// Sends the queued ciphertext. Ready once all of it is sent.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.ciphertext.remaining().is_empty() {
            let sent = ready!(Pin::new(&mut self.inner).poll_write(cx, self.ciphertext.remaining()))?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.ciphertext.consume(sent);
        }
        Poll::Ready(Ok(()))
    }

    /// Encrypts `plaintext`, or a `close_notify` if it is `None`.
    fn encrypt(&mut self, plaintext: Option<&[u8]>) -> io::Result<()> {
        // Handle pending key updates first, because they block writing.
        if self.process_partial(&mut ReadBuf::new(&mut []))? != Phase::Established {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        match self.tls.process_tls_records(&mut self.partial).state {
            Ok(ConnectionState::WriteTraffic(mut traffic)) => {
                let room = plaintext.map_or(0, <[u8]>::len) + SEAL_BYTES;
                seal(&mut self.ciphertext.bytes, room, |to| {
                    let ciphertext = match plaintext {
                        Some(plaintext) => traffic.encrypt(plaintext, to),
                        None => traffic.queue_close_notify(to),
                    };
                    ciphertext.map_err(|error| match error {
                        EncryptError::InsufficientSize(size) => Ok(size.required_size),
                        error => Err(io::Error::other(error)),
                    })
                })
            }
            Ok(_) => Err(io::ErrorKind::BrokenPipe.into()),
            Err(error) => Err(invalid(error)),
        }
    }
}

/// Appends a handshake record to `to`.
fn encode(mut data: EncodeTlsData<'_, ServerConnectionData>, to: &mut Vec<u8>) -> io::Result<()> {
    seal(to, 0, |to| {
        data.encode(to).map_err(|error| match error {
            EncodeError::InsufficientSize(size) => Ok(size.required_size),
            error => Err(io::Error::other(error)),
        })
    })
}

/// Lets `encode` append to `to`. If it fails with a required size, grows `to` and retries.
fn seal(
    to: &mut Vec<u8>,
    room: usize,
    mut encode: impl FnMut(&mut [u8]) -> Result<usize, Result<usize, io::Error>>,
) -> io::Result<()> {
    let before = to.len();
    to.resize(before + room, 0);
    loop {
        match encode(&mut to[before..]) {
            Ok(written) => {
                to.truncate(before + written);
                return Ok(());
            }
            Err(Ok(required)) if required > to.len() - before => to.resize(before + required, 0),
            Err(Ok(_)) => {
                return Err(io::Error::other("rustls rejected a buffer of the size that it requested"));
            }
            Err(Err(error)) => return Err(error),
        }
    }
}

fn invalid(error: rustls::Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn unexpected_eof() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the peer closed the connection without a TLS close_notify")
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        let before = buf.filled().len();
        let left = this.plaintext.remaining();
        if !left.is_empty() {
            let now = left.len().min(buf.remaining());
            buf.put_slice(&left[..now]);
            this.plaintext.consume(now);
            return Poll::Ready(Ok(()));
        }
        while buf.filled().len() == before && buf.remaining() > 0 && !this.read_closed {
            let processed = this.poll_process(cx, buf);
            // Before waiting or failing, send any pending ticket, key update or alert. Reading can
            // continue even if that fails.
            if !matches!(processed, Poll::Ready(Ok(_))) {
                let _ = this.poll_send(cx);
            }
            ready!(processed)?;
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        if this.ciphertext.bytes.len() > COALESCED_BYTES_MAX {
            ready!(this.poll_send(cx))?;
        }
        if buf.is_empty() {
            return Poll::Ready(Ok(0));
        }
        let now = &buf[..buf.len().min(RECORD_BYTES)];
        this.encrypt(Some(now))?;
        // The next call sends whatever the transport does not accept now.
        match this.poll_send(cx) {
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            _ => Poll::Ready(Ok(now.len())),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.write_closed && !self.has_failed {
            self.encrypt(None)?;
        }
        self.write_closed = true;
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
