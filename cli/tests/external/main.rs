//! The tests of the binary that need PostgreSQL, PgBouncer, etcd, curl, OpenSSL, strace or util-linux.
//! Run them with `cargo test --test external`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

#[path = "../common/mod.rs"]
mod common;
mod load;
mod operating;
mod postgres;
mod resumption;
mod run;
