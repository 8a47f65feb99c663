//! The PostgreSQL store, with the real binary and real PostgreSQL servers.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod connecting;
mod dumps;
mod failover;
mod first_start;
mod leaseholders;
mod locks;
mod moving;
mod revoked;
mod security;
#[path = "../steps/mod.rs"]
mod steps;
mod support;
mod tls;
mod usage;
