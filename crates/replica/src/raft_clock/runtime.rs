//! The runtime that openraft gets: the member's runtime, with the time of its [`RaftClock`].

use std::io;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use openraft_rt::{AsyncRuntime, BoxFuture, Instant as _, OptionalSend};

use super::beat::AWAITED_FOR;
use super::{CURRENT, Check, RaftClock, RaftInstant};

/// Runs openraft on `R`.
#[derive(Debug)]
pub struct RaftRuntime<R>(PhantomData<fn() -> R>);

/// A future with a deadline.
pub struct Timeout<F> {
    future: Pin<Box<F>>,
    deadline: BoxFuture<'static>,
}

impl<F: Future> Future for Timeout<F> {
    type Output = io::Result<F::Output>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(output) = self.future.as_mut().poll(cx) {
            return Poll::Ready(Ok(output));
        }
        self.deadline.as_mut().poll(cx).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<R: AsyncRuntime> AsyncRuntime for RaftRuntime<R> {
    type JoinError = R::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = R::JoinHandle<T>;
    type Sleep = BoxFuture<'static>;
    type Instant = RaftInstant;
    type TimeoutError = io::Error;
    type Timeout<O, F: Future<Output = O> + OptionalSend> = Timeout<F>;
    type ThreadLocalRng = R::ThreadLocalRng;
    type Mpsc = R::Mpsc;
    type Watch = R::Watch;
    type Oneshot = R::Oneshot;
    type Mutex<T: OptionalSend + 'static> = R::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        R::spawn(CURRENT.scope(RaftClock::current(), future))
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Self::sleep_until(RaftInstant::now() + duration)
    }

    fn sleep_until(deadline: RaftInstant) -> Self::Sleep {
        let Some(clock) = RaftClock::current() else {
            return Box::pin(R::sleep(deadline - RaftInstant::now()));
        };
        Box::pin(async move {
            while let Some(check) = clock.next_check(deadline) {
                match check {
                    // The only member of a cluster has few beats, because it probes no other.
                    Check::AtBeat => drop(R::timeout(AWAITED_FOR, clock.beat.next()).await),
                    Check::After(duration) => R::sleep(duration).await,
                }
            }
        })
    }

    fn timeout<O, F: Future<Output = O> + OptionalSend>(duration: Duration, future: F) -> Timeout<F> {
        Self::timeout_at(RaftInstant::now() + duration, future)
    }

    fn timeout_at<O, F: Future<Output = O> + OptionalSend>(deadline: RaftInstant, future: F) -> Timeout<F> {
        Timeout { future: Box::pin(future), deadline: Self::sleep_until(deadline) }
    }

    fn is_panic(error: &R::JoinError) -> bool {
        R::is_panic(error)
    }

    fn thread_rng() -> R::ThreadLocalRng {
        R::thread_rng()
    }

    fn new(_: usize) -> RaftRuntime<R> {
        RaftRuntime(PhantomData)
    }

    /// Only openraft's test suites call this.
    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        R::new(1).block_on(future)
    }

    fn spawn_blocking<F, T>(act: F) -> impl Future<Output = io::Result<T>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        R::spawn_blocking(act)
    }
}
