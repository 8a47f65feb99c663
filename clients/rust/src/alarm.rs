//! Wakes the session's task at a given holder time.
//!
//! The runtime's clock differs from holder time: it may run slower, or stop during a suspend. The
//! alarm therefore checks each wake-up against holder time.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::{Sleep, sleep_until};

use crate::{Clock, Instant};

/// A busy session compares the two clocks this often, instead of twice for each call.
const COMPARE_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct Alarm {
    /// Never postponed: one early wake-up is cheaper than a reset for every call.
    timer: Option<Pin<Box<Sleep>>>,
    /// The holder time that `timer` was set for.
    set_for: Instant,
    /// When the two clocks were last compared.
    compared_at: Instant,
}

impl Alarm {
    /// Ready once `clock` has reached `at`. `recent` is the task's last reading of `clock`.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        clock: &dyn Clock,
        recent: Instant,
        at: Instant,
    ) -> Poll<()> {
        if let Some(timer) = &mut self.timer
            && self.set_for <= at
            && self.compared_at.until(recent) < COMPARE_INTERVAL
        {
            ready!(timer.as_mut().poll(cx));
            self.timer = None;
        }
        let now = clock.now();
        if at <= now {
            return Poll::Ready(());
        }
        self.compared_at = now;
        let wake = tokio::time::Instant::now() + now.until(at);
        let timer = match &mut self.timer {
            Some(timer) if timer.deadline() <= wake => timer,
            timer => {
                self.set_for = at;
                timer.insert(Box::pin(sleep_until(wake)))
            }
        };
        if timer.as_mut().poll(cx).is_ready() {
            self.timer = None;
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use futures_util::FutureExt as _;

    use super::*;

    /// The runtime's paused clock, plus the length of a suspend in milliseconds.
    struct SuspendedClock(tokio::time::Instant, u64);

    impl Clock for SuspendedClock {
        fn now(&self) -> Instant {
            Instant::from_millis(self.1).after(self.0.elapsed())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn alarm_follows_a_new_time_and_a_suspend() {
        for (at, suspend) in [(3_000, 0), (20_000, 0), (10_000, 9_000)] {
            let (mut alarm, mut clock) = (Alarm::default(), SuspendedClock(tokio::time::Instant::now(), 0));
            let first = poll_fn(|cx| alarm.poll(cx, &clock, Instant::ZERO, Instant::from_millis(10_000)));
            assert!(first.now_or_never().is_none());
            clock.1 = suspend;
            let (recent, at) = (clock.now(), Instant::from_millis(at));
            poll_fn(|cx| alarm.poll(cx, &clock, recent, at)).await;
            assert_eq!(clock.now(), at);
        }
    }
}
