//! The commands that hold, change and read leases.

pub(crate) mod acquire;
pub(crate) mod admin;
mod claim_args;
mod contention;
pub(crate) mod hold;
mod lease_row;
mod listing;
pub(crate) mod queue;
mod queue_view;
pub(crate) mod read;
pub(crate) mod wait;
pub(crate) mod watch;
