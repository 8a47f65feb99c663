//! Decodes one request.
//!
//! Two bytes of protobuf can declare an operation, which takes hundreds of bytes in memory. So a
//! transaction's items are counted first, without any allocation. `framing` does that for JSON.

use std::fmt::Display;

use lease::TXN_DEPTH_MAX;
use lease::keys::InvalidTxn;
use prost::Message;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use serde::de::DeserializeOwned;

use super::format::Format;
use crate::error::Error;
use crate::wire;

/// Compares and operations of a transaction, over all its levels and sides.
pub(crate) const TXN_ITEMS_MAX: usize = 1_024;
/// Characters of a decoder's error, which may quote the input.
const REASON_CHARS_MAX: usize = 200;

/// A message that clients send.
pub(crate) trait Request: Message + DeserializeOwned + Default {
    /// Rejects protobuf that would take much more memory than its own size.
    fn check_size(_protobuf: &[u8]) -> Result<(), Error> {
        Ok(())
    }

    /// Its compares and operations, over all levels and sides.
    fn items(&self) -> usize {
        0
    }
}

impl Request for wire::AuthenticateRequest {}
impl Request for wire::CampaignRequest {}
impl Request for wire::DeleteRangeRequest {}
impl Request for wire::Empty {}
impl Request for wire::LeaderRequest {}
impl Request for wire::LeaseGrantRequest {}
impl Request for wire::LeaseKeepAliveRequest {}
impl Request for wire::LeaseRevokeRequest {}
impl Request for wire::LeaseTimeToLiveRequest {}
impl Request for wire::LockRequest {}
impl Request for wire::ProclaimRequest {}
impl Request for wire::PutRequest {}
impl Request for wire::RangeRequest {}
impl Request for wire::ResignRequest {}
impl Request for wire::UnlockRequest {}
impl Request for wire::WatchRequest {}

impl Request for wire::TxnRequest {
    fn check_size(protobuf: &[u8]) -> Result<(), Error> {
        count_items(protobuf, 1, &mut 0)
    }

    fn items(&self) -> usize {
        let operations = self.success.iter().chain(&self.failure);
        self.compare.len()
            + operations.map(|it| 1 + it.request_txn.as_ref().map_or(0, Request::items)).sum::<usize>()
    }
}

/// Decodes a message that `framing` has split off.
pub(crate) fn decode<R: Request>(format: Format, message: &[u8]) -> Result<R, Error> {
    if format == Format::Grpc {
        R::check_size(message)?;
        R::decode(message).map_err(malformed)
    } else {
        serde_json::from_slice(message).map_err(malformed)
    }
}

fn count_items(mut txn: &[u8], level: usize, items: &mut usize) -> Result<(), Error> {
    const COMPARE: u32 = 1;
    const FAILURE: u32 = 3;
    const REQUEST_TXN: u32 = 4;
    if level > TXN_DEPTH_MAX {
        return Err(InvalidTxn::TooDeep.into());
    }
    while let Some((tag, mut item)) = next_submessage(&mut txn)? {
        if tag > FAILURE {
            continue;
        }
        *items += 1;
        if *items > TXN_ITEMS_MAX {
            return Err(Error::TooManyOperations);
        }
        while tag != COMPARE
            && let Some((kind, request)) = next_submessage(&mut item)?
        {
            if kind == REQUEST_TXN {
                count_items(request, level + 1, items)?;
            }
        }
    }
    Ok(())
}

/// The tag and bytes of the next length-delimited field of `message`.
fn next_submessage<'a>(message: &mut &'a [u8]) -> Result<Option<(u32, &'a [u8])>, Error> {
    while !message.is_empty() {
        let (tag, kind) = decode_key(message).map_err(malformed)?;
        if kind == WireType::LengthDelimited {
            let length = usize::try_from(decode_varint(message).map_err(malformed)?).map_err(malformed)?;
            let field = message.split_off(..length).ok_or_else(|| malformed("a field is cut short"))?;
            return Ok(Some((tag, field)));
        }
        skip_field(kind, tag, message, DecodeContext::default()).map_err(malformed)?;
    }
    Ok(None)
}

fn malformed(why: impl Display) -> Error {
    let why: String = why.to_string().chars().take(REASON_CHARS_MAX).collect();
    Error::Invalid(format!("the request is malformed: {why}"))
}
