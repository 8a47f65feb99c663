//! etcd, for comparison: a temporary cluster and a minimal client.

pub(crate) mod client;
pub(crate) mod servers;
