//! Parsers for human-written input, shared by the server, the client and the command line.
//!
//! | module | purpose |
//! |---|---|
//! | [`text`] | decodes text files; strips a byte-order mark, and reports UTF-16 as such |
//! | [`mod@file`] | reads small files, and checks the permissions of secret ones |
//! | [`access`] | parses and writes a client's access file |
//! | [`pem`] | parses certificates and private keys, even with lost or escaped line breaks |
//! | [`certificate`] | reads the expiry of certificates, and verifies handshake signatures |
//! | [`secret`] | redacts tokens and private keys in messages |
//! | [`mod@path`] | detects a file's content in place of its path |
//! | [`json`] | escapes invisible characters in JSON output |
//! | [`duration`], [`size`] | parses `1m30s` and `64MiB` |
//! | [`variables`] | finds likely mistakes in environment variables |
//!
//! Errors never quote the input, except for an unknown unit. This keeps a damaged key or token out
//! of the logs.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "tests may panic"))]

pub mod access;
mod base64;
pub mod certificate;
pub mod duration;
pub mod file;
pub mod json;
pub mod message;
pub mod path;
pub mod pem;
pub mod secret;
pub mod size;
pub mod text;
pub mod variables;
