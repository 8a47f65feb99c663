//! The PostgreSQL store, with the real binary and real PostgreSQL servers.

mod connecting;
mod dumps;
mod etcd_port;
mod failover;
mod first_start;
mod first_token;
mod leaseholders;
mod locks;
mod moving;
mod revoked;
mod security;
pub(crate) mod support;
mod tls;
mod usage;
