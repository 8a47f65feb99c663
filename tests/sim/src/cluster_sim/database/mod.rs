//! A model of PostgreSQL, as far as the engine's statements can observe it.
//!
//! ```text
//!   engine ─▶ client ─▶ connections ─▶ primary ── changes, in order ──▶ standby
//!                            │                                             │ failover
//!                            └─▶ replaced primary: reads only              ▼
//!                                                                     next primary
//! ```
//!
//! * `client` implements the engine's trait, and `connection` delays or loses its statements.
//! * `append` runs the statement that locks, flushes and waits for the standby.
//! * `state` has the database servers, their crashes and their failovers. `tables` has their rows.
//!
//! The model runs no SQL, and all statements except appends are atomic. The tests of the crate
//! `database` and the torture rig cover the real statements.

mod append;
mod client;
mod connection;
mod state;
mod tables;

pub(crate) use client::{CLUSTER_ID, Client};
pub(crate) use connection::DATABASE_HOST;
pub(crate) use state::{Failover, SimDatabase};
