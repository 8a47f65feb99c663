//! The messages between Tenure's clients and servers: calls, replies, pushes and errors.
//!
//! HTTP and the session WebSocket use the same messages. Over HTTP, a call is a request to a path
//! under `/v1`, with a struct such as [`wire::Claim`] as its body or query. The response is a struct
//! such as [`wire::Grant`], or `{"error": Problem}` with the status of its [`wire::Code`]. On a
//! session (`/v1/session`), each text frame is one JSON object:
//!
//! ```text
//! to the server    {"id":7,"call":{"claim":{"name":"db/primary","holder":"h1","ttl_ms":15000}}}
//! to the client    {"id":7,"reply":{"granted":{"token":"41",…}}}
//!                  {"id":8,"reply":{"error":{"code":"held",…}}}
//!                  {"push":{"going":{"why":"draining",…}}}
//! ```
//!
//! Conventions:
//! * Tokens and other 64-bit values are decimal strings, because JSON numbers lose digits above
//!   2^53.
//! * A duration is a whole number of milliseconds, in a field named `…_ms`.
//! * An unknown field in a request is rejected by name, so that a misspelt option is noticed.
//! * Replies arrive in any order. The `id` matches a reply to its call.
//!
//! [`calls`] has the calls and replies, and [`wire`] has their payloads.
//! [`calls::binary`] has a faster encoding of the most frequent frames.
//!
//! This crate has no logic: the server validates names and computes times.
//!
//! The default feature `openapi` derives an OpenAPI schema for each message. The doc comments of
//! the messages become the descriptions in `docs/openapi.json`.

mod call;
pub mod calls;
mod claim_all;
mod debug;
mod decimal;
mod event;
mod frame;
mod inspect;
mod jobs;
mod members;
mod namespaces;
mod problem;
mod problem_list;
mod read;
mod recent;
mod reply;
mod runs;
mod schedule;
mod search;
mod span;
mod status;
mod subscriptions;
mod timing;
mod tokens;
// Shared by the server and the Rust client. Not a stable interface.
#[doc(hidden)]
pub mod websocket;
pub mod wire;

pub use lease as rules;

/// The version of the API that this crate speaks: the `/v1` of every path.
pub const VERSION: u32 = 1;

// A macro, because `concat!` accepts only literals.
macro_rules! port {
    () => {
        7400
    };
}

/// The default client port.
pub const PORT_DEFAULT: u16 = port!();

/// The default address on which a server listens and to which a client connects.
pub const ADDRESS_DEFAULT: &str = concat!("127.0.0.1:", port!());

/// The namespace of a call that names none.
pub const NAMESPACE_DEFAULT: &str = "default";

fn namespace_default() -> String {
    NAMESPACE_DEFAULT.to_owned()
}
