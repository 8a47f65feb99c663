//! The errors for a connection beyond a limit.

use api::wire::{Code, Problem, Span};
use lease::Ttl;
use replica::shares::Exhausted;

use crate::service::retry_after_ms;

/// The suggested delay before a rejected connection is tried again.
pub(super) const RETRY_AFTER: Ttl = Ttl::from_millis(2_000);

/// The limit that a connection is beyond.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Exceeded {
    /// The member has this many connections.
    #[error("{0} connections are open (the limit)")]
    Member(usize),
    /// The credential name has used up its share.
    #[error(transparent)]
    Credential(Exhausted),
}

impl Exceeded {
    /// The error of a rejected request.
    pub(super) fn problem(&self, retry_after: Ttl) -> Problem {
        let millis = retry_after_ms(retry_after, rand::random());
        let remedy = match self {
            Exceeded::Member(_) => format!("retry in {}", Span(millis)),
            Exceeded::Credential(_) => "close unused clients".to_owned(),
        };
        let message =
            format!("{self}. Nothing was done; {remedy}, use another member, or raise limits.connections");
        Problem::new(Code::Overloaded, message).retry_after_ms(millis)
    }
}
