//! The async Rust client for Tenure, a lease service. It requires tokio, and Linux or macOS.
//!
//! # Leader election
//!
//! Start a server with `tenure serve --dev`, and run this program twice. One process leads. If it
//! dies, the other takes over within the ttl, which is 15 s by default.
//!
//! ```no_run
//! use tenure_client::{Error, Options, Session, Term};
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let session = Session::open(Options::from_env()?)?;
//!     // Campaigns and runs the work in each term, until Ctrl-C.
//!     session.election("app/leader").lead(tokio::signal::ctrl_c(), work).await?;
//!     Ok(())
//! }
//!
//! async fn work(term: Term) -> Result<(), Error> {
//!     println!("leads with fencing token {}", term.token());
//!     // Resolves when this process must stop leading.
//!     term.cancelled().await;
//!     println!("steps down");
//!     Ok(())
//! }
//! ```
//!
//! A process can be paused while it leads. Pass [`Guard::token`] to every resource that the lease
//! protects, so that the resource can reject a former leader.
//!
//! # Locks
//!
//! ```no_run
//! # use tenure_client::{Acquire, Error, Session, Term};
//! # async fn deploy(_: Term) -> Result<(), Error> { Ok(()) }
//! # async fn example(session: Session) -> Result<(), Error> {
//! let holder = session.default_holder().await?;
//! // `deploy` must end when its term is cancelled. The call fails if the lease is lost.
//! session.with_lock(Acquire::new("deploy", holder), deploy).await?;
//! # Ok(()) }
//! ```
//!
//! # Jobs
//!
//! Every replica makes this call, and each night's backup succeeds on one of them.
//!
//! ```no_run
//! # use tenure_client::{Error, ScheduledRun, Session};
//! # async fn back_up(_: ScheduledRun) -> Result<(), Error> { Ok(()) }
//! # async fn example(session: Session) -> Result<(), Error> {
//! let job = session.schedule("nightly", "0 3 * * *", "Europe/London");
//! job.run(tokio::signal::ctrl_c(), back_up).await?;
//! # Ok(()) }
//! ```
//!
//! # Main types
//!
//! | type | purpose |
//! |---|---|
//! | [`Options`] | endpoints, credentials and timeouts; see [`Options::from_env`] |
//! | [`Namespace`] | the environment's namespace, for calls that take one as an argument |
//! | [`Session`] | one connection for many leases and concurrent calls, with retries and failover |
//! | [`Guard`] | a lease that is extended automatically, and released on drop |
//! | [`Election`], [`Term`] | leader election; [`Election::lead`] leads for a service's whole life. The work of [`Session::with_lock`] also gets a term |
//! | [`Shards`], [`Shard`] | shards that spread evenly over the workers; see [`Session::shards`] |
//! | [`Grant`] | a lease that the program extends and releases itself |
//! | [`LeaseSet`], [`Guards`] | several leases that are held together; see [`Session::hold_all`] |
//! | [`Schedule`], [`ScheduledRun`] | a scheduled job; see [`Session::schedule`] |
//! | [`Job`] | a job that runs once for a key, such as a version; see [`Session::once_for`] |
//! | [`SessionHealth`] | whether any work is stuck; see [`Session::health`] |
//! | [`Watcher`] | a stream of changes |
//! | [`Error`] | a call was refused, the cluster was unavailable, or the outcome is unknown |
//! | [`api::calls`], [`api::wire`] | all messages of the protocol |
//!
//! # Guarantees
//!
//! * [`Grant::is_held`] becomes false before the grant expires in the cluster, and as soon as the
//!   program requests a release. [`Guard::lost`] resolves at that time, even without a connection.
//! * A failed call that may have taken effect returns [`Error::Unknown`], never a refusal.
//! * If an unanswered claim may have won a lease, the session checks the lease and releases it.
//! * A session stays with one cluster, even if its endpoints belong to several.
//! * A forked child holds none of its parent's leases, and its inherited sessions refuse all calls.
//! * A [`Watcher`] delivers each event once and in order across reconnects, or ends with an error.
//!
//! # Design
//!
//! ```text
//!     program ──▶ Session ──mailbox──▶ task ──▶ Machine (pure) ──▶ frames ──▶ member
//!        ▲                              │                                       │
//!        └────────── result, Grant ◀────┴──────────── replies ◀─────────────────┘
//! ```
//!
//! A session has one task and one connection. Each lease or call costs only a map entry.
//! [`machine::Machine`] makes all decisions, and the task performs the I/O.

#![allow(
    clippy::result_large_err,
    reason = "moving a large error costs little compared with a network round trip"
)]

mod alarm;
mod backoff;
mod belief;
mod board;
mod call;
mod clock;
mod closing;
mod dial;
mod election;
mod endpoint;
mod endpoint_file;
mod environment;
mod error;
mod feed;
mod fetch;
mod followed_file;
mod fork;
mod grant;
mod guard;
mod holder;
mod isolation;
mod job;
mod lease_set;
mod loss;
pub mod machine;
mod mailbox;
mod namespace;
mod naming;
mod occurrence;
mod operations;
mod options;
mod pool;
mod public_instance;
mod raw_call;
mod rejections;
mod resolver;
mod retry;
mod schedule;
mod session;
mod small_map;
mod stop_margin;
mod task;
#[cfg(feature = "testing")]
pub mod testing;
mod tls;
mod token;
mod transport;
mod validity;
mod warning;
mod watchdog;
mod watcher;
mod work_failure;
mod work_list;

/// Compiles the examples in the user guide.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/reference/rust.md")]
struct UserGuide;

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

pub use api;
pub use api::wire::{
    Checked, Code, Count, Counted, Ends, Event, Free, GetQueue, History, Kind, Lease, LeaseQueue, List,
    NAMESPACE_DEFAULT, Page, Pin, Problem, Revoke, Unpin, Watch, What,
};
pub use call::*;
pub use clock::{Clock, HolderClock, Instant};
pub use election::{Election, Health, Leader, Observer, Shard, Shards, Term};
pub use endpoint::{Endpoint, InvalidEndpoint, PORT_DEFAULT};
pub use environment::EnvError;
// Only for the `tenure` command.
#[doc(hidden)]
pub use environment::checks::{OVERRIDES, check_variables};
pub use error::*;
pub use fetch::{Download, DownloadError, fetch, post};
pub use grant::Grant;
pub use guard::Guard;
pub use job::{Attempt, Job, JobEnd, JobReceipt, Once, Starter};
pub use lease_set::{Guards, LeaseSet};
pub use loss::{Loss, LossReason};
pub use machine::{ForeignEndpoint, normalized};
pub use namespace::Namespace;
pub use naming::lease_name;
pub use occurrence::{OnceOptions, marker_name};
pub use options::*;
pub use schedule::{Schedule, ScheduledRun};
pub use session::Session;
pub use tls::{ClientCertFiles, Tls, TlsError, TlsFiles, TlsSettings};
pub use token::{BEARER_START, Bearer, InvalidToken};
pub use warning::leave_warnings_to_command;
pub use watchdog::SessionHealth;
pub use watcher::Watcher;
