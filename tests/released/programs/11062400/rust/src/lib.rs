//! Code written against the Rust client of release 11062400. It must keep compiling. Never change it.

mod items;
pub mod program;
