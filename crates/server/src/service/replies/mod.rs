//! Converts results to the replies and errors of the API. These modules never call the replica.

pub(super) mod convert;
pub(super) mod page;
pub(super) mod refusals;
pub(super) mod responses;
pub(super) mod time;
pub(super) mod unavailable;
