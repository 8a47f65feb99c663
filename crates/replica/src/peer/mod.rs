//! The frames between members, except for those of Raft itself.

pub(crate) mod frame;
pub(crate) mod join;
pub(crate) mod peer_messages;
