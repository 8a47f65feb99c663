//! Code written against the Rust client of release ead7e687. It must keep compiling. Never change it.

pub mod program;
pub mod signatures;
