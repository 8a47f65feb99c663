//! Tools for the tests of a program that uses Tenure. They need the feature `testing`.
//!
//! * [`TestServer`] is a real server with temporary data.
//! * [`FakeLease`] supplies a guard, a term or a job without a server.

mod fake;
mod server;

pub use fake::FakeLease;
pub use server::TestServer;
