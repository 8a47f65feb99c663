//! Handles SIGINT and SIGTERM for commands that print a message before they exit.
//!
//! The signal is blocked, received, and finally raised again. The process must die of the signal,
//! because a shell loop would continue after a normal exit.

use std::future::Future;

use nix::sys::signal::{SigSet, Signal};
use tokio::sync::oneshot;

use crate::connect::runtime;
use crate::exit::Failure;

/// SIGINT and SIGTERM, blocked in all threads.
#[derive(Clone, Copy, Debug)]
pub struct BlockedSignals(SigSet);

/// Unblocks both signals, in case the parent process had blocked them.
pub fn unblock() {
    let _ = both().thread_unblock();
}

impl BlockedSignals {
    /// Blocks both signals. Call this before any thread is started, so that all threads inherit the
    /// mask.
    pub fn block() -> BlockedSignals {
        let signals = both();
        // If this fails, the signals terminate the process as usual.
        let _ = signals.thread_block();
        BlockedSignals(signals)
    }

    /// Waits for the next signal.
    pub fn wait(self) -> Signal {
        loop {
            if let Ok(signal) = self.0.wait() {
                return signal;
            }
        }
    }

    /// Delivers the next signal through a channel.
    pub(crate) fn next(self) -> oneshot::Receiver<Signal> {
        let (sender, receiver) = oneshot::channel();
        std::thread::spawn(move || sender.send(self.wait()));
        receiver
    }
}

/// Runs `work` on a new runtime. If a signal arrives first, drops `work` and returns the result of
/// `on_signal`.
pub fn run_interruptible<T>(
    work: impl Future<Output = Result<T, Failure>>,
    on_signal: impl FnOnce(Signal) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let signal = BlockedSignals::block().next();
    runtime()?.block_on(async {
        tokio::select! {
            done = work => done,
            Ok(signal) = signal => on_signal(signal),
        }
    })
}

fn both() -> SigSet {
    [Signal::SIGINT, Signal::SIGTERM].into_iter().collect()
}
