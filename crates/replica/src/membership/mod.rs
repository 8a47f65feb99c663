//! Which members a cluster has, how they first start, and which of them are reachable.

pub(crate) mod bootstrap;
pub(crate) mod contact;
pub(crate) mod members;
pub(crate) mod roster;
