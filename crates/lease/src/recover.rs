//! Adjusts the table after a restore from a backup, or a recovery from a sole surviving member.
//!
//! Both may have lost the newest log entries. A holder may therefore believe in a grant that is
//! missing from the table, or whose deadline in the table is too early. Two measures limit the
//! harm:
//!
//! * Tokens continue in a new epoch, above any token that may have been issued.
//! * Each held key is blocked, or stays with its holder, for its grant's whole ttl. That is the
//!   longest that a belief can last.
//!
//! Only a [pause](crate::pause) of new grants protects the keys that are missing from the table.
//!
//! The revisions of [keyspaces](crate::keys) also continue in the new epoch.

use crate::record::{Lease, Revocation, Slot};
use crate::table::BatchState;
use crate::{
    BatchResult, EndReason, KEYS_SINCE, REVISION_BITS_PER_EPOCH, Reason, Revision, RevokeWhen, Role, Table,
    Time, Token, planted,
};

/// The reason with which a restore revokes a grant that has keys.
const RESTORED: &str = "restored from a backup";

/// The kind of recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// From a backup: every grant ends as `restored`, and its key is unclaimable for its whole ttl.
    /// A grant that has [keys](crate::keys) is renewed and revoked instead, because only its keys keep
    /// other clients of etcd from the lock.
    Restore,
    /// From a cluster's last member: every grant stays valid for at least its ttl from now.
    SoleSurvivor,
    /// From either source, if the operator knows that all holders have stopped. Ends every grant,
    /// and frees the keys that an earlier restore blocked. Other cooldowns stay: they are the
    /// namespace's own policy, or show that a job is done.
    DiscardGrants,
}

impl Table {
    /// Recovers the table. Call it once, before the table serves a cluster with a new id. Returns
    /// the events and the freed keys.
    ///
    /// Tokens continue in `epoch` (seconds since 2020) or in the table's next epoch, whichever is
    /// higher. In the last possible epoch, which the clock reaches in 2156, the counter just
    /// continues.
    pub fn recover(&mut self, epoch: u32, how: Recovery) -> BatchResult {
        let mut step = self.step(0);
        for slot in self.slots_where(|lease| lease.grant.is_some()) {
            match how {
                Recovery::SoleSurvivor => self.renew_grant(slot),
                Recovery::Restore if self.has_keys(slot) && !planted!(RestoreFreesLock) => {
                    self.revoke_restored(slot, &mut step);
                }
                Recovery::Restore | Recovery::DiscardGrants => self.end_restored(slot, how, &mut step),
            }
        }
        if how == Recovery::DiscardGrants {
            self.resume_grants(&mut step);
            for slot in self.slots_where(Lease::is_unclaimable) {
                self.free_unclaimable(slot, &mut step);
            }
        }
        let next = (u64::from(self.next_token.epoch()) + 1).max(u64::from(epoch)).min(u64::from(u32::MAX));
        self.next_token = self.next_token.max(Token::from_u64(next << 32 | 1));
        if self.settings.cluster_version >= KEYS_SINCE {
            self.keys.raise_floor(self.next_token.epoch());
        }
        self.finish(step)
    }

    /// Applies the first entry of `term` in a log that a database failover may cut short. `term`
    /// must be above the epoch of every token issued so far, and becomes the epoch of the next
    /// token.
    ///
    /// If entries may have been `lost`, every grant gets its whole ttl again, and the revision
    /// skips all values that the lost entries can have used. No event reports these changes.
    pub fn begin_term(&mut self, term: u32, lost: bool) {
        if lost {
            self.recover(term, Recovery::SoleSurvivor);
            self.revision = self.revision.max(Revision(u64::from(term) << REVISION_BITS_PER_EPOCH));
        }
        planted!(TokensNotRaised => return);
        self.next_token = self.next_token.max(Token::from_u64(u64::from(term) << 32 | 1));
    }

    /// The matching slots, in key order.
    pub(crate) fn slots_where(&self, is_wanted: impl Fn(&Lease) -> bool) -> Vec<Slot> {
        let slots = self.spaces.iter().flat_map(|(_, space)| space.names.slots());
        slots.filter(|slot| is_wanted(self.lease(*slot))).collect()
    }

    /// Ends the grant and drops its successor, because the old holder may still believe in it.
    fn end_restored(&mut self, slot: Slot, how: Recovery, step: &mut BatchState) {
        let Some((ttl, token)) = self.lease(slot).grant.as_ref().map(|grant| (grant.ttl, grant.token)) else {
            return;
        };
        self.edit(slot, |lease| lease.forget_revoke());
        self.end(slot, EndReason::Restored, None, step);
        if how == Recovery::Restore {
            let until = self.now.after(ttl);
            self.edit(slot, |lease| lease.block(until, EndReason::Restored, token));
        }
        if let Some(slot) = step.maybe_unused.take() {
            self.collect_garbage(slot);
        }
    }

    /// Lets the grant end after its whole ttl, without a successor.
    fn revoke_restored(&mut self, slot: Slot, step: &mut BatchState) {
        let Some(token) = self.lease(slot).grant.as_ref().map(|grant| grant.token) else { return };
        self.renew_grant(slot);
        self.edit(slot, |lease| lease.forget_revoke());
        let by = Revocation { why: Reason::unchecked(RESTORED), heir: None };
        self.revoke(slot, token, by, RevokeWhen::AtDeadline, step);
    }

    fn free_unclaimable(&mut self, slot: Slot, step: &mut BatchState) {
        step.applied.freed.push(self.key(slot));
        self.edit(slot, |lease| lease.end_cooldown());
        self.collect_garbage(slot);
    }

    fn renew_grant(&mut self, slot: Slot) {
        let now: Time = self.now;
        self.edit(slot, |lease| {
            if let Some(grant) = &mut lease.grant {
                grant.deadline = grant.deadline.max(now.after(grant.ttl));
            }
        });
    }

    /// Updates the credentials for the new cluster id `audience` after a recovery.
    ///
    /// A sole survivor's credentials stay valid. A backup's credentials are deleted, because any
    /// that were revoked after the backup would become valid again. Only a first operator's token
    /// that is valid in the backup may be installed again. Invitations are always deleted.
    pub fn readdress(&mut self, audience: u128, how: Recovery) {
        self.name_prefixes.take();
        self.settings.invitations.clear();
        let credentials = std::sync::Arc::make_mut(&mut self.settings.credentials);
        match how {
            Recovery::SoleSurvivor => credentials.values_mut().for_each(|it| it.audience = audience),
            Recovery::Restore | Recovery::DiscardGrants => {
                let first_tokens = &mut self.settings.first_tokens;
                let has_record = !first_tokens.is_empty();
                first_tokens.retain(|id| credentials.get(id).is_none_or(|it| it.revoked));
                // Without that record, only the revoked credential itself keeps a first token out.
                credentials.retain(|_, it| !has_record && it.revoked && it.role == Role::Operator);
            }
        }
    }
}
