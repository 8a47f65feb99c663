//! A member without its clients: its settings, its folder, its store and its peers.
//!
//! ```text
//! setup ─▶ a folder ─▶ config ─▶ data ─▶ store ─▶ replica ◀─ peers ─▶ other members
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`setup`] | creates, joins or restores a cluster |
//! | [`config`], [`data`] | validate the settings and the data folder |
//! | [`store`] | starts the replica on Raft or on PostgreSQL, on its own thread |
//! | [`peers`] | the transport between members |
//! | [`connection_limit`] | the limit of connections, and its default |
//! | [`error`] | why a member cannot start or continue |

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

pub mod connection_limit;
pub mod error;
pub mod peers;
pub mod setup;
pub mod store;

pub mod config;
pub mod data;
