//! [etcd's v3 API](https://etcd.io/docs/v3.5/learning/api/) on Tenure's table, for programs that
//! lock or elect through etcd. docs/reference/etcd.md says what users can rely on.
//!
//! ```text
//!  request ─▶ transport ─▶ router ─▶ kv, leases, locks ─▶ call ─▶ Service::propose ─▶ log
//! response ◀─ gRPC, JSON ◀─ budget ◀─ watch, cluster   ◀─ call ◀─ this member's table
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`wire`] | the messages |
//! | `transport` | bounds, charges and decodes requests, and encodes responses, for both protocols |
//! | `method`, `router` | the paths, and the function that serves each |
//! | `call` | one caller's access to the member: deadline, repeated attempts, headers |
//! | `budget` | bounds the memory of large responses, and encodes them on other threads |
//! | `kv`, `leases`, `watch`, `locks`, `cluster` | etcd's services |
//! | `probes` | the health checks, over HTTP and gRPC |
//! | `error` | etcd's codes and texts |
//!
//! The server owns the socket, the credentials and the audit log. It implements [`Service`].

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod budget;
mod call;
mod cluster;
mod error;
mod key_watch;
mod kv;
mod leases;
mod locks;
mod login;
mod method;
#[cfg(any(test, feature = "parsers"))]
#[doc(hidden)]
pub mod parsers;
mod probes;
mod router;
mod service;
mod transport;
mod watch;
pub mod wire;

pub use router::router;
pub use service::{AccessError, Caller, Contact, Member, Right, Service, Write};
