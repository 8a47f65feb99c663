//! What people write, read alike by the server, the client and the command line.
//!
//! | module | reads |
//! |---|---|
//! | [`text`] | text files as editors and Windows save them: with a byte-order mark, or in UTF-16, which is refused by name |
//! | [`mod@file`] | small files, and whether others may read a secret one |
//! | [`pem`] | certificates and private keys, also from secret stores that drop or escape line breaks |
//! | [`secret`] | messages, to take tokens and private keys out of them |
//! | [`duration`], [`size`] | `1m30s` and `64MiB`, in flags and in files |
//!
//! No error of this crate holds a byte of what was read, except an unknown unit: a damaged key or token must not end up in a log.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test that cannot go on should stop, and say where"))]

pub mod duration;
pub mod file;
pub mod message;
pub mod pem;
pub mod secret;
pub mod size;
pub mod text;
