//! Pools: a client holds any one of the leases `NAME/0` to `NAME/(N-1)`, which are called *slots*.

use std::time::Duration;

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
        let call = wire::Call::Acquire(wire::Acquire { slots: Some(slots), ..acquire.into_call() });
        let mut guard = self.guard(self.grant(call, within, None).await?);
        let session = self.with_deadline(SIZE_CHECK_TIMEOUT.min(guard.remaining() / 2));
        // The warning is only advice, so a failed read does not fail the call.
        let beyond = session.get(guard.grant().namespace(), &format!("{pool}/{slots}")).await;
        if let Ok(wire::Lease { held: Some(held), .. }) = beyond {
            let warning = PoolSizeWarning { pool, slots, holder: held.holder };
            tracing::warn!("{warning}");
            guard.pool_warning = Some(Box::new(warning));
        }
        Ok(guard)
    }
}
