//! The server side of Juju 2.5's API, from the text of a request to the text of its response.
//!
//! A *facade* is a named, versioned group of methods. A *tag* identifies an entity and its kind, as
//! in `unit-mysql-0`.
//!
//! ```text
//!                             ┌ Admin (login) ────────────────────┐
//!  text ─▶ codec ─▶ calls ──▶ ├ LeadershipService, Singular ──────┼─▶ Service
//!                             ├ LeadershipPinning, UpgradeSeries ─┘
//!                             └ Pinger
//! ```
//!
//! All protocols share the same leases. The leadership of application `mysql` in model UUID is the
//! lease `mysql` in the namespace `application-leadership:UUID`. Juju identifies a holder by name
//! only, so all claims use the instance [`crate::JUJU_INSTANCE`].
//!
//! A client can do nothing before it logs in. The token is its only credential, so macaroons,
//! nonces and redirects are not implemented. Neither are facades that are unrelated to leases.

mod calls;
mod codec;
mod connection;
mod errors;
mod facades;
mod leadership;
mod leases;
mod login;
mod pins;
mod secretary;
mod service;
mod singular;
mod tags;

pub use calls::{PendingResponse, Response, respond};
pub use codec::MalformedFrame;
#[doc(hidden)]
pub use codec::check as check_request;
pub use connection::{Connection, Settings};
pub use service::{Change, LoginError, Principal, Service};
