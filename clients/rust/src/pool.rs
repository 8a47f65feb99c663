//! Pools: a client holds any one of the leases `NAME/0` to `NAME/(N-1)`, which are called *slots*.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire;

use crate::{Acquire, Error, Guard, PoolSizeWarning, Session};

/// The longest time by which the check of the pool's size delays the caller.
const SIZE_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

impl Session {
    /// Holds the lowest free slot of the pool `acquire.name`, or waits for one in the pool's queue.
    /// `slots` is the pool's size, from 1 to 1,024. A timeout of zero tries once. Requires cluster
    /// version 3.
    ///
    /// Each call gets a different slot, even with the same holder name. If another client appears
    /// to use a larger size, the session logs a warning and sets [`Guard::pool_warning`].
    pub async fn hold_slot(&self, acquire: Acquire, slots: u32) -> Result<Guard, Error> {
        let (pool, within) = (acquire.name.clone(), self.wait_deadline(acquire.timeout));
        let call = Call::Acquire(wire::Acquire { slots: Some(slots), ..acquire.into_call(self.is_direct) });
        let mut guard = self.guard(self.grant(call, within, None).await?);
        // The warning is only advice, so the read needs no quorum, and its failure is ignored.
        let namespace = guard.grant().namespace().to_owned();
        let get = wire::Get { namespace, name: format!("{pool}/{slots}"), stale: true };
        let beyond = self.execute(Call::Get(get), SIZE_CHECK_TIMEOUT.min(guard.remaining() / 2)).await;
        if let Ok(Reply::Lease(lease)) = beyond
            && let Some(held) = lease.held
        {
            let warning = PoolSizeWarning { pool, slots, holder: held.holder };
            tracing::warn!("{warning}");
            guard.pool_warning = Some(Box::new(warning));
        }
        Ok(guard)
    }
}
