//! Redis, for comparison: a temporary server and a minimal client.

pub(crate) mod client;
pub(crate) mod server;
