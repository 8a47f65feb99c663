//! The messages of the service `Watch`.

use prost::Message;
use serde::{Deserialize, Serialize};

use super::json::{self, enumeration, is_default};
use super::kv::{KeyValue, ResponseHeader};

/// One request on a watch stream. The fields are a `oneof`.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchRequest {
    #[prost(message, optional, tag = "1")]
    #[serde(alias = "createRequest", skip_serializing_if = "is_default")]
    pub create_request: Option<WatchCreateRequest>,
    #[prost(message, optional, tag = "2")]
    #[serde(alias = "cancelRequest", skip_serializing_if = "is_default")]
    pub cancel_request: Option<WatchCancelRequest>,
    #[prost(message, optional, tag = "3")]
    #[serde(alias = "progressRequest", skip_serializing_if = "is_default")]
    pub progress_request: Option<Empty>,
}

enumeration! {
    /// A kind of event that a watch leaves out.
    FilterType { NoPut = 0 "NOPUT", NoDelete = 1 "NODELETE" }
}

/// Starts a watch. If `watch_id` is 0, the server chooses the id.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchCreateRequest {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(with = "json::bytes", skip_serializing_if = "is_default")]
    pub key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(alias = "rangeEnd", with = "json::bytes", skip_serializing_if = "is_default")]
    pub range_end: Vec<u8>,
    #[prost(int64, tag = "3")]
    #[serde(alias = "startRevision", with = "json::int", skip_serializing_if = "is_default")]
    pub start_revision: i64,
    #[prost(bool, tag = "4")]
    #[serde(alias = "progressNotify", with = "json::plain", skip_serializing_if = "is_default")]
    pub progress_notify: bool,
    #[prost(enumeration = "FilterType", repeated, tag = "5")]
    #[serde(with = "json::NamedList::<FilterType>", skip_serializing_if = "is_default")]
    pub filters: Vec<i32>,
    #[prost(bool, tag = "6")]
    #[serde(alias = "prevKv", with = "json::plain", skip_serializing_if = "is_default")]
    pub prev_kv: bool,
    #[prost(int64, tag = "7")]
    #[serde(alias = "watchId", with = "json::int", skip_serializing_if = "is_default")]
    pub watch_id: i64,
    #[prost(bool, tag = "8")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub fragment: bool,
}

/// Ends a watch.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchCancelRequest {
    #[prost(int64, tag = "1")]
    #[serde(alias = "watchId", with = "json::int", skip_serializing_if = "is_default")]
    pub watch_id: i64,
}

/// Any request without fields that matter.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
pub struct Empty {}

/// Reports a watch's start, events, progress or end.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchResponse {
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    pub header: Option<ResponseHeader>,
    #[prost(int64, tag = "2")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub watch_id: i64,
    #[prost(bool, tag = "3")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub created: bool,
    #[prost(bool, tag = "4")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub canceled: bool,
    #[prost(int64, tag = "5")]
    #[serde(with = "json::int", skip_serializing_if = "is_default")]
    pub compact_revision: i64,
    #[prost(string, tag = "6")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub cancel_reason: String,
    #[prost(bool, tag = "7")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub fragment: bool,
    #[prost(message, repeated, tag = "11")]
    #[serde(with = "json::plain", skip_serializing_if = "is_default")]
    pub events: Vec<Event>,
}

enumeration! {
    /// What happened to a key.
    EventType { Put = 0 "PUT", Delete = 1 "DELETE" }
}

/// One change of a key.
#[derive(Clone, PartialEq, Message, Serialize, Deserialize)]
#[serde(default)]
pub struct Event {
    #[prost(enumeration = "EventType", tag = "1")]
    #[serde(rename = "type", with = "json::Named::<EventType>", skip_serializing_if = "is_default")]
    pub kind: i32,
    #[prost(message, optional, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    pub kv: Option<KeyValue>,
    #[prost(message, optional, tag = "3")]
    #[serde(skip_serializing_if = "is_default")]
    pub prev_kv: Option<KeyValue>,
}
