//! Holds back keep-alives, so that they share a log entry. docs/internals/adr/0026 gives the reasons.
//!
//! A delayed extend is a keep-alive that no program waits for. It stays in the inbox of the member
//! that received it until one of these happens:
//!
//! * another command arrives, or the leader's tick is due, and so causes an entry anyway;
//! * [`GROUP_MAX`] delayed extends have collected;
//! * the keep-alive delay of one of them ends;
//! * the member stops.
//!
//! After that it is an ordinary command. A leader therefore never holds back a forwarded extend.

use std::sync::{Arc, OnceLock};

use lease::Ttl;

use crate::clock::Mono;

/// This many delayed extends are worth an entry.
const GROUP_MAX: usize = 64;

/// A keep-alive delay, which lets a proposal wait for others. Clones share the record of how long
/// it waited.
#[derive(Clone, Debug)]
pub struct Patience {
    limit: Ttl,
    waited: Arc<OnceLock<Ttl>>,
}

impl Patience {
    /// Allows a wait of up to `limit`.
    pub fn new(limit: Ttl) -> Patience {
        Patience { limit, waited: Arc::default() }
    }

    /// How long the proposal was held back. It is final once the proposal is answered.
    pub fn waited(&self) -> Ttl {
        self.waited.get().copied().unwrap_or(Ttl::ZERO)
    }
}

/// The delayed proposals in the inbox.
#[derive(Default)]
pub(crate) struct DelayedGroup {
    /// The arrival and the delay of each.
    members: Vec<(Mono, Patience)>,
    /// When the first delay ends. `None` if and only if `members` is empty.
    ends: Option<Mono>,
}

impl DelayedGroup {
    pub(crate) fn push(&mut self, delay: Patience, now: Mono) {
        let ends = now.after(delay.limit);
        self.ends = Some(self.ends.map_or(ends, |earlier| earlier.min(ends)));
        self.members.push((now, delay));
    }

    /// Until when an inbox with this many `proposals` in all may hold them back. `None` if it may
    /// not.
    pub(crate) fn waits_until(&self, proposals: usize) -> Option<Mono> {
        self.ends.filter(|_| proposals == self.members.len() && proposals < GROUP_MAX)
    }

    /// Records that the driver has taken the proposals.
    pub(crate) fn release(&mut self, now: Mono) {
        self.ends = None;
        for (arrived, delay) in self.members.drain(..) {
            delay.waited.get_or_init(|| now.since(arrived).min(delay.limit));
        }
    }
}
