//! Detects delayed claims. A claim is *overtaken* if its instance has since made a later claim of
//! the key, or if the grant that another attempt of the claim won has ended.
//!
//! A request's deadline counts from its arrival, so the deadline cannot stop an attempt that was
//! delayed on its way to the server. That attempt would take a lease that no client knows of.
//!
//! A key's record knows its grant and its last end. From [`LATE_CLAIMS_SINCE`] on, the ends in the
//! namespace's history count too. An attempt that is older than all of these looks new.

use crate::record::Lease;
use crate::{Claim, Holder, Instance, Key, LATE_CLAIMS_SINCE, Seq, Table, planted};

impl Table {
    /// The highest seq among the known ends of this holder and instance on `key`. A claim needs a
    /// higher one.
    pub fn ended_seq(&self, key: &Key, holder: &Holder, instance: Instance) -> Option<Seq> {
        self.ended_seq_of(self.slab.get(self.slot(key)?)?, holder, instance)
    }

    fn ended_seq_of(&self, lease: &Lease, holder: &Holder, instance: Instance) -> Option<Seq> {
        let end = lease.last_end()?;
        let last = (end.holder == *holder && end.instance == instance).then_some(end.seq);
        if self.settings.cluster_version < LATE_CLAIMS_SINCE || planted!(OnlyLastEndKnown) {
            return last;
        }
        // `lease` may be a settled copy. Its last end is then the stored record's grant, which is
        // in the token index too.
        let (slot, _) = self.tokens.get(end.token)?;
        last.max(self.spaces.get(lease.space).ended_claims.highest_seq(slot, holder, instance))
    }

    /// Whether `claim` came after a later claim of the same instance, or after the end of its own
    /// grant.
    pub(crate) fn is_overtaken(&self, lease: &Lease, claim: &Claim) -> bool {
        granted_seq(lease, claim).is_some_and(|seq| claim.seq < seq)
            || self.ended_seq_of(lease, &claim.holder, claim.instance).is_some_and(|seq| claim.seq <= seq)
    }
}

/// The seq of the live grant, if it belongs to the claim's holder and instance.
pub(crate) fn granted_seq(lease: &Lease, claim: &Claim) -> Option<Seq> {
    let grant = lease.grant.as_ref()?;
    (lease.holder() == claim.holder.as_str() && grant.instance == claim.instance).then_some(grant.seq)
}
