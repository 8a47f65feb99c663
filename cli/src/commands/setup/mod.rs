//! The commands that create a member, and those that run one.

pub(crate) mod config;
pub(crate) mod destination;
pub(crate) mod dev_cluster;
pub(crate) mod init;
pub(crate) mod join;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod serve;
pub(crate) mod service;
pub(crate) mod sidecar;
pub(crate) mod sql;
pub(crate) mod test_server;
