//! Runs a future on whichever thread wakes it, without a runtime.
//!
//! Such a future continues inside the replica's callback. So the steps of several calls reach the
//! replica in the order of its replies, and a shutdown cannot drop a call that the replica has
//! answered. Tasks of the runtime promise neither. Like a callback, the future must not block.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Wake, Waker};

use futures_util::future::BoxFuture;

/// Runs `future` until it first waits. Each wake-up continues it.
pub(super) fn start(future: impl Future<Output = ()> + Send + 'static) {
    // Otherwise tokio would postpone a step when the waking task has used up its budget.
    let future = Box::pin(tokio::task::unconstrained(future));
    Arc::new(InlineTask(Mutex::new(State { future: Some(future), is_woken: false }))).wake();
}

struct InlineTask(Mutex<State>);

struct State {
    /// `None` while a thread polls it, and after its end.
    future: Option<BoxFuture<'static, ()>>,
    /// Whether a wake-up has come since the last poll began.
    is_woken: bool,
}

impl InlineTask {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wake for InlineTask {
    fn wake(self: Arc<Self>) {
        let waker = Waker::from(Arc::clone(&self));
        let mut state = self.state();
        state.is_woken = true;
        let Some(mut future) = state.future.take() else { return };
        while std::mem::take(&mut state.is_woken) {
            // A waking thread may hold the table's lock, so it must not wait for this poll.
            drop(state);
            if future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
                return;
            }
            state = self.state();
        }
        state.future = Some(future);
    }
}
