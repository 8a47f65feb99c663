//! The commands that inspect and operate a running cluster.

pub(crate) mod activity;
pub(crate) mod backup;
pub(crate) mod ca;
pub(crate) mod doctor;
pub(crate) mod members;
pub(crate) mod problems;
pub(crate) mod status;
