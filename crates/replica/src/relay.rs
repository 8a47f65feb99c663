//! Crosses between the front end's threads and the driver once for each batch, not for each call.
//!
//! ```text
//! front end's tasks ── proposals ──▶ inbox ───────────▶ driver
//!        │ ▲                                             ▲ │
//!        │ └─── each reply ──── relay task ── one poke ──┘ │
//!        └───── poke requests ─▶    ▲────── all answers ───┘
//! ```
//!
//! The relay task runs on the front end's executor. A reply therefore runs, and is freed, where its
//! memory is cached. Without the task, pokes and replies happen at once on the calling thread.

use std::future::poll_fn;
use std::mem::take;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use crate::response::{Answer, ReplyFn, send_all};

/// Answers and their destinations.
pub(crate) type Answers = Vec<(ReplyFn<Answer>, Answer)>;

/// The relay task's work; `None` while no task runs.
#[derive(Default)]
pub(crate) struct Relay(Mutex<Option<Work>>);

#[derive(Default)]
struct Work {
    batches: Vec<Answers>,
    must_poke: bool,
    /// `None` if the task has already been woken.
    waker: Option<Waker>,
}

impl Relay {
    fn work(&self) -> MutexGuard<'_, Option<Work>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds work and wakes the task. Returns false if no task runs.
    fn assign(&self, add: impl FnOnce(&mut Work)) -> bool {
        let mut guard = self.work();
        let Some(work) = &mut *guard else { return false };
        add(work);
        let waker = work.waker.take();
        drop(guard);
        if let Some(waker) = waker {
            waker.wake();
        }
        true
    }

    /// Asks the task to poke the driver. Returns false if no task runs.
    pub(crate) fn defer_poke(&self) -> bool {
        self.assign(|work| work.must_poke = true)
    }

    /// Delivers `answers` in order, and leaves the vector empty.
    pub(crate) fn deliver(&self, answers: &mut Answers) {
        if !answers.is_empty() && !self.assign(|work| work.batches.push(take(answers))) {
            send_all(answers.drain(..));
        }
    }

    /// The relay task. It never ends, and finishes its pending work when it is dropped.
    pub(crate) async fn run(&self, poke: impl Fn()) {
        let task = Task { relay: self, poke };
        let mut has_yielded = false;
        poll_fn(move |cx| {
            let mut guard = task.relay.work();
            let work = guard.get_or_insert_default();
            let batches = take(&mut work.batches);
            // Yield once before a poke, so that the other ready tasks add their proposals first.
            has_yielded = work.must_poke && !has_yielded;
            let must_poke = !has_yielded && take(&mut work.must_poke);
            work.waker = (!has_yielded).then(|| cx.waker().clone());
            drop(guard);
            if has_yielded {
                cx.waker().wake_by_ref();
            }
            task.perform(must_poke, batches);
            Poll::Pending
        })
        .await
    }
}

struct Task<'a, F: Fn()> {
    relay: &'a Relay,
    poke: F,
}

impl<F: Fn()> Task<'_, F> {
    fn perform(&self, must_poke: bool, batches: Vec<Answers>) {
        if must_poke {
            (self.poke)();
        }
        send_all(batches.into_iter().flatten());
    }
}

impl<F: Fn()> Drop for Task<'_, F> {
    fn drop(&mut self) {
        let work = self.relay.work().take().unwrap_or_default();
        self.perform(work.must_poke, work.batches);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::mpsc::channel;

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn pokes_are_merged_and_survive_the_task() {
        let (relay, pokes) = (Relay::default(), Cell::new(0));
        let mut task = Box::pin(relay.run(|| pokes.set(pokes.get() + 1)));
        assert!(!relay.defer_poke());
        for expected in [0, 0, 1] {
            task.as_mut().now_or_never();
            assert_eq!(pokes.get(), expected);
            assert!(relay.defer_poke());
        }
        drop(task);
        assert_eq!(pokes.get(), 2);
        assert!(!relay.defer_poke());
    }

    #[test]
    fn answers_arrive_in_order_with_and_without_the_task() {
        let (relay, (sender, received)) = (Relay::default(), channel());
        let deliver = |number: u8| {
            let sender = sender.clone();
            let reply: ReplyFn<Answer> = Box::new(move |_| sender.send(number).unwrap());
            relay.deliver(&mut vec![(reply, Answer::Unknown)]);
            received.try_iter().collect::<Vec<_>>()
        };
        let mut task = Box::pin(relay.run(|| {}));
        assert_eq!(deliver(1), [1]);
        task.as_mut().now_or_never();
        assert!(deliver(2).is_empty() && deliver(3).is_empty());
        task.as_mut().now_or_never();
        assert_eq!(deliver(4), [2, 3]);
        drop(task);
        assert_eq!(deliver(5), [4, 5]);
    }
}
