//! etcd's messages, in protobuf and in the JSON of its gateway.
//!
//! Names and field numbers are those of
//! [etcd's API](https://etcd.io/docs/v3.5/dev-guide/api_reference_v3/). Decoding skips all other
//! fields. The members of a `oneof` are optional fields, which have the same encoding.

#![allow(missing_docs, reason = "etcd's API reference defines the fields")]

mod cluster;
mod json;
mod kv;
mod lease;
mod lock;
mod txn;
mod watch;

pub use self::cluster::*;
pub use self::kv::*;
pub use self::lease::*;
pub use self::lock::*;
pub use self::txn::*;
pub use self::watch::*;

pub type AlarmResponse = HeaderResponse;
pub type CompactionResponse = HeaderResponse;
pub type DefragmentResponse = HeaderResponse;
pub type LeaseLeasesRequest = Empty;
pub type LeaseRevokeResponse = HeaderResponse;
pub type MemberListRequest = Empty;
pub type ProclaimResponse = HeaderResponse;
pub type ResignResponse = HeaderResponse;
pub type StatusRequest = Empty;
pub type UnlockResponse = HeaderResponse;
pub type WatchProgressRequest = Empty;
