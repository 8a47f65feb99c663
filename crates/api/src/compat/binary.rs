//! [`crate::calls::binary`] for the frames in [`crate::wire`].

use super::envelopes::{Call, ClientFrame, Reply, ServerFrame};
use crate::calls::binary as current;
pub use crate::calls::binary::{DecodeError, HEADER, VERSION};

/// The position of a frame's tag, after its id.
const TAG_AT: usize = size_of::<u64>();

/// See [`current::encode_call`].
pub fn encode_call(id: u64, call: &Call, output: &mut Vec<u8>) -> bool {
    current::encode_call(id, &call.clone().into(), output)
}

/// See [`current::encode_reply`].
pub fn encode_reply(id: u64, reply: &Reply, output: &mut Vec<u8>) -> bool {
    current::encode_reply(id, &reply.clone().into(), output)
}

/// See [`current::decode_call`].
pub fn decode_call(bytes: &[u8]) -> Result<ClientFrame, DecodeError> {
    current::decode_call(bytes)?.try_into().map_err(|_| DecodeError::UnknownTag(bytes[TAG_AT]))
}

/// See [`current::decode_reply`].
pub fn decode_reply(bytes: &[u8]) -> Result<ServerFrame, DecodeError> {
    current::decode_reply(bytes)?.try_into().map_err(|_| DecodeError::UnknownTag(bytes[TAG_AT]))
}
