//! Waits between the driver's steps: for a request, for a result, or for the earliest timer.

use std::future::{Future, poll_fn};
use std::task::{Context, Poll};
use std::time::Duration;

use lease::Ttl;
use openraft_rt::AsyncRuntime;

use super::Driver;
use super::role::Role;
use crate::batching::batch::Lane;
use crate::clock::Mono;
use crate::engine::Engine;
use crate::inbox::WakeThresholds;

/// A timer that fires later than this shows that the process was paused.
const PAUSE_MIN: Ttl = Ttl::from_millis(100);

impl<E: Engine> Driver<E> {
    /// The time of the next step, unless something wakes the driver earlier.
    pub(super) fn wake_at(&self, now: Mono, tick_at: Option<Mono>) -> Mono {
        let anyone = !self.unchecked.is_empty()
            || self.batcher.len() > 0
            || !self.proposed.is_idle()
            || !self.barriers.is_idle()
            || self.forwarding.has_any();
        if self.reads.len() > 0 {
            return now;
        }
        let state = self.shared.state();
        let turn_at = self.grace_ends().filter(|at| now < *at && state.queue.has_ready());
        // Absent waiters are dropped only by the timeout scan.
        let absent_at = state.queue.next_absent().map(|at| at.max(self.scan.next_at));
        drop(state);
        let scan_at = anyone.then_some(self.scan.next_at);
        let append_at = self.proposed.retry_at(now);
        let barrier_at = self.barriers.retry_at(now);
        let idle = now.after(Ttl::from_millis(1_000));
        let timers = [
            self.waiters_at(now),
            self.handovers.retry_at(now),
            self.contact.next_change(&self.shared, now),
            self.changes.wake_at(now),
        ];
        let others = [turn_at, absent_at, tick_at, self.stop_by].into_iter().chain(timers);
        let forward_at = self.forward_at(now);
        let delayed_at = self.shared.inbox().held_back_until();
        let all = [scan_at, append_at, barrier_at, forward_at, delayed_at].into_iter().chain(others);
        all.flatten().fold(idle, Mono::min)
    }

    /// Sleeps until a request arrives, an operation in flight completes, or `wake_at` is reached.
    pub(super) async fn sleep<R: AsyncRuntime>(&mut self, wake_at: Mono) {
        let slept_at = self.shared.clock.now();
        let wait = wake_at.since(slept_at);
        let mut timer = std::pin::pin!(R::sleep(Duration::from_nanos(wait.as_nanos())));
        poll_fn(|cx| {
            let mut woken = self.shared.poll_poked(cx);
            woken |= self.poll_outcomes(cx);
            woken |= timer.as_mut().poll(cx).is_ready();
            if woken { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        let late = self.shared.clock.now().since(slept_at.after(wait));
        if late > PAUSE_MIN {
            self.contact.note_pause(late);
        }
    }

    /// While the next batch is delayed, a new extend or claim could only wait for it. The command
    /// stays in the inbox until the driver wakes for that batch, which saves two thread switches.
    pub(super) fn set_wake_thresholds(&self, wake_at: Mono) {
        let missing = |lane| match self.role {
            // A completed entry wakes the driver. So does the timeout scan, if the entry is slow.
            Role::Leader(_) if !self.proposed.is_idle() => {
                self.proposed.delay.overlap_commands_missing(self.batcher.len())
            }
            Role::Leader(_) if self.batcher.len() > 0 => {
                self.proposed.delay.commands_missing(self.batcher.len())
            }
            Role::Follower(_) if self.batcher.len_of(lane) > 0 => {
                self.forwarding.delay(lane).commands_missing(self.batcher.len_of(lane))
            }
            _ => 0,
        };
        // Deferred commands must not fill the inbox.
        let threshold = |lane| missing(lane).min(self.shared.capacity() / 2);
        let mut inbox = self.shared.inbox();
        inbox.wake_thresholds = WakeThresholds {
            extend: threshold(Lane::Priority),
            claim: threshold(Lane::Others),
            timer: Some(wake_at),
        };
        // Commands that arrived during the step saw the previous thresholds.
        if inbox.must_wake(0) {
            drop(inbox);
            self.shared.poke();
        }
    }

    /// Polls all operations in flight, and returns whether any has completed.
    pub(crate) fn poll_outcomes(&mut self, cx: &mut Context<'_>) -> bool {
        let batches = self.proposed.poll(cx);
        let forwarded = self.forwarding.poll(cx);
        let syncs = self.waiters.poll(cx) | self.handovers.poll(cx);
        let changes = self.changes.poll(cx);
        self.barriers.poll(cx) || batches || forwarded || syncs || changes
    }
}
