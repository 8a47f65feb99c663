//! Who is calling, and what the caller may do.
//!
//! | module | purpose |
//! |---|---|
//! | [`tls`] | loads and checks certificates, and has the server's TLS stream |
//! | [`identity`] | authentication, authorization, quotas and the audit log |
//! | [`bindings`] | roles for JWTs and for a site's own certificates |
//! | [`https`] | requests to other servers, such as an issuer of JWTs |

#![allow(
    clippy::result_large_err,
    reason = "a Problem is created once per rejected call, and boxing it costs more than moving it"
)]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

pub mod bindings;
pub mod https;

pub mod identity;
pub mod tls;
