//! Waiter sync: the protocol that keeps a follower's waiters in the leader's queues.

pub(crate) mod follower;
pub(crate) mod leader;
