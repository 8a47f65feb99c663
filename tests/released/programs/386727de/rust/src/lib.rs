//! Code written against the Rust client of release 386727de. It must keep compiling. Never change it.

pub mod program;
pub mod signatures;
