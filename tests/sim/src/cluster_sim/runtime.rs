//! Implements openraft's runtime on the deterministic executor, which provides tasks, timers and
//! randomness. The channels are tokio's, which need no runtime.

use std::future::Future;
use std::io;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use openraft_rt::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioWatch};

use super::executor;

/// The runtime of a simulated member.
#[derive(Debug)]
pub(crate) struct SimRuntime;

/// A simulated instant, in nanoseconds. It has a large offset, so that subtracting a duration stays
/// positive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SimInstant(u64);

const BEGIN: u64 = 1_000_000_000_000;

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX / 4)
}

impl Add<Duration> for SimInstant {
    type Output = SimInstant;

    fn add(self, more: Duration) -> SimInstant {
        SimInstant(self.0.saturating_add(nanos(more)))
    }
}

impl Sub<Duration> for SimInstant {
    type Output = SimInstant;

    fn sub(self, less: Duration) -> SimInstant {
        SimInstant(self.0.saturating_sub(nanos(less)))
    }
}

impl Sub for SimInstant {
    type Output = Duration;

    fn sub(self, earlier: SimInstant) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

impl AddAssign<Duration> for SimInstant {
    fn add_assign(&mut self, more: Duration) {
        *self = *self + more;
    }
}

impl SubAssign<Duration> for SimInstant {
    fn sub_assign(&mut self, less: Duration) {
        *self = *self - less;
    }
}

impl openraft_rt::Instant for SimInstant {
    fn now() -> SimInstant {
        SimInstant(BEGIN + executor::now())
    }

    fn checked_add(&self, more: Duration) -> Option<SimInstant> {
        self.0.checked_add(nanos(more)).map(SimInstant)
    }

    fn checked_sub(&self, less: Duration) -> Option<SimInstant> {
        self.0.checked_sub(nanos(less)).map(SimInstant)
    }
}

/// Resolves to a task's output.
pub(crate) struct JoinHandle<T>(tokio::sync::oneshot::Receiver<T>);

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, io::Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(cx).map_err(|_| io::Error::other("the task's incarnation has ended"))
    }
}

/// A future with a timeout.
pub(crate) struct Timeout<F> {
    future: Pin<Box<F>>,
    sleep: executor::Sleep,
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, io::Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(value) = self.future.as_mut().poll(cx) {
            return Poll::Ready(Ok(value));
        }
        Pin::new(&mut self.sleep).poll(cx).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

/// Gives openraft the run's random number generator.
pub(crate) struct RuntimeRng;

impl rand::TryRng for RuntimeRng {
    type Error = std::convert::Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Self::Error> {
        Ok((executor::with_rng(crate::rng::Rng::next) >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Self::Error> {
        Ok(executor::with_rng(crate::rng::Rng::next))
    }

    fn try_fill_bytes(&mut self, into: &mut [u8]) -> Result<(), Self::Error> {
        for chunk in into.chunks_mut(8) {
            let bytes = executor::with_rng(crate::rng::Rng::next).to_le_bytes();
            chunk.copy_from_slice(&bytes[..chunk.len()]);
        }
        Ok(())
    }
}

impl AsyncRuntime for SimRuntime {
    type JoinError = io::Error;
    type JoinHandle<T: OptionalSend + 'static> = JoinHandle<T>;
    type Sleep = executor::Sleep;
    type Instant = SimInstant;
    type TimeoutError = io::Error;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    type ThreadLocalRng = RuntimeRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        executor::spawn(async move {
            // The join handle may have been dropped.
            let _ = sender.send(future.await);
        });
        JoinHandle(receiver)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        executor::sleep(nanos(duration))
    }

    fn sleep_until(deadline: SimInstant) -> Self::Sleep {
        executor::sleep_until(deadline.0.saturating_sub(BEGIN))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        Timeout { future: Box::pin(future), sleep: executor::sleep(nanos(duration)) }
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: SimInstant,
        future: F,
    ) -> Self::Timeout<R, F> {
        Timeout { future: Box::pin(future), sleep: Self::sleep_until(deadline) }
    }

    fn is_panic(_: &io::Error) -> bool {
        false
    }

    fn thread_rng() -> RuntimeRng {
        RuntimeRng
    }

    fn new(_: usize) -> SimRuntime {
        SimRuntime
    }

    fn block_on<F, T>(&mut self, _: F) -> T
    where
        F: Future<Output = T>,
    {
        unreachable!("a simulation is run by its executor")
    }

    // Run it inline, because the simulation has only one thread.
    fn spawn_blocking<F, T>(act: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        std::future::ready(Ok(act()))
    }
}
