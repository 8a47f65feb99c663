//! The implementations of [`Target`](crate::target::Target).

pub(crate) mod etcd;
pub(crate) mod juju;
pub(crate) mod rows;
pub(crate) mod session;
