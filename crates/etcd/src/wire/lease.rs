//! The messages of the service `Lease`. A TTL is in whole seconds.

use prost::Message;
use serde::{Deserialize, Serialize};

use super::json::{self, is_default};
use super::kv::ResponseHeader;

/// Creates a lease. If `id` is 0, the server chooses it.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseGrantRequest {
    #[prost(int64, tag = "1")]
    #[serde(rename = "TTL", with = "json::int", skip_serializing_if = "is_default")]
    pub ttl: i64,
    #[prost(int64, tag = "2")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
}

/// The new lease. `error` is always empty.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseGrantResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(int64, tag = "2")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
    #[prost(int64, tag = "3")]
    #[serde(rename = "TTL", with = "json::int", skip_serializing_if = "is_default")]
    pub ttl: i64,
    #[prost(string, tag = "4")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub error: String,
}

/// Ends a lease, and deletes its keys.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseRevokeRequest {
    #[prost(int64, tag = "1")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
}

/// Renews a lease.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseKeepAliveRequest {
    #[prost(int64, tag = "1")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
}

/// `ttl` is 0 if the lease is gone.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseKeepAliveResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(int64, tag = "2")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
    #[prost(int64, tag = "3")]
    #[serde(rename = "TTL", with = "json::int", skip_serializing_if = "is_default")]
    pub ttl: i64,
}

/// Looks up a lease and, on request, its keys.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseTimeToLiveRequest {
    #[prost(int64, tag = "1")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
    #[prost(bool, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub keys: bool,
}

/// `ttl` is the remaining time, or -1 if the lease is gone.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseTimeToLiveResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(int64, tag = "2")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
    #[prost(int64, tag = "3")]
    #[serde(rename = "TTL", with = "json::int", skip_serializing_if = "is_default")]
    pub ttl: i64,
    #[prost(int64, tag = "4")]
    #[serde(rename = "grantedTTL", with = "json::int", skip_serializing_if = "is_default")]
    pub granted_ttl: i64,
    #[prost(bytes = "vec", repeated, tag = "5")]
    #[serde(with = "json::byte_list", skip_serializing_if = "is_default")]
    pub keys: Vec<Vec<u8>>,
}

/// One lease of a list.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseStatus {
    #[prost(int64, tag = "1")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: i64,
}

/// All leases.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct LeaseLeasesResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(message, repeated, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub leases: Vec<LeaseStatus>,
}
