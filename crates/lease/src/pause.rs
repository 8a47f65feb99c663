//! The pause of new grants, after the cluster may have lost some.
//!
//! The holder of a lost grant believes in it for up to its ttl, and the table does not even know
//! its name. So no lease is free during the pause, and no command begins a belief: claims, grants to
//! waiters, transfers, successors and new keys with a lease are refused. Extends and releases
//! continue, and the lease clock runs.
//!
//! The table may also have a grant that had already ended. Its holder has stopped extending it, but
//! could return with a claim, or with a late confirmation. So even a holder's own claim is refused,
//! and unconfirmed grants are revoked.

use crate::record::Revocation;
use crate::table::BatchState;
use crate::{Reason, Refusal, Table, Time, Ttl, planted};

/// The reason with which a pause revokes an unconfirmed grant.
const UNCONFIRMED: &str = "unconfirmed at a possible loss of data";

impl Table {
    /// Makes no new grant for `length`, if the cluster version allows that. No event reports it.
    pub fn pause_grants(&mut self, length: Ttl) {
        if length == Ttl::ZERO || !self.settings.can_pause() {
            return;
        }
        self.paused_until = self.paused_until.max(Some(self.now.after(length)));
        for slot in self.slots_where(|lease| lease.revoked().is_some() || lease.is_unconfirmed()) {
            self.edit(slot, |lease| {
                let why = lease.revoked().map_or_else(|| Reason::unchecked(UNCONFIRMED), |it| it.why.clone());
                lease.extras_mut().revoked = Some(Box::new(Revocation { why, heir: None }));
            });
        }
    }

    /// The rest of the pause, if new grants are paused.
    pub fn pause_left(&self) -> Option<Ttl> {
        self.pause_left_at(self.now)
    }

    /// The pause still holds exactly at its end, like a grant at its deadline.
    pub(crate) fn pause_left_at(&self, now: Time) -> Option<Ttl> {
        self.paused_until.filter(|until| now <= *until).map(|until| now.until(until))
    }

    pub(crate) fn validate_not_paused(&self, now: Time) -> Result<(), Refusal> {
        planted!(GrantDuringPause => return Ok(()));
        self.pause_left_at(now).map_or(Ok(()), |remaining| Err(Refusal::Paused { remaining }))
    }

    pub(crate) fn resume_grants(&mut self, step: &mut BatchState) {
        step.applied.has_resumed |= self.paused_until.take().is_some();
    }
}
