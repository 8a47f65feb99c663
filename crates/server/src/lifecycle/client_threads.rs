//! The threads that serve clients: their number and their priority.

use std::io;
use std::thread::available_parallelism;

use os::system;
use tokio::runtime::{Builder, Runtime};

/// The `nice` increment of a client thread. Each gets a third of the CPU share that the replica
/// thread or the log thread gets.
const NICE: i32 = 5;
/// The increment of a sole client thread, which gets the share of two. With less, requests would
/// wait in the sockets, where admission control cannot see them.
const NICE_ALONE: i32 = 2;

/// Starts the threads. There may be only one, so no task may block.
pub(crate) fn runtime() -> io::Result<Runtime> {
    let configured = std::env::var("TOKIO_WORKER_THREADS").ok().and_then(|count| count.parse().ok());
    // One processor is left for the replica. Surplus workers cost wake-ups and work stealing.
    let workers: usize = configured.unwrap_or(available_parallelism().map_or(0, |count| count.get() - 1));
    let increment = if workers > 1 { NICE } else { NICE_ALONE };
    Builder::new_multi_thread()
        .worker_threads(workers.max(1))
        .thread_name("clients")
        // Raft must run first when the CPU is saturated.
        .on_thread_start(move || system::lower_thread_priority(increment))
        .enable_all()
        .build()
}
