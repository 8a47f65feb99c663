//! The threads that serve clients: their number and their priority.

use std::io;
use std::thread::available_parallelism;

use rustix::process::{getpriority_process, setpriority_process};
use tokio::runtime::{Builder, Runtime};

/// The `nice` increment of a client thread. Each gets a third of the CPU share that the replica
/// thread or the log thread gets.
const NICE: i32 = 5;

/// Starts the threads. There may be only one, so no task may block.
pub(crate) fn runtime() -> io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    if std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
        // One processor is left for the replica. Surplus workers cost wake-ups and work stealing.
        builder.worker_threads(available_parallelism().map_or(1, |count| count.get() - 1).max(1));
    }
    builder.thread_name("clients").on_thread_start(yield_to_the_replica).enable_all().build()
}

/// Lowers this thread's priority, so that Raft runs first when the CPU is saturated.
fn yield_to_the_replica() {
    // On Linux, `None` means the calling thread.
    if let Err(error) = getpriority_process(None).and_then(|nice| setpriority_process(None, nice + NICE)) {
        tracing::debug!(%error, "could not lower the priority of a client thread");
    }
}
