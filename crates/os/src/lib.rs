//! Thin layers over the operating system: files, clocks, memory, threads, timers, the log and
//! systemd.

pub mod clock;
pub mod failpoints;
pub mod files;
pub mod git_ignore;
pub mod log;
pub mod memory;
pub mod rate_limit;
pub mod rotating_file;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
#[path = "linux.rs"]
pub mod system;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
#[path = "portable.rs"]
pub mod system;
pub mod systemd;
use std::sync::LazyLock;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The interval of upkeep. It bounds how long a revoked token still works for reads.
const INTERVAL: Duration = Duration::from_millis(250);

/// Sleeps until the next upkeep is due.
pub async fn due() {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let past = ORIGIN.elapsed().as_nanos() % INTERVAL.as_nanos();
    tokio::time::sleep(INTERVAL - Duration::from_nanos(past as u64)).await;
}

// Waits for a thread with a timeout. A thread stuck in a write ends only with the process, so a
// shutdown cannot simply join it.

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
