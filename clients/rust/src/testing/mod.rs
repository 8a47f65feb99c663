//! Tools for the tests of a program that uses Tenure. They need the feature `testing`.
//!
//! * [`TestServer`] is a real server with temporary data.
//! * [`FakeLease`] supplies a guard, a term, a shard, a job or a scheduled run without a server.

mod fake;
mod fire;
mod server;

pub use fake::FakeLease;
pub use fire::FiredRun;
pub use server::TestServer;
