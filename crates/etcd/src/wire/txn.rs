//! The messages of transactions.

use prost::Message;
use serde::{Deserialize, Serialize};

use super::json::{self, enumeration, is_default};
use super::kv::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    ResponseHeader,
};

enumeration! {
    /// How the key's field must relate to the operand.
    CompareResult {
        Equal = 0 "EQUAL", Greater = 1 "GREATER", Less = 2 "LESS", NotEqual = 3 "NOT_EQUAL"
    }
}

enumeration! {
    /// The field of the key that is compared.
    CompareTarget {
        Version = 0 "VERSION", Create = 1 "CREATE", Mod = 2 "MOD", Value = 3 "VALUE", Lease = 4 "LEASE"
    }
}

/// A condition on a key, or on all keys of a range. The optional fields are a `oneof`.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct Compare {
    #[prost(enumeration = "CompareResult", tag = "1")]
    #[serde(with = "json::Named::<CompareResult>", skip_serializing_if = "is_default")]
    pub result: i32,
    #[prost(enumeration = "CompareTarget", tag = "2")]
    #[serde(with = "json::Named::<CompareTarget>", skip_serializing_if = "is_default")]
    pub target: i32,
    #[prost(bytes = "vec", tag = "3")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(int64, optional, tag = "4")]
    #[serde(with = "json::some_int", skip_serializing_if = "is_default")]
    pub version: Option<i64>,
    #[prost(int64, optional, tag = "5")]
    #[serde(alias = "createRevision", with = "json::some_int", skip_serializing_if = "is_default")]
    pub create_revision: Option<i64>,
    #[prost(int64, optional, tag = "6")]
    #[serde(alias = "modRevision", with = "json::some_int", skip_serializing_if = "is_default")]
    pub mod_revision: Option<i64>,
    #[prost(bytes = "vec", optional, tag = "7")]
    #[serde(with = "json::some_bytes", skip_serializing_if = "is_default")]
    pub value: Option<Vec<u8>>,
    #[prost(int64, optional, tag = "8")]
    #[serde(with = "json::some_int", skip_serializing_if = "is_default")]
    pub lease: Option<i64>,
    #[prost(bytes = "vec", tag = "64")]
    #[serde(alias = "rangeEnd", with = "json::bytes", skip_serializing_if = "is_default")]
    pub range_end: Vec<u8>,
}

/// One operation of a transaction. The fields are a `oneof`.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct RequestOp {
    #[prost(message, optional, tag = "1")]
    #[serde(alias = "requestRange", skip_serializing_if = "is_default")]
    pub request_range: Option<RangeRequest>,
    #[prost(message, optional, tag = "2")]
    #[serde(alias = "requestPut", skip_serializing_if = "is_default")]
    pub request_put: Option<PutRequest>,
    #[prost(message, optional, tag = "3")]
    #[serde(alias = "requestDeleteRange", skip_serializing_if = "is_default")]
    pub request_delete_range: Option<DeleteRangeRequest>,
    #[prost(message, optional, tag = "4")]
    #[serde(alias = "requestTxn", skip_serializing_if = "is_default")]
    pub request_txn: Option<TxnRequest>,
}

/// The response to one operation. The fields are a `oneof`.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct ResponseOp {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub response_range: Option<RangeResponse>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub response_put: Option<PutResponse>,
    #[prost(message, optional, tag = "3")]
    #[serde(skip_serializing_if = "is_default")]
    pub response_delete_range: Option<DeleteRangeResponse>,
    #[prost(message, optional, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    pub response_txn: Option<TxnResponse>,
}

/// Runs `success` if all compares hold, and `failure` otherwise.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct TxnRequest {
    #[prost(message, repeated, tag = "1")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub success: Vec<RequestOp>,
    #[prost(message, repeated, tag = "3")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub failure: Vec<RequestOp>,
}

/// The responses to the operations that ran.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct TxnResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(bool, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub succeeded: bool,
    #[prost(message, repeated, tag = "3")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub responses: Vec<ResponseOp>,
}
