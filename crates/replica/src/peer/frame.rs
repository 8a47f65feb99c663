//! The header of every frame between members, and the encoding of basic fields.
//! `raft/peers/wire.rs` draws the layout.

use lease::{BATCH_COMMANDS_MAX, DecodeError};

use crate::codec::Reader;

pub(crate) const VERSION: u8 = 1;

const GROUP: u16 = 0;

/// The size limit of a frame between members. It is well above the largest append or snapshot
/// chunk.
pub const PEER_FRAME_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Why a frame cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The frame uses another version of the peer protocol.
    #[error(
        "a peer sent a frame in protocol version {theirs}, but this program speaks {ours}: upgrade the \
         older member"
    )]
    Version {
        /// The frame's version.
        theirs: u8,
        /// This program's version.
        ours: u8,
    },
    /// It is longer than [`PEER_FRAME_BYTES_MAX`].
    #[error("a frame of {bytes} bytes from a peer; the limit is {PEER_FRAME_BYTES_MAX}")]
    TooLong {
        /// The frame's size.
        bytes: usize,
    },
    /// The frame is malformed.
    #[error("a frame from a peer cannot be read: {0}")]
    Damaged(#[from] DecodeError),
}

pub(crate) fn new_frame() -> Vec<u8> {
    // Most frames of a quiet cluster fit, and need no second allocation.
    let mut to = Vec::with_capacity(256);
    to.push(VERSION);
    to.extend_from_slice(&GROUP.to_le_bytes());
    to
}

pub(crate) fn read_header(bytes: &[u8]) -> Result<Reader<'_>, WireError> {
    if bytes.len() > PEER_FRAME_BYTES_MAX {
        return Err(WireError::TooLong { bytes: bytes.len() });
    }
    let mut from = Reader::new(bytes, "a frame from a peer");
    let theirs = from.u8()?;
    if theirs != VERSION {
        return Err(WireError::Version { theirs, ours: VERSION });
    }
    // Only one group exists so far.
    if from.u16()? != GROUP {
        return Err(from.damaged().into());
    }
    Ok(from)
}

pub(crate) fn expect_end(from: &Reader<'_>) -> Result<(), WireError> {
    if from.is_at_end() { Ok(()) } else { Err(from.damaged().into()) }
}

pub(crate) fn put_u64(number: u64, to: &mut Vec<u8>) {
    to.extend_from_slice(&number.to_le_bytes());
}

// The frame size limit bounds all counts and lengths.
pub(crate) fn put_u32(number: usize, to: &mut Vec<u8>) {
    debug_assert!(u32::try_from(number).is_ok(), "{number} does not fit into a frame");
    to.extend_from_slice(&(number as u32).to_le_bytes());
}

// Texts are validated, and far shorter than 64 KiB.
pub(crate) fn put_text(text: &str, to: &mut Vec<u8>) {
    to.extend_from_slice(&(text.len() as u16).to_le_bytes());
    to.extend_from_slice(text.as_bytes());
}

pub(crate) fn text<T, E>(
    from: &mut Reader<'_>,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Result<T, DecodeError> {
    let length = usize::from(from.u16()?);
    let text = std::str::from_utf8(from.take(length)?).map_err(|_| from.damaged())?;
    parse(text).map_err(|_| from.damaged())
}

pub(crate) fn put_option<T>(value: Option<&T>, to: &mut Vec<u8>, put: impl Fn(&T, &mut Vec<u8>)) {
    to.push(u8::from(value.is_some()));
    if let Some(value) = value {
        put(value, to);
    }
}

pub(crate) fn option<T>(
    from: &mut Reader<'_>,
    read: impl Fn(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<Option<T>, DecodeError> {
    if from.flag()? { read(from).map(Some) } else { Ok(None) }
}

/// Prefixes the output of `put` with its length.
pub(crate) fn put_sized(to: &mut Vec<u8>, put: impl FnOnce(&mut Vec<u8>)) {
    let at = to.len();
    put_u32(0, to);
    put(to);
    let length = (to.len() - at - 4) as u32;
    to[at..at + 4].copy_from_slice(&length.to_le_bytes());
}

pub(crate) fn sized<T>(
    from: &mut Reader<'_>,
    read: impl Fn(Reader<'_>) -> Result<T, DecodeError>,
) -> Result<T, DecodeError> {
    let length = from.u32()? as usize;
    read(Reader::new(from.take(length)?, "an answer from a peer"))
}

/// Decodes a counted list. The count is untrusted, so the remaining bytes limit the preallocation.
pub(crate) fn many<T>(
    from: &mut Reader<'_>,
    read: impl Fn(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    let count = from.u32()? as usize;
    let mut values =
        Vec::with_capacity(count.min(BATCH_COMMANDS_MAX).min(4 * from.remaining() / size_of::<T>()));
    for _ in 0..count {
        values.push(read(from)?);
    }
    Ok(values)
}
