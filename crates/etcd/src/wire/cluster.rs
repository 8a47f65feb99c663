//! The messages of the services `Cluster`, `Maintenance` and `Auth`.

use prost::Message;
use serde::{Deserialize, Serialize};

use super::json::{self, is_default};
use super::kv::ResponseHeader;

/// One member of the cluster.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct Member {
    #[prost(uint64, tag = "1")]
    #[serde(rename = "ID", with = "json::int", skip_serializing_if = "is_default")]
    pub id: u64,
    #[prost(string, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub name: String,
    #[prost(string, repeated, tag = "3")]
    #[serde(rename = "peerURLs", with = "json::plain", skip_serializing_if = "is_default")]
    pub peer_urls: Vec<String>,
    #[prost(string, repeated, tag = "4")]
    #[serde(rename = "clientURLs", with = "json::plain", skip_serializing_if = "is_default")]
    pub client_urls: Vec<String>,
    #[prost(bool, tag = "5")]
    #[serde(rename = "isLearner", with = "json::plain", skip_serializing_if = "is_default")]
    pub is_learner: bool,
}

/// All members.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberListResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(message, repeated, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub members: Vec<Member>,
}

/// The state of one member.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(string, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub version: String,
    #[prost(int64, tag = "3")]
    #[serde(rename = "dbSize", with = "json::int", skip_serializing_if = "is_default")]
    pub db_size: i64,
    #[prost(uint64, tag = "4")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub leader: u64,
    #[prost(uint64, tag = "5")]
    #[serde(rename = "raftIndex", with = "json::int", skip_serializing_if = "is_default")]
    pub raft_index: u64,
    #[prost(uint64, tag = "6")]
    #[serde(rename = "raftTerm", with = "json::int", skip_serializing_if = "is_default")]
    pub raft_term: u64,
    #[prost(uint64, tag = "7")]
    #[serde(rename = "raftAppliedIndex", with = "json::int", skip_serializing_if = "is_default")]
    pub raft_applied_index: u64,
    #[prost(string, repeated, tag = "8")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub errors: Vec<String>,
    #[prost(int64, tag = "9")]
    #[serde(rename = "dbSizeInUse", with = "json::int", skip_serializing_if = "is_default")]
    pub db_size_in_use: i64,
    #[prost(bool, tag = "10")]
    #[serde(rename = "isLearner", with = "json::plain", skip_serializing_if = "is_default")]
    pub is_learner: bool,
}

/// Exchanges a password for a token. `Debug` shows neither field.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[prost(skip_debug)]
#[serde(default)]
pub struct AuthenticateRequest {
    #[prost(string, tag = "1")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub name: String,
    #[prost(string, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub password: String,
}

impl std::fmt::Debug for AuthenticateRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AuthenticateRequest").finish_non_exhaustive()
    }
}

/// The token for later calls. `Debug` does not show it.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[prost(skip_debug)]
#[serde(default)]
pub struct AuthenticateResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(string, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub token: String,
}

impl std::fmt::Debug for AuthenticateResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AuthenticateResponse").finish_non_exhaustive()
    }
}

/// Whether clients need a credential.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct AuthStatusResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(bool, tag = "2")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub enabled: bool,
}
