//! An open WebSocket. It encodes calls, decodes the member's frames, and answers pings.
//!
//! A call takes one write and one read system call, and concurrent calls share them. Each buffer is
//! freed when it is empty. The allocator then passes the same memory, which is still in the CPU's
//! cache, to the next connection.

use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use api::calls::{Call, ClientFrame, ServerFrame};
use api::rules::{FRAME_BYTES_MAX, REPLY_BYTES_MAX};
use api::websocket::{self, Decoder, Message, Opcode, Role};
use api::wire::{Code, Problem};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::tls::{self, Stream};

/// The most bytes that one system call reads.
const READ_BYTES: usize = 8 * 1024;
/// Enough for most calls, so that encoding does not grow the buffer.
const CALL_BYTES: usize = 256;

/// What the member's handshake offers.
#[derive(Clone, Copy)]
pub(crate) struct Offers {
    /// The frames of [`api::calls::binary`].
    pub(super) binary: bool,
    /// The member is full, and offers only a short session.
    pub(crate) is_short: bool,
}

pub(crate) struct Socket {
    stream: Stream,
    decoder: Decoder,
    pub(crate) offers: Offers,
    input: Buffer,
    output: Buffer,
    /// The payload of the latest unanswered ping. Older pings need no pong (RFC 6455, 5.5.3), so a
    /// member that does not read cannot make `output` grow.
    ping: Option<Vec<u8>>,
    /// Whether the TLS layer may still hold written bytes.
    must_flush: bool,
    /// Whether the close frame was queued. No frame may follow it.
    closing: bool,
}

impl Socket {
    /// `received` contains the bytes that followed the handshake's response.
    pub(super) fn new(stream: Stream, offers: Offers, received: Vec<u8>) -> Socket {
        Socket {
            stream,
            decoder: Decoder::new(Role::Client, REPLY_BYTES_MAX),
            offers,
            input: Buffer { bytes: received, start: 0 },
            output: Buffer::default(),
            ping: None,
            must_flush: false,
            closing: false,
        }
    }

    /// Queues a call.
    ///
    /// # Errors
    /// The call is too large or cannot be encoded. Nothing was queued.
    pub(crate) fn send(&mut self, frame: &ClientFrame) -> Result<(), Problem> {
        let mut payload = Vec::with_capacity(CALL_BYTES);
        let is_binary = self.offers.binary
            && api::calls::binary::encode_call(frame.id, &frame.call, &mut payload)
            && fits_as_json(&frame.call, payload.len());
        if !is_binary {
            payload.clear();
            serde_json::to_writer(&mut payload, frame).map_err(|error| {
                Problem::new(Code::BadRequest, format!("cannot serialize the call: {error}"))
            })?;
        }
        if payload.len() > FRAME_BYTES_MAX {
            let message = format!(
                "the frame has {} bytes, and the limit is {FRAME_BYTES_MAX}: split it",
                payload.len()
            );
            return Err(Problem::new(Code::TooLarge, message));
        }
        self.queue(if is_binary { Opcode::Binary } else { Opcode::Text }, &payload);
        Ok(())
    }

    /// Queues a ping.
    pub(crate) fn ping(&mut self) {
        self.queue(Opcode::Ping, &[]);
    }

    /// Queues the close frame, unless that was done before.
    pub(super) fn close(&mut self) {
        self.queue(Opcode::Close, &[]);
        self.closing = true;
    }

    fn queue(&mut self, opcode: Opcode, payload: &[u8]) {
        if self.closing {
            return;
        }
        self.output.bytes.reserve(CALL_BYTES);
        websocket::encode(&mut self.output.bytes, Some(rand::random::<u32>().to_ne_bytes()), |out| {
            out.extend_from_slice(payload);
            opcode
        });
    }

    /// Writes all queued frames.
    pub(super) fn poll_write(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            if self.output.unread().is_empty() {
                let Some(payload) = self.ping.take() else { break };
                self.queue(Opcode::Pong, &payload);
                continue;
            }
            match ready!(Pin::new(&mut self.stream).poll_write(cx, self.output.unread()))? {
                0 => return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
                written => self.output.consume(written),
            }
            self.must_flush = true;
        }
        if self.must_flush {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.must_flush = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Reads the next message. `None` stands for a ping or pong.
    ///
    /// # Errors
    /// Why the connection has ended.
    pub(super) fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<ServerFrame>, String>> {
        loop {
            let Some((length, message)) = self.decoder.decode(self.input.unread()).map_err(unreadable)?
            else {
                ready!(poll_append(&mut self.stream, cx, &mut self.input.bytes))
                    .map_err(|error| tls::cause(&error, None))?;
                continue;
            };
            let frame = match message {
                Message::Text(text) => serde_json::from_str(&text).map(Some).map_err(unreadable),
                Message::Binary(bytes) if self.offers.binary => {
                    api::calls::binary::decode_reply(&bytes).map(Some).map_err(unreadable)
                }
                Message::Binary(_) => Err("an unexpected binary frame".to_owned()),
                Message::Close(_, "") => Err("closed by the server".to_owned()),
                Message::Close(_, reason) => Err(format!("closed by the server: {reason}")),
                Message::Ping(payload) => {
                    self.ping = Some(payload.to_vec());
                    Ok(None)
                }
                Message::Pong => Ok(None),
                Message::Fragment => {
                    self.input.consume(length);
                    continue;
                }
            };
            self.input.consume(length);
            return Poll::Ready(frame);
        }
    }
}

/// Reads once, and appends the bytes. The end of the stream is an error.
pub(super) fn poll_append(
    stream: &mut Stream,
    cx: &mut Context<'_>,
    bytes: &mut Vec<u8>,
) -> Poll<io::Result<()>> {
    let mut space = [MaybeUninit::uninit(); READ_BYTES];
    let mut read = ReadBuf::uninit(&mut space);
    ready!(Pin::new(stream).poll_read(cx, &mut read))?;
    bytes.extend_from_slice(read.filled());
    Poll::Ready(if read.filled().is_empty() { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) })
}

/// Whether a call of this binary size certainly fits into a JSON frame too. Otherwise a retry on a
/// connection without binary frames could be too large, although the first attempt took effect.
fn fits_as_json(call: &Call, binary_bytes: usize) -> bool {
    /// The longest escape of one byte, as in `\u0001`.
    const ESCAPE_BYTES: usize = 6;
    /// An upper bound on the keys, numbers and punctuation of a step, or of the frame around it.
    const STEP_BYTES: usize = 256;
    let steps = if let Call::Bulk(steps) = call { steps.len() } else { 1 };
    binary_bytes * ESCAPE_BYTES + (steps + 1) * STEP_BYTES <= FRAME_BYTES_MAX
}

fn unreadable(error: impl std::fmt::Display) -> String {
    format!("a frame that cannot be read: {error}")
}

/// A queue of bytes that has no allocation while it is empty.
#[derive(Default)]
struct Buffer {
    bytes: Vec<u8>,
    /// The number of consumed bytes: `start <= bytes.len() / 2`.
    start: usize,
}

impl Buffer {
    fn unread(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..]
    }

    fn consume(&mut self, count: usize) {
        self.start += count;
        if self.start > self.bytes.len() / 2 {
            *self = Buffer { bytes: self.unread().to_vec(), start: 0 };
        }
    }
}
