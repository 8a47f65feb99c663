//! Paces the ranges that a member reads for the responses of writes.
//!
//! Such a *scan* holds the table's lock, and can take milliseconds. It runs on a client thread, outside
//! the replica's budget for reads. Many in a row would delay every extend, so scans run one at a
//! time, and for about half of the time at most.

use std::time::Duration;

use lease::Table;
use replica::Handle;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// Shorter pauses add up before a scan waits for them, so that the scans of locks need no timer.
const PAUSE_MIN: Duration = Duration::from_millis(2);
/// Bounds the pause after a scan during which the whole process was paused.
const PAUSE_MAX: Duration = Duration::from_millis(100);

pub(crate) struct Scans {
    /// When the pauses of all earlier scans end.
    resume_at: Mutex<Instant>,
    /// The queue of [`Scans::run_before_write`].
    unproposed: Mutex<()>,
}

impl Scans {
    pub(crate) fn new() -> Scans {
        Scans { resume_at: Mutex::new(Instant::now()), unproposed: Mutex::new(()) }
    }

    /// Waits for the turn of `scan`, and runs it on the member's table.
    pub(crate) async fn run<T>(&self, handle: &Handle, scan: impl FnOnce(&Table) -> T) -> T {
        let mut resume_at = self.resume_at.lock().await;
        if *resume_at > Instant::now() + PAUSE_MIN {
            sleep_until(*resume_at).await;
        }
        let (start, result) = handle.peek(|table, _| (Instant::now(), scan(table)));
        let took = start.elapsed();
        *resume_at = start.max(*resume_at) + took + took.min(PAUSE_MAX);
        result
    }

    /// Like [`Scans::run`], for a write that can still be refused without effect. At most one of
    /// these is ahead of any other scan, so that a backlog does not cost committed writes their
    /// responses.
    pub(crate) async fn run_before_write<T>(&self, handle: &Handle, scan: impl FnOnce(&Table) -> T) -> T {
        let _first = self.unproposed.lock().await;
        self.run(handle, scan).await
    }
}
