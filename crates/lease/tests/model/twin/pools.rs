//! The reference model's rules of cluster version 14: the size of a pool, and the pause of new grants.

use lease::*;

use super::{Lease, Twin};

impl Lease {
    /// The size that it gives its pool at `now`. An overdue grant counts only through its successor.
    fn pool_size(&self, now: Time) -> Option<u32> {
        let own = self.grant.as_ref()?.options.pool_size.filter(|_| !self.is_overdue(now));
        own.or(self.heir.as_ref().and_then(|heir| heir.options.pool_size))
    }

    fn is_overdue(&self, now: Time) -> bool {
        self.due().is_some_and(|(at, _)| at < now)
    }

    fn holder(&self, now: Time) -> Option<Holder> {
        let holder = self.grant.as_ref()?.holder.clone();
        if self.is_overdue(now) { Some(self.heir.as_ref()?.holder.clone()) } else { Some(holder) }
    }
}

impl Twin {
    pub(crate) fn pool_size(&self, pool: &Key) -> Option<u32> {
        let is_slot = |key: &Key| key.pool().is_some_and(|(of, _)| of == *pool);
        self.leases.iter().filter(|(key, _)| is_slot(key)).find_map(|(_, lease)| lease.pool_size(self.now))
    }

    pub(super) fn check_new_grant(&self, key: &Key, options: GrantOptions) -> Result<(), Refusal> {
        self.not_paused()?;
        if let Some(size) = self.pool_size(key) {
            return Err(Refusal::IsPool { size });
        }
        self.check_slot(key, options)
    }

    pub(super) fn check_slot(&self, key: &Key, options: GrantOptions) -> Result<(), Refusal> {
        let Some(wanted) = options.pool_size else { return Ok(()) };
        let Some((pool, _)) = key.pool().filter(|(_, slot)| *slot < wanted) else {
            return Err(Refusal::Settings(format!("{key} is not a slot of a pool of {wanted}")));
        };
        match (self.pool_size(&pool), self.leases.get(&pool).and_then(|lease| lease.holder(self.now))) {
            (Some(size), _) if size != wanted => Err(Refusal::PoolSize { size }),
            (None, Some(holder)) => Err(Refusal::IsNoPool { holder }),
            _ => Ok(()),
        }
    }

    /// Models `Table::pause_grants`.
    pub(crate) fn pause_grants(&mut self, length: Ttl) {
        if length == Ttl::ZERO || self.require(14).is_err() {
            return;
        }
        self.paused_until = self.paused_until.max(Some(self.now.after(length)));
        for lease in self.leases.values_mut() {
            let Some(grant) = &mut lease.grant else { continue };
            (lease.heir, grant.heir) = (None, None);
            if !grant.confirmed {
                grant.ending.get_or_insert(Reason::parse("unconfirmed at a possible loss of data").unwrap());
            }
        }
    }

    pub(super) fn not_paused(&self) -> Result<(), Refusal> {
        self.paused_until.map_or(Ok(()), |until| Err(Refusal::Paused { remaining: self.now.until(until) }))
    }

    pub(super) fn resume_grants(&mut self) {
        self.last.has_resumed |= self.paused_until.take().is_some();
    }
}
