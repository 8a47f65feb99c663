//! Code written against the Rust client of release 43a86c7. It must keep compiling. Never change it.

mod items;
pub mod program;
