//! The implementations of `Target`.

pub mod etcd;
pub mod juju;
pub mod rows;
pub mod session;
