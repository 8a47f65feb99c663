//! A client for Juju's API, for load tests. It logs in, claims and waits like a unit's agent.
//!
//! ```text
//!   caller ── Request ──▶ Connection ── JSON ──▶ WebSocket ── TLS ──▶ /model/UUID/api
//!          ◀── Frame ─────┘ (a task that reads and pings)
//! ```

mod connection;
mod login;
mod tls;
mod wire;

pub use connection::Connection;
pub use login::Login;
pub use tls::connector;
pub use tokio_rustls::TlsConnector;
pub use wire::{Failure, Fault, Frame, Request};

/// The durations that Juju accepts for a leadership claim, in seconds.
pub const CLAIM_SECONDS: std::ops::RangeInclusive<u64> = 5..=300;
