//! The rig of the Rust tests. A test starts no server by itself.
//!
//! * [`tenure`] and [`program`] build commands with a clean environment.
//! * [`Server`] and [`Cluster`] are real processes, and [`Node`] is a server in the test's process.
//! * [`Database`] is a temporary PostgreSQL server, and [`Relay`] loses traffic.
//! * [`until`] waits for a condition, and [`skip()`] reports a test that cannot run.
//!
//! The tests of one binary share a process. A test that takes more than a few seconds belongs in a
//! module `slow`. A test that needs root, or a program besides the shell and coreutils, belongs in
//! its crate's target `external`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]
#![allow(missing_docs, clippy::should_implement_trait, reason = "only tests use this crate")]

mod cluster;
mod command;
pub mod etcd;
pub mod folder;
pub mod guarded;
pub mod juju;
mod node;
mod port;
mod process;
mod relay;
mod request;
mod serve;
mod session;
mod skip;
mod terminal;
mod wait;

pub use cluster::{Cluster, Member};
pub use command::{binary, closed_pipe, columns, done, program, said, tenure};
pub use loadtest::postgres::temporary::Server as Database;
pub use node::{Node, config, three_with};
pub use port::Port;
pub use process::Process;
pub use relay::Relay;
pub use request::{Answer, answer, connect, get, http, post_request, token};
pub use serve::{Server, folder_in_memory, init, init_three, serve};
pub use session::{Session, ask, call};
pub use skip::{skip, skip_without, test_name};
pub use terminal::{Terminal, on_terminal};
pub use wait::{PATIENCE, until, until_within};
