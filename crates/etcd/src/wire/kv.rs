//! The messages of the service `KV`, except for transactions.

use prost::Message;
use serde::{Deserialize, Serialize};

use super::json::{self, enumeration, is_default};

/// Identifies the member and the revision that a response comes from.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct ResponseHeader {
    #[prost(uint64, tag = "1")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub cluster_id: u64,
    #[prost(uint64, tag = "2")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub member_id: u64,
    #[prost(int64, tag = "3")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub revision: i64,
    #[prost(uint64, tag = "4")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub raft_term: u64,
}

/// A key, its value and its revisions.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(int64, tag = "2")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub create_revision: i64,
    #[prost(int64, tag = "3")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub mod_revision: i64,
    #[prost(int64, tag = "4")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub version: i64,
    #[prost(bytes = "vec", tag = "5")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub value: Vec<u8>,
    #[prost(int64, tag = "6")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub lease: i64,
}

enumeration! {
    /// The direction in which a range is sorted.
    SortOrder { None = 0 "NONE", Ascend = 1 "ASCEND", Descend = 2 "DESCEND" }
}

enumeration! {
    /// The field by which a range is sorted.
    SortTarget {
        Key = 0 "KEY", Version = 1 "VERSION", Create = 2 "CREATE", Mod = 3 "MOD", Value = 4 "VALUE"
    }
}

/// Reads `key`, or the keys from `key` to just before `range_end`.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(alias = "rangeEnd", with = "json::bytes", skip_serializing_if = "is_default")]
    pub range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub limit: i64,
    #[prost(int64, tag = "4")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub revision: i64,
    #[prost(enumeration = "SortOrder", tag = "5")]
    #[serde(alias = "sortOrder", with = "json::Named::<SortOrder>", skip_serializing_if = "is_default")]
    pub sort_order: i32,
    #[prost(enumeration = "SortTarget", tag = "6")]
    #[serde(alias = "sortTarget", with = "json::Named::<SortTarget>", skip_serializing_if = "is_default")]
    pub sort_target: i32,
    #[prost(bool, tag = "7")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub serializable: bool,
    #[prost(bool, tag = "8")]
    #[serde(alias = "keysOnly", with = "json::plain", skip_serializing_if = "is_default")]
    pub keys_only: bool,
    #[prost(bool, tag = "9")]
    #[serde(alias = "countOnly", with = "json::plain", skip_serializing_if = "is_default")]
    pub count_only: bool,
    #[prost(int64, tag = "10")]
    #[serde(alias = "minModRevision", with = "json::int", skip_serializing_if = "is_default")]
    pub min_mod_revision: i64,
    #[prost(int64, tag = "11")]
    #[serde(alias = "maxModRevision", with = "json::int", skip_serializing_if = "is_default")]
    pub max_mod_revision: i64,
    #[prost(int64, tag = "12")]
    #[serde(alias = "minCreateRevision", with = "json::int", skip_serializing_if = "is_default")]
    pub min_create_revision: i64,
    #[prost(int64, tag = "13")]
    #[serde(alias = "maxCreateRevision", with = "json::int", skip_serializing_if = "is_default")]
    pub max_create_revision: i64,
}

/// `count` is the number of keys in the range, before the filters and the limit.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct RangeResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(message, repeated, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub kvs: Vec<KeyValue>,
    #[prost(bool, tag = "3")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub more: bool,
    #[prost(int64, tag = "4")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub count: i64,
}

/// Writes a key.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub value: Vec<u8>,
    #[prost(int64, tag = "3")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub lease: i64,
    #[prost(bool, tag = "4")]
    #[serde(alias = "prevKv", with = "json::plain", skip_serializing_if = "is_default")]
    pub prev_kv: bool,
    #[prost(bool, tag = "5")]
    #[serde(alias = "ignoreValue", with = "json::plain", skip_serializing_if = "is_default")]
    pub ignore_value: bool,
    #[prost(bool, tag = "6")]
    #[serde(alias = "ignoreLease", with = "json::plain", skip_serializing_if = "is_default")]
    pub ignore_lease: bool,
}

/// The header has the write's revision.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct PutResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub prev_kv: Option<KeyValue>,
}

/// Deletes a key or a range.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct DeleteRangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(alias = "rangeEnd", with = "json::bytes", skip_serializing_if = "is_default")]
    pub range_end: Vec<u8>,
    #[prost(bool, tag = "3")]
    #[serde(alias = "prevKv", with = "json::plain", skip_serializing_if = "is_default")]
    pub prev_kv: bool,
}

/// The number of deleted keys and, on request, the keys.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct DeleteRangeResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(int64, tag = "2")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub deleted: i64,
    #[prost(message, repeated, tag = "3")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub prev_kvs: Vec<KeyValue>,
}

/// Asks to discard the history below a revision.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct CompactionRequest {
    #[prost(int64, tag = "1")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub revision: i64,
    #[prost(bool, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub physical: bool,
}

/// Any response that has only a header.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct HeaderResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
}
