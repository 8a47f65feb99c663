//! The *beat*: the one moment in each probe round at which an idle member does its periodic work.
//!
//! ```text
//!   leader     timer ─▶ beat: heartbeats, probes ──┐
//!   follower                                       └─▶ beat: responses, probes, openraft's timers
//! ```
//!
//! A follower takes its beat from the leader's probe, which wakes it anyway. Without that probe, it
//! uses a timer too.

use std::future::poll_fn;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};
use std::time::Duration;

use futures_channel::oneshot;
use openraft_rt::AsyncRuntime;

use crate::clock::{Clock, duration};
use crate::membership::contact::ROUND;

/// How long a beat is awaited if another task or member gives it. It allows for a late timer.
pub(super) const AWAITED_FOR: Duration = ROUND.saturating_add(Duration::from_millis(10));

/// One member's beat.
#[derive(Default)]
pub(crate) struct Beat(Mutex<State>);

#[derive(Default)]
struct State {
    /// Dropped at the next beat.
    sleepers: Vec<oneshot::Sender<()>>,
    /// The member whose probe ends the current round.
    leader: Option<u64>,
    /// Whether that probe has arrived.
    is_probed: bool,
    /// Wakes the task that waits for the end of the round.
    waker: Option<Waker>,
    /// Whether the leader's probe ended the previous round.
    is_in_step: bool,
}

impl Beat {
    // Poisoning is harmless: no update can panic halfway.
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Resolves at the next beat.
    pub(super) fn next(&self) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.state().sleepers.push(sender);
        receiver
    }

    /// Records a probe from `member`.
    pub(crate) fn note_probe(&self, member: u64) {
        let mut state = self.state();
        if state.leader == Some(member) {
            state.is_probed = true;
            state.waker.take().inspect(|waker| waker.wake_by_ref());
        }
    }

    /// Waits for the end of a round, and gives the beat. `leader` is the member to keep step with.
    /// A round lasts between 0.5 and 1.6 [`ROUND`]s while the two get into step.
    pub(crate) async fn round<R: AsyncRuntime>(&self, leader: Option<u64>, clock: &dyn Clock) {
        let began = clock.now();
        let mut limit = {
            let mut state = self.state();
            (state.leader, state.is_probed) = (leader, false);
            if state.is_in_step { AWAITED_FOR } else { ROUND }
        };
        let is_in_step = loop {
            match R::timeout(limit, self.probed()).await {
                Ok(()) if duration(clock.now().since(began)) < ROUND / 2 => limit = AWAITED_FOR,
                probed => break probed.is_ok(),
            }
        };
        let mut state = self.state();
        state.is_in_step = is_in_step;
        state.sleepers.clear();
    }

    async fn probed(&self) {
        poll_fn(|cx| {
            let mut state = self.state();
            state.waker = Some(cx.waker().clone());
            if std::mem::take(&mut state.is_probed) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use openraft_rt_tokio::TokioRuntime;
    use tokio::time::{Instant, sleep_until};

    use super::*;

    impl Clock for Instant {
        fn now(&self) -> crate::clock::Mono {
            crate::clock::Mono(self.elapsed().as_nanos() as u64)
        }
    }

    /// When the first five rounds end, if member 1 leads and `from` probes at these times.
    async fn beats(from: u64, probes_ms: &[u64]) -> Vec<u128> {
        let (beat, start, mut ends) = (Beat::default(), Instant::now(), Vec::new());
        let probes = async {
            for at in probes_ms {
                sleep_until(start + Duration::from_millis(*at)).await;
                beat.note_probe(from);
            }
        };
        let rounds = async {
            for _ in 0..5 {
                _ = tokio::join!(beat.next(), beat.round::<TokioRuntime>(Some(1), &start));
                ends.push(start.elapsed().as_millis());
            }
        };
        tokio::join!(probes, rounds);
        ends
    }

    #[tokio::test(start_paused = true)]
    async fn follower_keeps_step_with_its_leader_only() {
        assert_eq!(beats(1, &[70, 171, 272]).await, [70, 171, 272, 382, 482]);
        assert_eq!(beats(2, &[70, 171, 272]).await, [100, 200, 300, 400, 500]);
    }

    #[tokio::test(start_paused = true)]
    async fn burst_of_probes_ends_no_round_early() {
        assert_eq!(beats(1, &[20, 21, 22, 123]).await, [123, 233, 333, 433, 533]);
    }
}
