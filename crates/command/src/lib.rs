//! What the commands of `tenure` share: flags, the connection, output and exit codes.
//!
//! | module | purpose |
//! |---|---|
//! | [`usage`], [`parse`] | the command line and its values, with clap's errors in our format |
//! | [`connect`], [`credentials`], [`access_file`] | connection flags, sessions, certificates and bearer tokens |
//! | [`scope`] | the limit that a namespace sets |
//! | [`wait_notice`] | messages during a wait, and after its timeout |
//! | [`output`], [`shell`] | tables, plain text, JSON and times; paths in suggested commands |
//! | [`exit`], [`signals`] | exit codes and errors; SIGINT and SIGTERM |
//!
//! Data goes to stdout, and messages to stderr. A command returns an [`exit::Exit`] or an
//! [`exit::Failure`], and `main` exits. The process exits elsewhere only on a signal, or when a server
//! has a log failure or a broken invariant.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

pub mod credentials;
pub mod exit;
pub mod output;
pub mod parse;
pub mod scope;
pub mod shell;
pub mod signals;
pub mod usage;
pub mod wait_notice;

pub mod access_file;
pub mod connect;
