//! What an operator does before a member starts: create a cluster, join one, or restore one.

pub mod existing;
pub mod init;
pub mod join;
pub mod restore;
pub mod settings;
