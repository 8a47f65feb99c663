//! Decides which commands the leader admits, and how and when they form a batch. These modules are
//! pure, and take the time as an argument.

pub(crate) mod admission;
pub(crate) mod batch;
pub(crate) mod batch_delay;
pub(crate) mod frame_answers;
