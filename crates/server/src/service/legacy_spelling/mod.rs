//! Compatibility with leases that the first release stored under names that are not normalized.

pub(super) mod deferred;
pub(super) mod legacy_keys;
pub(super) mod respell;
