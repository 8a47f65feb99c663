//! Bounds the memory and the thread time of large responses.
//!
//! A request of a few bytes can ask for a whole keyspace, and its client need not read the response.
//! So a response reserves its size before it is built, and keeps that reservation until its bytes are
//! sent. Medium and large responses have separate pools, so that a stalled dump of a keyspace does
//! not delay ordinary reads.

use std::sync::Arc;

use bytes::Bytes;
use lease::KEY_RESPONSE_BYTES_MAX;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::error::Error;

/// A response up to this size needs no reservation. The limit on streams bounds their sum.
const SMALL_BYTES_MAX: usize = 16 * 1024;
/// A response up to this size is built on the connection's thread, in about a millisecond.
const MEDIUM_BYTES_MAX: usize = 512 * 1024;
const MEDIUM_POOL_BYTES: usize = 64 * 1024 * 1024;
const LARGE_POOL_BYTES: usize = 2 * KEY_RESPONSE_BYTES_MAX;
/// Responses that wait for a reservation. Each holds references to its keys.
const MEDIUM_WAITERS_MAX: usize = 4_096;
const LARGE_WAITERS_MAX: usize = 64;
/// Threads that build large responses.
const BUILDERS_MAX: usize = 2;

/// The memory for the responses of one port.
pub(crate) struct Budget {
    medium: Pool,
    large: Pool,
    builders: Arc<Semaphore>,
}

impl Budget {
    pub(crate) fn new() -> Budget {
        Budget {
            medium: Pool::new(MEDIUM_POOL_BYTES, MEDIUM_WAITERS_MAX),
            large: Pool::new(LARGE_POOL_BYTES, LARGE_WAITERS_MAX),
            builders: Arc::new(Semaphore::new(BUILDERS_MAX)),
        }
    }

    /// Runs `build`, whose result is estimated at `bytes`, once there is room for it.
    pub(crate) async fn build(
        &self,
        bytes: usize,
        deadline: Instant,
        build: impl FnOnce() -> Result<Vec<u8>, Error> + Send + 'static,
    ) -> Result<Bytes, Error> {
        if bytes <= SMALL_BYTES_MAX {
            return build().map(Bytes::from);
        }
        if bytes <= MEDIUM_BYTES_MAX {
            let reservation = self.medium.reserve(bytes, deadline).await?;
            return Ok(Reserved::wrap(build()?, reservation));
        }
        let reservation = self.large.reserve(bytes.min(KEY_RESPONSE_BYTES_MAX), deadline).await?;
        let builder = Arc::clone(&self.builders).acquire_owned().await;
        // The thread owns both permits, because it continues if the call is cancelled.
        let built = tokio::task::spawn_blocking(move || {
            let _builder = builder;
            Ok(Reserved::wrap(build()?, reservation))
        });
        built.await.map_err(|_| Error::Stopped)?
    }
}

struct Pool {
    bytes: Arc<Semaphore>,
    waiters: Semaphore,
}

impl Pool {
    fn new(bytes: usize, waiters: usize) -> Pool {
        Pool { bytes: Arc::new(Semaphore::new(bytes)), waiters: Semaphore::new(waiters) }
    }

    async fn reserve(&self, bytes: usize, deadline: Instant) -> Result<OwnedSemaphorePermit, Error> {
        let _waiter = self.waiters.try_acquire().map_err(|_| Error::TooManyRequests)?;
        let reservation =
            timeout_at(deadline, Arc::clone(&self.bytes).acquire_many_owned(bytes as u32)).await;
        reservation.ok().and_then(Result::ok).ok_or(Error::TooManyRequests)
    }
}

/// An encoded response, which returns its reservation when it is dropped.
struct Reserved {
    bytes: Vec<u8>,
    _reservation: OwnedSemaphorePermit,
}

impl Reserved {
    fn wrap(mut bytes: Vec<u8>, mut reservation: OwnedSemaphorePermit) -> Bytes {
        bytes.shrink_to_fit();
        drop(reservation.split(reservation.num_permits().saturating_sub(bytes.len())));
        Bytes::from_owner(Reserved { bytes, _reservation: reservation })
    }
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    async fn build(budget: &Budget, estimate: usize, bytes: usize) -> Result<Bytes, Error> {
        budget.build(estimate, Instant::now() + Duration::from_secs(5), move || Ok(vec![0; bytes])).await
    }

    #[tokio::test(start_paused = true)]
    async fn unsent_responses_hold_back_only_large_ones() {
        const HALF: usize = LARGE_POOL_BYTES / 2;
        let budget = Budget::new();
        let overestimated = build(&budget, usize::MAX, 0).await;
        let unsent = [build(&budget, HALF, HALF).await, build(&budget, HALF, HALF).await];
        assert!(overestimated.is_ok() && unsent.iter().all(Result::is_ok));
        assert_eq!(build(&budget, MEDIUM_BYTES_MAX + 1, 1).await, Err(Error::TooManyRequests));
        assert!(build(&budget, MEDIUM_BYTES_MAX, 1).await.is_ok());
        drop(unsent);
        assert!(build(&budget, HALF, 1).await.is_ok());
    }

    #[tokio::test]
    async fn large_response_is_built_on_another_thread() {
        let caller = std::thread::current().id();
        let is_elsewhere = move || Ok(vec![u8::from(std::thread::current().id() != caller)]);
        let built = Budget::new().build(MEDIUM_BYTES_MAX + 1, Instant::now(), is_elsewhere).await;
        assert_eq!(built.unwrap(), [1][..]);
    }
}
