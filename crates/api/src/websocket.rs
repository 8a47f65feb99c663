//! WebSocket framing ([RFC 6455], section 5) without I/O, for the server and the Rust client.
//!
//! Messages are decoded and encoded in the caller's buffers, so a connection needs no buffer of its
//! own. The caller performs the opening handshake, and answers pings and close frames. Extensions
//! are not supported.
//!
//! [RFC 6455]: https://www.rfc-editor.org/rfc/rfc6455#section-5

use std::borrow::Cow;

const FINAL: u8 = 0x80;
const RESERVED: u8 = 0x70;
const OPCODE: u8 = 0x0f;
/// The bit that the opcodes of control frames have.
const CONTROL: u8 = 0x08;
const MASKED: u8 = 0x80;

const CONTINUATION: u8 = 0;
const TEXT: u8 = Opcode::Text as u8;
const BINARY: u8 = Opcode::Binary as u8;
const CLOSE: u8 = Opcode::Close as u8;
const PING: u8 = Opcode::Ping as u8;
const PONG: u8 = Opcode::Pong as u8;

/// The longest payload without an extended length, and the limit for control frames.
const SHORT_BYTES_MAX: usize = 125;
const LENGTH_16: u8 = 126;
const LENGTH_64: u8 = 127;

/// The type of an outgoing frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opcode {
    /// UTF-8 text.
    Text = 1,
    /// Any bytes.
    Binary = 2,
    /// The payload is empty, or a big-endian status code and a reason.
    Close = 8,
    /// A request for a pong.
    Ping = 9,
    /// The payload repeats that of the ping.
    Pong = 10,
}

/// The local end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Receives unmasked frames.
    Client,
    /// Receives masked frames.
    Server,
}

/// The result of one incoming frame.
#[derive(Debug, PartialEq, Eq)]
pub enum Message<'a> {
    /// A complete text message.
    Text(Cow<'a, str>),
    /// A complete binary message.
    Binary(Cow<'a, [u8]>),
    /// The peer expects a pong with this payload.
    Ping(&'a [u8]),
    /// The peer is alive.
    Pong,
    /// The peer closes the connection, with this status code and reason.
    Close(Option<u16>, &'a str),
    /// A part of a message. The decoder keeps it until the last part arrives.
    Fragment,
}

/// An invalid frame. The connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The message exceeds the decoder's limit.
    #[error("a frame of {size} bytes is over the limit, {limit}: send it in parts")]
    TooLarge {
        /// The announced size in bytes, including earlier fragments.
        size: u64,
        /// The limit in bytes.
        limit: usize,
    },
    /// A text message or a close reason is not UTF-8.
    #[error("a text frame is not UTF-8: send JSON in UTF-8")]
    NotUtf8,
    /// The frame violates RFC 6455.
    #[error("WebSocket protocol error: {0}")]
    Protocol(&'static str),
}

/// Decodes the incoming frames of one connection.
#[derive(Debug)]
pub struct Decoder {
    role: Role,
    bytes_max: usize,
    /// The opcode and payload of an incomplete fragmented message.
    fragments: Option<(u8, Vec<u8>)>,
}

struct Header {
    /// The flags and the opcode.
    first: u8,
    mask: Option<[u8; 4]>,
    header_bytes: usize,
    payload_bytes: u64,
}

impl Header {
    /// Returns `None` if the header is incomplete.
    fn parse(input: &[u8]) -> Option<Header> {
        let (&[first, second], rest) = input.split_first_chunk()?;
        let (payload_bytes, rest) = match second & !MASKED {
            LENGTH_16 => (u16::from_be_bytes(*rest.first_chunk()?).into(), &rest[2..]),
            LENGTH_64 => (u64::from_be_bytes(*rest.first_chunk()?), &rest[8..]),
            short => (short.into(), rest),
        };
        let (mask, rest) =
            if second & MASKED == 0 { (None, rest) } else { (Some(*rest.first_chunk()?), &rest[4..]) };
        Some(Header { first, mask, header_bytes: input.len() - rest.len(), payload_bytes })
    }
}

impl Decoder {
    /// Creates a decoder for messages of up to `bytes_max` bytes.
    pub fn new(role: Role, bytes_max: usize) -> Decoder {
        Decoder { role, bytes_max, fragments: None }
    }

    /// Decodes the first frame of `input` in place, and returns its length and message. Returns
    /// `None`, and changes nothing, if the frame is incomplete.
    ///
    /// # Errors
    /// The frame is invalid. An invalid header is reported before its payload arrives.
    pub fn decode<'a>(&mut self, input: &'a mut [u8]) -> Result<Option<(usize, Message<'a>)>, FrameError> {
        let Some(header) = Header::parse(input) else { return Ok(None) };
        self.check(&header)?;
        let length = header.payload_bytes as usize;
        let Some(payload) = input[header.header_bytes..].get_mut(..length) else { return Ok(None) };
        apply_mask(payload, header.mask);
        let message = match (header.first & OPCODE, header.first & FINAL != 0) {
            (PING, _) => Message::Ping(payload),
            (PONG, _) => Message::Pong,
            (CLOSE, _) => close(payload)?,
            (TEXT, true) => Message::Text(Cow::Borrowed(text(payload)?)),
            (BINARY, true) => Message::Binary(Cow::Borrowed(payload)),
            (opcode, is_final) => self.add_fragment(opcode, payload, is_final)?,
        };
        Ok(Some((header.header_bytes + length, message)))
    }

    fn check(&self, header: &Header) -> Result<(), FrameError> {
        let earlier = self.fragments.as_ref().filter(|_| header.first & CONTROL == 0);
        let size = header.payload_bytes.saturating_add(earlier.map_or(0, |(_, bytes)| bytes.len() as u64));
        if size > self.bytes_max as u64 {
            return Err(FrameError::TooLarge { size, limit: self.bytes_max });
        }
        Err(FrameError::Protocol(match header.first & OPCODE {
            _ if header.first & RESERVED != 0 => "a reserved bit is set",
            _ if header.mask.is_some() != (self.role == Role::Server) => {
                "a client must mask its frames, and a server must not"
            }
            CLOSE | PING | PONG if header.first & FINAL == 0 => "a control frame is fragmented",
            CLOSE | PING | PONG if size > SHORT_BYTES_MAX as u64 => "a control frame exceeds 125 bytes",
            TEXT | BINARY if earlier.is_some() => "a message starts before the previous one has ended",
            CONTINUATION if earlier.is_none() => "a continuation frame has no message to continue",
            CONTINUATION | TEXT | BINARY | CLOSE | PING | PONG => return Ok(()),
            _ => "the opcode is reserved",
        }))
    }

    fn add_fragment(
        &mut self,
        opcode: u8,
        payload: &[u8],
        is_final: bool,
    ) -> Result<Message<'static>, FrameError> {
        self.fragments.get_or_insert((opcode, Vec::new())).1.extend_from_slice(payload);
        Ok(match self.fragments.take_if(|_| is_final) {
            None => Message::Fragment,
            Some((TEXT, bytes)) => {
                Message::Text(String::from_utf8(bytes).or(Err(FrameError::NotUtf8))?.into())
            }
            Some((_, bytes)) => Message::Binary(bytes.into()),
        })
    }
}

fn text(payload: &[u8]) -> Result<&str, FrameError> {
    str::from_utf8(payload).or(Err(FrameError::NotUtf8))
}

fn close(payload: &[u8]) -> Result<Message<'_>, FrameError> {
    match payload.split_first_chunk().map(|(code, reason)| (u16::from_be_bytes(*code), reason)) {
        None if payload.is_empty() => Ok(Message::Close(None, "")),
        Some((code @ (1000..=1003 | 1007..=1014 | 3000..=4999), reason)) => {
            Ok(Message::Close(Some(code), text(reason)?))
        }
        _ => Err(FrameError::Protocol("a close frame has an invalid status code")),
    }
}

/// Appends one unfragmented frame to `output`. `write` appends the payload and returns its type. A
/// client must pass a new random `mask` for each frame, and a server `None`.
pub fn encode(output: &mut Vec<u8>, mask: Option<[u8; 4]>, write: impl FnOnce(&mut Vec<u8>) -> Opcode) {
    let start = output.len();
    output.extend_from_slice(&[0, 0]);
    if let Some(mask) = &mask {
        output.extend_from_slice(mask);
    }
    let payload = output.len();
    let opcode = write(output);
    apply_mask(&mut output[payload..], mask);
    let length = output.len() - payload;
    let digits = (length as u64).to_be_bytes();
    let (short, extended) = match length {
        ..=SHORT_BYTES_MAX => (length as u8, &digits[8..]),
        _ if length <= u16::MAX.into() => (LENGTH_16, &digits[6..]),
        _ => (LENGTH_64, &digits[..]),
    };
    output[start] = FINAL | opcode as u8;
    output[start + 1] = short | mask.map_or(0, |_| MASKED);
    if !extended.is_empty() {
        output.splice(start + 2..start + 2, extended.iter().copied());
    }
}

fn apply_mask(payload: &mut [u8], mask: Option<[u8; 4]>) {
    let Some(mask) = mask else { return };
    let (words, rest) = payload.as_chunks_mut();
    for word in words {
        *word = (u32::from_ne_bytes(*word) ^ u32::from_ne_bytes(mask)).to_ne_bytes();
    }
    for (byte, mask) in rest.iter_mut().zip(mask) {
        *byte ^= mask;
    }
}
