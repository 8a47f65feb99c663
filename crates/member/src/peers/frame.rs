//! Framing between members: a length, a request id and an opaque payload.

use std::io;

use replica::PEER_FRAME_BYTES_MAX;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

const HEAD_BYTES: usize = 12;
/// The read buffer shrinks to this size after a larger frame.
const KEPT_BYTES: usize = 1024 * 1024;

/// Why no frame could be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum FrameError {
    /// The peer closed the connection between two frames.
    #[error("it closed the connection")]
    Closed,
    /// The peer closed the connection in the middle of a frame.
    #[error("the connection was cut in the middle of a frame")]
    Cut,
    /// A frame exceeds the size limit.
    #[error("a frame of {0} bytes was announced; the limit is {PEER_FRAME_BYTES_MAX}")]
    TooLong(u32),
    /// An I/O error.
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
}

/// Reads the next frame into `bytes`, and returns its request id. Not cancel-safe: dropping the
/// future leaves the connection unusable.
pub(super) async fn read(
    from: &mut (impl AsyncRead + Unpin),
    bytes: &mut Vec<u8>,
) -> Result<u64, FrameError> {
    let mut head = [0; HEAD_BYTES];
    let mut have = 0;
    while have < HEAD_BYTES {
        match (from.read(&mut head[have..]).await?, have) {
            (0, 0) => return Err(FrameError::Closed),
            (0, _) => return Err(FrameError::Cut),
            (more, _) => have += more,
        }
    }
    let [a, b, c, d, id @ ..] = head;
    let length = u32::from_le_bytes([a, b, c, d]);
    if length as usize > PEER_FRAME_BYTES_MAX {
        return Err(FrameError::TooLong(length));
    }
    bytes.clear();
    bytes.shrink_to(KEPT_BYTES);
    // Grow the buffer as data arrives, so that an announced length alone allocates nothing.
    let came = from.take(u64::from(length)).read_to_end(bytes).await?;
    if came < length as usize { Err(FrameError::Cut) } else { Ok(u64::from_le_bytes(id)) }
}

/// Writes a frame without flushing. The frame must be within the size limit.
pub(super) async fn write(to: &mut (impl AsyncWrite + Unpin), id: u64, bytes: &[u8]) -> io::Result<()> {
    debug_assert!(bytes.len() <= PEER_FRAME_BYTES_MAX, "a frame of {} bytes", bytes.len());
    let mut head = [0; HEAD_BYTES];
    head[..4].copy_from_slice(&(bytes.len() as u32).to_le_bytes());
    head[4..].copy_from_slice(&id.to_le_bytes());
    to.write_all(&head).await?;
    to.write_all(bytes).await
}
