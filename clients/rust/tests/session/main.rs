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
mod fakes;
mod framing;
mod guards;
mod holders;
mod instances;
mod lapse;
mod leading;
mod locks;
mod member;
mod namespaces;
mod other_cluster;
mod rotation;
mod watches;
