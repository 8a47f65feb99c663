//! The encodings of a message.

use prost::Message;
use serde::Serialize;

/// The bytes before a gRPC message: a compression flag, and its length.
pub(crate) const GRPC_PREFIX_BYTES: usize = 5;

/// How the messages of one call are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Grpc,
    /// A single JSON object.
    Json,
    /// One line `{"result":…}` for each response.
    JsonStream,
}

impl Format {
    /// Encodes a response, with its framing.
    pub(crate) fn encode(self, message: &(impl Message + Serialize)) -> Vec<u8> {
        let (before, after) = match self {
            Format::Grpc => return grpc_frame(message),
            Format::Json => ("", ""),
            Format::JsonStream => ("{\"result\":", "}\n"),
        };
        let mut bytes = Vec::with_capacity(256);
        bytes.extend_from_slice(before.as_bytes());
        // A vector accepts every write, and the messages have no maps.
        let _ = serde_json::to_writer(&mut bytes, message);
        bytes.extend_from_slice(after.as_bytes());
        bytes
    }
}

fn grpc_frame(message: &impl Message) -> Vec<u8> {
    let length = message.encoded_len();
    let mut bytes = Vec::with_capacity(GRPC_PREFIX_BYTES + length);
    bytes.push(0);
    // The limits of a response are far below 4 GiB.
    bytes.extend_from_slice(&(length as u32).to_be_bytes());
    // A vector grows as needed.
    let _ = message.encode(&mut bytes);
    bytes
}
