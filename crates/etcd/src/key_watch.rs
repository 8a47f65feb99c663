//! A watch of the replica that ends when it is dropped.

use std::sync::Arc;

use lease::keys::{KeyChange, KeyRange};
use replica::shares::{Resource, Slot};
use replica::{Handle, KeyPage, KeyWatchError, WaitId, Wake};
use tokio::sync::Notify;

use crate::call::Call;
use crate::error::Error;
use crate::service::Service;

/// Changes in one pull, unless a single revision has more.
const PAGE_CHANGES: usize = 256;

/// A position in the history of a keyspace.
pub(crate) struct KeyWatch {
    handle: Handle,
    id: WaitId,
    _slots: [Option<Slot>; 2],
}

impl KeyWatch {
    /// Watches from revision `start`, or from the next change if it is 0. Also returns the current
    /// revision. `wake` is called for the next change once a pull has left nothing behind.
    pub(crate) fn start<S: Service>(
        call: &Call<S>,
        keys: KeyRange,
        start: i64,
        wake: Wake,
    ) -> Result<(KeyWatch, i64), Error> {
        let range_slot = if keys.is_one() { None } else { call.take(Resource::RangeWatches)? };
        let slots = [call.take(Resource::Watches)?, range_slot];
        let (id, revision) = call.handle().watch_keys(call.namespace().clone(), keys, start, wake)?;
        Ok((KeyWatch { handle: call.handle().clone(), id, _slots: slots }, revision))
    }

    pub(crate) fn pull(&self) -> Result<KeyPage, KeyWatchError> {
        self.handle.pull_keys(self.id, PAGE_CHANGES)
    }
}

impl Drop for KeyWatch {
    fn drop(&mut self) {
        self.handle.unwatch_keys(self.id);
    }
}

/// A watch that one task awaits.
pub(crate) struct Changes {
    watch: KeyWatch,
    woken: Arc<Notify>,
}

impl Changes {
    /// The changes of `keys` after `revision`.
    pub(crate) fn after<S: Service>(call: &Call<S>, keys: KeyRange, revision: i64) -> Result<Changes, Error> {
        let woken = Arc::new(Notify::new());
        let notify = Arc::clone(&woken);
        let (watch, _) = KeyWatch::start(call, keys, revision + 1, Arc::new(move || notify.notify_one()))?;
        Ok(Changes { watch, woken })
    }

    /// Waits for at least one change. Returns `None` if the history has dropped some.
    pub(crate) async fn next(&self) -> Result<Option<Vec<KeyChange>>, Error> {
        loop {
            match self.watch.pull() {
                Ok(page) if !page.changes.is_empty() => return Ok(Some(page.changes)),
                Ok(page) if page.more => tokio::task::yield_now().await,
                Ok(_) => self.woken.notified().await,
                Err(KeyWatchError::Compacted { .. }) => return Ok(None),
                Err(KeyWatchError::Unavailable(why)) => return Err(why.into()),
            }
        }
    }
}
