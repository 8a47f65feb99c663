//! The tests of the encodings of messages.
//!
//! They form one binary, because each binary compiles and links its generic code again. A new file
//! needs a line below.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod binary;
mod debug;
mod frames;
