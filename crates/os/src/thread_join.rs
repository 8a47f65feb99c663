//! Waits for a thread with a timeout. A thread stuck in a write ends only with the process, so a
//! shutdown cannot simply join it.

use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The polling interval.
const POLL_EVERY: Duration = Duration::from_millis(1);

/// Waits up to `within` for the thread to finish, and returns whether it did.
pub fn ends_within(thread: &JoinHandle<()>, within: Duration) -> bool {
    let began = Instant::now();
    while !thread.is_finished() && began.elapsed() < within {
        std::thread::sleep(POLL_EVERY);
    }
    thread.is_finished()
}
