//! The single timer of a hand-written connection future.

use std::pin::Pin;
use std::task::Context;
use std::time::Instant;

use futures_util::FutureExt as _;
use tokio::task::coop::unconstrained;
use tokio::time::{Sleep, sleep_until};

/// A timer that always wakes the same task.
pub(super) struct Timer {
    sleep: Pin<Box<Sleep>>,
    /// The deadline of `sleep`. While it is in the future, the task's waker is registered.
    deadline: Instant,
}

impl Timer {
    /// Creates a timer that is not set.
    pub(super) fn new(now: Instant) -> Timer {
        Timer { sleep: Box::pin(sleep_until(now.into())), deadline: now }
    }

    /// Wakes the task no later than `wanted`. A timer that is set to an earlier time is left alone:
    /// one spurious poll is cheaper than a reset for every frame.
    pub(super) fn wake_by(&mut self, wanted: Instant, cx: &mut Context<'_>, now: Instant) {
        if now < self.deadline && self.deadline <= wanted {
            return;
        }
        self.deadline = wanted;
        self.sleep.as_mut().reset(wanted.into());
        // Without `unconstrained`, a task that has used up its budget would not be registered.
        if wanted <= now || unconstrained(&mut self.sleep).poll_unpin(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::task::{Wake, Waker};
    use std::time::Duration;

    use super::*;

    struct Woken(AtomicBool);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Ordering::Release);
        }
    }

    #[tokio::test]
    async fn timer_is_advanced_but_never_postponed() {
        let woken = Arc::new(Woken(AtomicBool::new(false)));
        let waker = Waker::from(Arc::clone(&woken));
        let mut cx = Context::from_waker(&waker);
        let was_woken = || woken.0.swap(false, Ordering::AcqRel);
        let now = Instant::now();
        let (near, far) = (now + Duration::from_millis(200), now + Duration::from_secs(600));
        let mut timer = Timer::new(now);
        for (wanted, expected) in [(far, far), (near, near), (far, near)] {
            timer.wake_by(wanted, &mut cx, now);
            assert_eq!(timer.sleep.deadline().into_std(), expected);
        }
        while !was_woken() {
            tokio::task::yield_now().await;
        }
        assert!(Instant::now() >= near, "the task is not woken early");
        // A past deadline wakes the task at once, and an elapsed timer is reset.
        timer.wake_by(now, &mut cx, near);
        assert!(was_woken());
        timer.wake_by(far, &mut cx, near);
        assert_eq!(timer.sleep.deadline().into_std(), far);
        assert!(!was_woken());
    }
}
