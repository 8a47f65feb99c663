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
pub(crate) struct Held(SigSet);

/// Unblocks both signals, in case the parent process had blocked them.
pub(crate) fn let_through() {
    let _ = both().thread_unblock();
}

impl Held {
    /// Blocks both signals. Call this before any thread is started, so that all threads inherit the
    /// mask.
    pub(crate) fn hold() -> Held {
        let signals = both();
        // If this fails, the signals terminate the process as usual.
        let _ = signals.thread_block();
        Held(signals)
    }

    /// Waits for the next signal.
    pub(crate) fn wait(self) -> Signal {
        loop {
            if let Ok(signal) = self.0.wait() {
                return signal;
            }
        }
    }

    /// Delivers the next signal through a channel.
    pub(crate) fn next(self) -> oneshot::Receiver<Signal> {
        let (told, heard) = oneshot::channel();
        std::thread::spawn(move || told.send(self.wait()));
        heard
    }
}

/// Runs `work` on a new runtime. If a signal arrives first, drops `work` and returns the result of
/// `ended`.
pub(crate) fn unless_ended<T>(
    work: impl Future<Output = Result<T, Failure>>,
    ended: impl FnOnce(Signal) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let signal = Held::hold().next();
    runtime()?.block_on(async {
        tokio::select! {
            done = work => done,
            Ok(signal) = signal => ended(signal),
        }
    })
}

fn both() -> SigSet {
    [Signal::SIGINT, Signal::SIGTERM].into_iter().collect()
}
