//! The commands for credentials and namespaces.

pub(crate) mod namespace;
pub(crate) mod token;
pub(crate) mod whoami;
