//! The public items of `tenure_client::api::binary`.

use std::error::Error as StdError;

use tenure_client::api::binary::{
    DecodeError, HEADER, VERSION, decode_call, decode_reply, encode_call, encode_reply,
};
use tenure_client::api::wire;

use super::Shared;

constants! {
    HEADER: &str;
    VERSION: &str;
}

growing_enums! {
    DecodeError { Truncated, TrailingBytes(usize), UnknownTag(u8), BadFlag, NotUtf8 }
}

functions! {
    fn decode_call(&[u8]) -> Result<wire::ClientFrame, DecodeError>;
    fn decode_reply(&[u8]) -> Result<wire::ServerFrame, DecodeError>;
    fn encode_call(u64, &wire::Call, &mut Vec<u8>) -> bool;
    fn encode_reply(u64, &wire::Reply, &mut Vec<u8>) -> bool;
}

traits! {
    DecodeError: [Copy + Eq + StdError + Shared];
}
