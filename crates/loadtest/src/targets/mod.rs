//! The implementations of [`Target`](crate::target::Target).

pub mod etcd;
pub mod juju;
pub mod rows;
pub mod session;
