//! The tests of a server that need PostgreSQL, promtool, tar, `ip` or `unshare`. Run them with
//! `cargo test --test external`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod monitoring;
#[path = "../observe.rs"]
mod observe;
mod upgrade;
mod vanished;
