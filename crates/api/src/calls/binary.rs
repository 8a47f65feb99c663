//! The binary form of the most frequent session frames. All other frames are always JSON.
//!
//! ```text
//! frame = id message
//! message = tag field…  |  BULK count (tag field…)…
//! ```
//!
//! A client may send binary calls if the server's handshake response has the header [`HEADER`] with
//! the value [`VERSION`]. After the first such call, the server may send binary replies.
//! `docs/reference/api.md` specifies the bytes.

mod field;

use super::{Call, ClientFrame, Reply, ServerFrame};
use crate::call::{Claim, Extend, Release};
use crate::frame::Step;
use crate::reply::{Grant, Released};
pub use field::DecodeError;
use field::{Field, read, records};

/// The response header with which a server offers binary frames.
pub const HEADER: &str = "tenure-binary";
/// The value of [`HEADER`] for this format.
pub const VERSION: &str = "1";

const BULK: u8 = 0;
const CLAIM: u8 = 1;
const EXTEND: u8 = 2;
const RELEASE: u8 = 3;
const GRANTED: u8 = 4;
const RELEASED: u8 = 5;
const DELAYABLE_EXTEND: u8 = 6;

// These lists are the wire format. A message that uses a newer field needs a new tag, or
// must be sent as JSON.
records! {
    Claim { namespace, name, holder, instance, seq, ttl_ms, value, deadline_ms; lacks manual }
    Extend { namespace, name, token, instance, ttl_ms, value, deadline_ms; lacks patience_ms }
    Release { namespace, name, token, instance, cooldown_ms, deadline_ms }
    Grant { namespace, name, slot, token, ttl_ms, hold_ms, extend_after_ms, confirmed }
    Released { token }
}

/// Appends a call to `output`. Returns false, and appends nothing, if it has no binary form.
pub fn encode_call(id: u64, call: &Call, output: &mut Vec<u8>) -> bool {
    write_frame(id, output, |output| match call {
        Call::Claim(claim) => !claim.manual && write_tagged(CLAIM, claim, output),
        Call::Extend(extend) => write_extend(extend, output),
        Call::Release(release) => write_tagged(RELEASE, release, output),
        Call::Bulk(steps) => write_bulk(steps, write_step, output),
        _ => false,
    })
}

/// Appends a reply to `output`. Returns false, and appends nothing, if it has no binary form.
pub fn encode_reply(id: u64, reply: &Reply, output: &mut Vec<u8>) -> bool {
    write_frame(id, output, |output| match reply {
        Reply::Bulk(outcomes) => write_bulk(outcomes, write_outcome, output),
        outcome => write_outcome(outcome, output),
    })
}

/// Decodes a call.
///
/// # Errors
/// `bytes` is not exactly one call.
pub fn decode_call(mut bytes: &[u8]) -> Result<ClientFrame, DecodeError> {
    let input = &mut bytes;
    let id = read(input)?;
    let call = match read(input)? {
        CLAIM => Call::Claim(read(input)?),
        EXTEND => Call::Extend(read(input)?),
        DELAYABLE_EXTEND => Call::Extend(read_delayable_extend(input)?),
        RELEASE => Call::Release(read(input)?),
        BULK => Call::Bulk(read_bulk(read_step, input)?),
        tag => return Err(DecodeError::UnknownTag(tag)),
    };
    expect_end(input)?;
    Ok(ClientFrame { id, call })
}

/// Decodes a reply.
///
/// # Errors
/// `bytes` is not exactly one reply.
pub fn decode_reply(mut bytes: &[u8]) -> Result<ServerFrame, DecodeError> {
    let input = &mut bytes;
    let id = read(input)?;
    let reply = match read(input)? {
        BULK => Reply::Bulk(read_bulk(read_outcome, input)?),
        tag => read_outcome(tag, input)?,
    };
    expect_end(input)?;
    Ok(ServerFrame::reply(id, reply))
}

fn write_frame(id: u64, output: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> bool) -> bool {
    let start = output.len();
    id.write(output);
    let has_binary_form = write(output);
    if !has_binary_form {
        output.truncate(start);
    }
    has_binary_form
}

fn write_tagged(tag: u8, record: &impl Field, output: &mut Vec<u8>) -> bool {
    output.push(tag);
    record.write(output);
    true
}

fn write_extend(extend: &Extend, output: &mut Vec<u8>) -> bool {
    let Some(patience_ms) = extend.patience_ms else { return write_tagged(EXTEND, extend, output) };
    write_tagged(DELAYABLE_EXTEND, extend, output);
    patience_ms.write(output);
    true
}

fn read_delayable_extend(input: &mut &[u8]) -> Result<Extend, DecodeError> {
    let extend = read(input)?;
    Ok(Extend { patience_ms: Some(read(input)?), ..extend })
}

fn write_bulk<T>(items: &[T], write: impl Fn(&T, &mut Vec<u8>) -> bool, output: &mut Vec<u8>) -> bool {
    write_tagged(BULK, &(items.len() as u32), output) && items.iter().all(|item| write(item, output))
}

fn write_step(step: &Step, output: &mut Vec<u8>) -> bool {
    match step {
        Step::Claim(claim) => !claim.manual && write_tagged(CLAIM, claim, output),
        Step::Extend(extend) => write_extend(extend, output),
        Step::Release(release) => write_tagged(RELEASE, release, output),
    }
}

fn write_outcome(outcome: &Reply, output: &mut Vec<u8>) -> bool {
    match outcome {
        Reply::Granted(grant) => write_tagged(GRANTED, grant, output),
        Reply::Released(released) => write_tagged(RELEASED, released, output),
        _ => false,
    }
}

fn read_bulk<T>(
    read_item: impl Fn(u8, &mut &[u8]) -> Result<T, DecodeError>,
    input: &mut &[u8],
) -> Result<Vec<T>, DecodeError> {
    // The count is untrusted, so it reserves no memory.
    (0..read::<u32>(input)?).map(|_| read_item(read(input)?, input)).collect()
}

fn read_step(tag: u8, input: &mut &[u8]) -> Result<Step, DecodeError> {
    match tag {
        CLAIM => read(input).map(Step::Claim),
        EXTEND => read(input).map(Step::Extend),
        DELAYABLE_EXTEND => read_delayable_extend(input).map(Step::Extend),
        RELEASE => read(input).map(Step::Release),
        _ => Err(DecodeError::UnknownTag(tag)),
    }
}

fn read_outcome(tag: u8, input: &mut &[u8]) -> Result<Reply, DecodeError> {
    match tag {
        GRANTED => read(input).map(Reply::Granted),
        RELEASED => read(input).map(Reply::Released),
        _ => Err(DecodeError::UnknownTag(tag)),
    }
}

fn expect_end(rest: &[u8]) -> Result<(), DecodeError> {
    if rest.is_empty() { Ok(()) } else { Err(DecodeError::TrailingBytes(rest.len())) }
}
