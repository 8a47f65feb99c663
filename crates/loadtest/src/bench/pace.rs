//! Spaces requests evenly in time. Request `n` is due at `start + n / rate`, and holders take turns.
//!
//! The schedule does not depend on responses. Latency counts from the due time, so a stall of the
//! service shows in every request that it delayed (no coordinated omission).
//!
//! tokio's timers round up to a millisecond, which is as long as the latencies to be measured. A
//! timerfd wakes the holders' thread instead.

use std::io;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::sync::Notify;
use tokio::task::coop::consume_budget;

/// The schedule of all holders.
pub(super) struct Pace {
    start: Instant,
    requests_per_s: f64,
    /// One for each holder.
    alarms: Vec<Notify>,
}

impl Pace {
    /// A schedule that starts now.
    pub(super) fn new(requests_per_s: f64, holders: usize) -> Pace {
        Pace { start: Instant::now(), requests_per_s, alarms: (0..holders).map(|_| Notify::new()).collect() }
    }

    /// The time at which a holder's request number `turn` is due.
    pub(super) fn due(&self, holder: usize, turn: usize) -> Instant {
        let request = turn * self.alarms.len() + holder;
        self.start + Duration::from_secs_f64(request as f64 / self.requests_per_s)
    }

    /// Waits until one of the holder's due times. [`Pace::wake_holders`] must be running.
    pub(super) async fn wait(&self, holder: usize, due: Instant) {
        while Instant::now() < due {
            self.alarms[holder].notified().await;
        }
    }

    /// Wakes each holder at each of its due times before `end`.
    pub(super) async fn wake_holders(&self, end: Instant) -> io::Result<()> {
        let timer =
            TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC)?;
        // A pipe's receiver can poll any descriptor. `AsyncFd` would need `unsafe`.
        let mut expirations = pipe::Receiver::from_owned_fd_unchecked(timer.as_fd().try_clone_to_owned()?)?;
        let holders = self.alarms.len();
        let requests = (0..).map(|n| (n % holders, self.due(n % holders, n / holders)));
        for (holder, due) in requests.take_while(|(_, due)| *due < end) {
            let delay = due.saturating_duration_since(Instant::now());
            if delay.is_zero() {
                // Let the holders run even if this loop never catches up.
                consume_budget().await;
            } else {
                timer.set(Expiration::OneShot(delay.into()), TimerSetTimeFlags::empty())?;
                expirations.read_u64().await?;
            }
            self.alarms[holder].notify_one();
        }
        Ok(())
    }
}
