//! For programs that hold leases: a [`Session`] with many leases and many calls in flight on one
//! connection.
//!
//! ```text
//!     program ──▶ Session ──mailbox──▶ task ──▶ Machine (pure) ──▶ frames ──▶ member
//!        ▲                              │                                       │
//!        └───────── outcome, Grant ◀────┴──────────── replies ◀─────────────────┘
//! ```
//!
//! A session is one task and one connection; leases and calls on it cost map entries. What to send,
//! believe and report is decided by [`machine::Machine`], which reads no clock and owns no socket;
//! the task carries.
//!
//! What it promises:
//! * [`Grant::is_held`] is true only before the instant that the cluster's answer allows, counted
//!   on this machine's faster clock from before the answered attempt left; and never again once a
//!   release was asked for.
//! * A session stays with the cluster that it first reached: no two clusters grant it one lease.
//! * A call that may have had an effect ends as [`Error::Unknown`] at worst, never as a false no.
//! * What a lost answer may have won is looked for and released.
//! * A [`Guard`] keeps its lease, says when it is lost at the very instant at which belief ends,
//!   and why.
//!
//! * A [`Watcher`] gives each event once and in order, over any number of connections, or says that
//!   it cannot.

#![allow(
    clippy::result_large_err,
    reason = "a failure carries the member's whole problem, and to move it costs nothing beside the round trip"
)]

mod backoff;
mod belief;
mod call;
mod clock;
#[doc(hidden)]
pub mod compat;
mod endpoint;
mod environment;
mod error;
mod feed;
mod fetch;
mod grant;
mod guard;
mod loss;
pub mod machine;
mod mailbox;
mod operations;
mod options;
mod session;
mod task;
mod tls;
mod token;
mod transport;
mod validity;
mod watcher;

pub use api;
pub use api::{
    Checked, Code, Count, Counted, Ends, Event, Free, History, Kind, Lease, List, NAMESPACE_DEFAULT, Page,
    Pin, Problem, Revoke, Unpin, Watch, What,
};
pub use call::*;
pub use clock::{Clock, HolderClock, Instant};
pub use endpoint::{Endpoint, InvalidEndpoint, PORT_DEFAULT};
pub use environment::EnvError;
pub use error::*;
pub use fetch::{Download, DownloadError, fetch};
pub use grant::Grant;
pub use guard::Guard;
pub use loss::{Loss, LossReason};
pub use machine::ForeignEndpoint;
pub use options::*;
pub use session::Session;
pub use tls::{ClientCertFiles, Tls, TlsError, TlsFiles};
pub use token::{BEARER_START, Bearer, InvalidToken};
pub use watcher::Watcher;
