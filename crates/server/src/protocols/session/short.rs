//! A *short session* lets a holder keep its leases at a member that has no connection to spare.
//!
//! It serves only the calls that such a member serves over HTTP, and soon ends, so that the next
//! holder gets its turn. A rejected call does not end it: a client may repeat its watch before it
//! extends.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::calls::Call;
use api::wire::{Problem, Step};
use lease::Ttl;
use member::connection_limit::Permit;

use crate::protocols::exceeded::Exceeded;

/// The most short sessions. The other overflow connections remain for probes and operators.
pub(super) const SESSIONS_MAX: usize = 24;
/// How long a short session waits for the next call that it serves.
const IDLE_MAX: Duration = Duration::from_millis(500);
/// The same after an extend or a release, while more than half of the short sessions are taken.
const IDLE_MAX_IF_SCARCE: Duration = Duration::from_millis(50);
/// How long it lasts at most.
const LIFE_MAX: Duration = Duration::from_secs(2);
/// The suggested delay of a rejected call. Its client has moved to another member by then.
const RETRY_AFTER: Ttl = Ttl::from_millis(500);

/// The state that only a short session has.
pub(super) struct ShortSession {
    exceeded: Exceeded,
    opened: Instant,
    /// When it ends unless it gets another call that it serves.
    idle_until: Instant,
    /// Whether the client was advised to use another member.
    pub(super) is_advised: bool,
    slot: Arc<Permit>,
}

impl ShortSession {
    /// `slot` is one of [`SESSIONS_MAX`].
    pub(super) fn new(exceeded: Exceeded, slot: Arc<Permit>) -> ShortSession {
        let now = Instant::now();
        ShortSession { exceeded, opened: now, idle_until: now + IDLE_MAX, is_advised: false, slot }
    }

    pub(super) fn ends_at(&self) -> Instant {
        self.idle_until.min(self.opened + LIFE_MAX)
    }

    /// Admits a call.
    ///
    /// # Errors
    /// A holder does not need the call to keep or to release its lease.
    pub(super) fn admit(&mut self, call: &Call, now: Instant) -> Result<(), Problem> {
        let is_for_holders = match call {
            Call::Hello(_) | Call::Extend(_) | Call::Release(_) | Call::Finish(_) | Call::Cancel(_) => true,
            Call::Bulk(steps) => !steps.iter().any(|step| matches!(step, Step::Claim(_))),
            _ => false,
        };
        if !is_for_holders {
            return Err(self.exceeded.problem(RETRY_AFTER));
        }
        let is_served = !matches!(call, Call::Hello(_) | Call::Cancel(_));
        self.idle_until =
            now + if is_served && self.slot.is_scarce() { IDLE_MAX_IF_SCARCE } else { IDLE_MAX };
        Ok(())
    }

    /// The reason in a go-away notice.
    pub(super) fn reason(&self) -> String {
        format!("{}; use another member, or raise limits.connections", self.exceeded)
    }
}
