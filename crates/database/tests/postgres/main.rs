//! Tests against real PostgreSQL servers, which each test starts for itself. Run them with
//! `cargo test --test external`.
// promise:postgresql

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

mod certificates;
mod connecting;
mod dumps;
mod failover;
mod fencing;
mod like_psql;
mod log;
mod managed;
mod member;
mod projection;
mod registry;
mod released;
mod setup;
mod support;
mod tls;
