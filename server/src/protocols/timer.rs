//! The single timer of a hand-written connection future.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Instant;

use tokio::time::Sleep;

/// Wakes the task no later than `wanted`. If the timer is already set to an earlier time, it is not
/// reset: one spurious poll is cheaper than a reset for every frame.
pub(super) fn wake_at(wanted: Instant, mut timer: Pin<&mut Sleep>, cx: &mut Context<'_>) {
    loop {
        if timer.is_elapsed() || wanted < timer.deadline().into_std() {
            timer.as_mut().reset(wanted.into());
        }
        match timer.as_mut().poll(cx) {
            Poll::Pending => return,
            Poll::Ready(()) if wanted <= Instant::now() => return cx.waker().wake_by_ref(),
            Poll::Ready(()) => {}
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
        let mut timer = Box::pin(tokio::time::sleep(Duration::from_secs(60)));
        let far = timer.deadline();
        wake_at((far + Duration::from_secs(60)).into_std(), timer.as_mut(), &mut cx);
        assert_eq!(timer.deadline(), far, "the timer is not postponed");
        let near = tokio::time::Instant::now() + Duration::from_millis(200);
        wake_at(near.into_std(), timer.as_mut(), &mut cx);
        assert_eq!(timer.deadline(), near);
        while !was_woken() {
            tokio::task::yield_now().await;
        }
        assert!(tokio::time::Instant::now() >= near, "the task is not woken early");
        // An elapsed timer is reset, and a past deadline wakes the task at once.
        let past = Instant::now() - Duration::from_millis(1);
        wake_at(past, timer.as_mut(), &mut cx);
        assert!(was_woken());
        wake_at(far.into_std(), timer.as_mut(), &mut cx);
        assert_eq!(timer.deadline(), far);
        assert!(!was_woken());
    }
}
