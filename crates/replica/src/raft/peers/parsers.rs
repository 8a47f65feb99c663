//! Fuzz targets: an accepted frame or payload must encode to the same bytes. See
//! [`crate::parsers`].

use openraft::async_runtime::AsyncRuntime;

use super::wire::{Reply, Request};
use crate::codec::{decode_payload, encode_payload};

/// Checks the decoder of requests between members.
pub fn request<R: AsyncRuntime>(bytes: &[u8]) -> bool {
    let Ok(request) = Request::<R>::decode(bytes) else { return false };
    assert!(request.encode() == bytes, "{bytes:?} was accepted as {request:?}");
    true
}

/// Checks the decoder of replies between members.
pub fn reply<R: AsyncRuntime>(bytes: &[u8]) -> bool {
    let Ok(reply) = Reply::<R>::decode(bytes) else { return false };
    assert!(reply.encode() == bytes, "{bytes:?} was accepted as {reply:?}");
    true
}

/// Checks the decoder of entry payloads.
pub fn payload(bytes: &[u8]) -> bool {
    let Ok(payload) = decode_payload(bytes) else { return false };
    let mut again = Vec::new();
    encode_payload(&payload, &mut again);
    assert!(again == bytes, "{bytes:?} was accepted as {payload:?}");
    true
}
