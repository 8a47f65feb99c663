//! Pools: a client holds any one of the leases `NAME/0` to `NAME/(N-1)`, which are called *slots*.

use api::calls::Call;
use api::wire;

use crate::{Acquire, Error, Guard, Session};

impl Session {
    /// Holds the lowest free slot of the pool `acquire.name`, or waits for one in the pool's queue.
    /// `slots` is the pool's size, from 1 to 1,024. A timeout of zero tries once.
    ///
    /// Each call gets a different slot, even with the same holder name. While the pool is in use with
    /// another size, the call gets none.
    pub async fn hold_slot(&self, acquire: Acquire, slots: u32) -> Result<Guard, Error> {
        let within = self.wait_deadline(acquire.timeout);
        let call = Call::Acquire(wire::Acquire { slots: Some(slots), ..acquire.into_call(self.is_direct) });
        Ok(self.guard(self.grant(call, within, None).await?))
    }
}
