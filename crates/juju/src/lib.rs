//! Compatibility with [Juju](https://github.com/juju/juju) 2.5 to 2.9, which keeps leases in Raft.
//!
//! In Juju, a *controller* manages *models*. A model contains *applications*, and an application
//! runs as *units* on *machines*. An *agent* is the process that acts for one of these. One unit of
//! each application holds its *leadership* lease. One controller agent for each model holds its
//! *singular* lease. [`JujuNamespace`] maps both to Tenure's namespaces.
//!
//! | module | purpose | used by |
//! |---|---|---|
//! | [`apiserver`] | answers Juju's API calls, using the trait [`apiserver::Service`] | `server` |
//! | [`introspection`] | the engine report, the lease report and the revoke form | `server` |
//! | [`lease_log`] | the line format of `lease.log` | `server` |
//! | [`snapshot`] | reads and writes Juju's Raft snapshots | `cli` |
//! | [`agent`] | a client for Juju's API | `loadtest` |
//!
//! The server owns the listening socket, the log files, rate limits and access control.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

pub mod agent;
pub mod apiserver;
pub mod introspection;
mod keys;
pub mod lease_log;
pub mod snapshot;
mod yaml_text;

pub use keys::{JUJU_INSTANCE, JujuNamespace, is_model_uuid, juju_uuid};
