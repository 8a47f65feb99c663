//! etcd, for comparison: a temporary cluster and a minimal client.

pub mod client;
pub mod servers;
