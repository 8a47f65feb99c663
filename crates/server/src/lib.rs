//! The server process: the sockets, files, clocks and client protocols around one replica.
//!
//! ```text
//! HTTP ─────┐                      ┌─▶ log, snapshots
//! session ──┼─▶ service ─▶ replica ┤
//! Juju ─────┤                      └─▶ lease::Table
//! etcd ─────┘
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `lifecycle` | startup, shutdown, signals and background tasks |
//! | `protocols` | the front ends for clients |
//! | `service` | the single path from a front end to the replica |
//! | `problems` | decides what needs attention, and describes it |
//! | `shards` | the advice that keeps the shares of a pool's workers even |
//! | `metrics`, `diagnostics` | metrics, and the measurements for `tenure doctor` |
//! | `lease_log`, `loss_log` | the log of grants, and the lines about expiries and revokes |
//!
//! The crate [`auth`] decides who may call, and [`member`] has the settings, the folder and the peers.
//!
//! To run a server from a program:
//!
//! ```no_run
//! use member::config::{Config, Flags};
//!
//! let config = Config::load(&Flags { dev: true, ..Flags::default() })?;
//! server::serve(config)?;
//! # Ok::<(), member::error::ServeError>(())
//! ```
//!
//! [`serve`] sets up logging and signal handlers, and blocks until SIGTERM or SIGINT. [`Server`]
//! leaves both to its caller.

#![allow(
    clippy::result_large_err,
    reason = "a Problem is created once per rejected call, and boxing it costs more than moving it"
)]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod diagnostics;
mod lease_log;
mod lifecycle;
mod loss_log;
mod metrics;
#[cfg(any(test, feature = "parsers"))]
#[doc(hidden)]
pub mod parsers;
mod problems;
mod protocols;
mod service;
mod shards;

pub use diagnostics::{CertificateState, Diagnostics, PeerState, Reachability};
pub use lifecycle::process::{serve, serve_with};
pub use lifecycle::run::Server;
pub use protocols::listener::listen::LISTEN_BACKLOG;
pub use protocols::{HistoryEntry, HistoryPage, openapi_json};
