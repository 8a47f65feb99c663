//! The messages of the services `Lock` and `Election`.

use prost::Message;
use serde::{Deserialize, Serialize};

use super::json::{self, is_default};
use super::kv::{KeyValue, ResponseHeader};

/// Waits for a lock.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LockRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub name: Vec<u8>,
    #[prost(int64, tag = "2")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub lease: i64,
}

/// The caller holds the lock for as long as `key` exists.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LockResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
}

/// Releases a lock.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct UnlockRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
}

/// Waits for the leadership of an election.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct CampaignRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub name: Vec<u8>,
    #[prost(int64, tag = "2")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub lease: i64,
    #[prost(bytes = "vec", tag = "3")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub value: Vec<u8>,
}

/// The caller is the leader.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct CampaignResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub leader: Option<LeaderKey>,
}

/// Identifies one leadership. `rev` is the `create_revision` of `key`.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaderKey {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub name: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(int64, tag = "3")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub rev: i64,
    #[prost(int64, tag = "4")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub lease: i64,
}

/// Asks for the leader of an election.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaderRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub name: Vec<u8>,
}

/// The leader's key and value.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaderResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub kv: Option<KeyValue>,
}

/// Gives up a leadership.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct ResignRequest {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub leader: Option<LeaderKey>,
}

/// Changes the leader's value.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct ProclaimRequest {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub leader: Option<LeaderKey>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub value: Vec<u8>,
}
