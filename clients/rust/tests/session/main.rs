//! A session over real sockets, against a mock member.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::result_large_err,
    reason = "a test fails by panicking"
)]

mod authentication;
mod calls;
mod connections;
mod framing;
mod guards;
mod lapse;
mod locks;
mod member;
mod namespaces;
mod watches;
