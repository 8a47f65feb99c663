//! Properties of the request decoders, shared by the property tests and `tests/fuzz/`. Not part of a
//! release build.
//!
//! * No body causes a panic, and its messages do not depend on how it is cut into chunks.
//! * An accepted message round-trips in both formats.
//! * An error message fits on a screen, however long the input is.
//!
//! Each function panics if a property is violated, and returns whether some message was accepted.

use bytes::Bytes;
use lease::Namespace;
use lease::keys::Txn;
use serde::Serialize;

use crate::error::Error;
use crate::kv::translate;
use crate::transport::decode::{Request, decode};
use crate::transport::format::Format;
use crate::transport::framing::{REQUEST_BYTES_MAX, Splitter};
use crate::wire;

/// The maximum length of an error message, in bytes.
const REFUSAL_BYTES_MAX: usize = 1_000;

/// The body of a gRPC call. It is also tried as one message without framing.
pub fn grpc(body: &[u8]) -> bool {
    check_body(Format::Grpc, body) | check_message(Format::Grpc, body)
}

/// The body of a call to the JSON gateway.
pub fn json(body: &[u8]) -> bool {
    check_body(Format::Json, body)
}

fn check_body(format: Format, body: &[u8]) -> bool {
    let (messages, end) = split(format, body, body.len().max(1));
    assert_eq!(split(format, body, 3), (messages.clone(), end));
    messages.iter().filter(|message| check_message(format, message)).count() > 0
}

/// The messages of `body`, which arrives in chunks of `chunk_bytes`, and how it ends.
pub(crate) fn split(format: Format, body: &[u8], chunk_bytes: usize) -> (Vec<Bytes>, Result<(), Error>) {
    let (mut splitter, mut chunks, mut messages) =
        (Splitter::new(format, REQUEST_BYTES_MAX), body.chunks(chunk_bytes), Vec::new());
    loop {
        match splitter.pop() {
            Ok(Some(message)) => messages.push(message),
            Ok(None) => match chunks.next() {
                Some(chunk) => splitter.push(chunk),
                None => return (messages, splitter.finish()),
            },
            Err(error) => return (messages, Err(error)),
        }
    }
}

/// Tries the kinds of request that between them have every kind of field.
fn check_message(format: Format, message: &[u8]) -> bool {
    let txn = accept::<wire::TxnRequest>(format, message);
    if let Some(Ok(branch)) = txn.as_ref().map(translate::branch)
        && let Ok(namespace) = Namespace::parse("etcd")
    {
        let _ = Txn::new(namespace, branch);
    }
    txn.is_some()
        | accept::<wire::RangeRequest>(format, message).is_some()
        | accept::<wire::WatchRequest>(format, message).is_some()
        | accept::<wire::LeaseTimeToLiveRequest>(format, message).is_some()
        | accept::<wire::ProclaimRequest>(format, message).is_some()
        | accept::<wire::AuthenticateRequest>(format, message).is_some()
}

fn accept<R: Request + Serialize + PartialEq>(format: Format, message: &[u8]) -> Option<R> {
    match decode::<R>(format, message) {
        Ok(request) => {
            assert!(R::decode(request.encode_to_vec().as_slice()).is_ok_and(|again| again == request));
            assert!(
                decode::<R>(Format::Json, &Format::Json.encode(&request)).is_ok_and(|again| again == request)
            );
            Some(request)
        }
        Err(error) => {
            let text = error.to_string();
            assert!(text.len() <= REFUSAL_BYTES_MAX && !text.contains(char::is_control), "{text:?}");
            None
        }
    }
}
