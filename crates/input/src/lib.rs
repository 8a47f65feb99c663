//! Parsers for human-written input, shared by the server, the client and the command line.
//!
//! | module | purpose |
//! |---|---|
//! | [`text`] | decodes UTF-8 files, and drops a byte-order mark |
//! | [`mod@file`] | reads small files, and checks the permissions of secret ones |
//! | [`access`] | parses and writes a client's access file |
//! | [`pem`] | parses certificates and private keys |
//! | [`spelling`] | normalizes the Unicode of names |
//! | [`secret`] | redacts tokens and private keys in messages |
//! | [`json`] | escapes invisible characters in JSON output |
//! | [`duration`], [`size`] | parses `1m30s` and `64MiB` |
//! | [`variables`] | refuses mistakes in the choice of a namespace |
//!
//! Errors never quote the input, except for an unknown unit. This keeps a damaged key or token out
//! of the logs. An error about a credential has no path either, because that may be a pasted
//! secret. The caller adds the name of the setting.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "tests may panic"))]

pub mod access;
pub mod duration;
pub mod file;
pub mod json;
pub mod message;
pub mod pem;
pub mod secret;
pub mod size;
pub mod spelling;
pub mod text;
pub mod variables;
