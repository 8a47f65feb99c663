//! What a member reports about itself and its peers: status, diagnostics and Juju's reports.

pub(super) mod diagnose;
pub(super) mod introspect;
pub(super) mod key_exchange;
pub(super) mod peer_query;
pub(super) mod recent;
mod status;
mod token_usage;
