//! Receives the signals that `tenure run` forwards. It uses a signalfd, which reveals each signal's
//! origin.

use std::io;

use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd, siginfo};
use nix::unistd::{getpid, getsid};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::wire::Recipients;

/// The signals that are forwarded to the command.
pub(crate) const FORWARDED: [Signal; 6] =
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2, Signal::SIGQUIT];

/// The forwarded signals that request termination.
pub(crate) const TERMINATING: [Signal; 4] =
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT];

/// The `si_code` of signals from the kernel, such as those for Ctrl-C or a terminal hangup.
const SI_KERNEL: i32 = 0x80;

/// A received signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedSignal {
    pub(crate) signal: Signal,
    /// The processes that received it.
    pub(crate) recipients: Recipients,
}

impl ReceivedSignal {
    /// Whether the signal requests termination.
    pub(crate) fn ends(self) -> bool {
        TERMINATING.contains(&self.signal)
    }
}

/// A stream of the signals in [`FORWARDED`].
pub(crate) struct Signals {
    received: UnboundedReceiver<ReceivedSignal>,
    /// Whether the stream has returned a signal that requests termination.
    pub(crate) has_ended: bool,
}

impl Signals {
    /// Blocks the signals in this thread and in the threads that it starts later. Then starts a
    /// thread that reads the signals.
    pub(crate) fn block() -> io::Result<Signals> {
        let mut set = SigSet::empty();
        FORWARDED.iter().for_each(|signal| set.add(*signal));
        set.thread_block()?;
        let signals = SignalFd::with_flags(&set, SfdFlags::SFD_CLOEXEC)?;
        let (sender, received) = unbounded_channel();
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            while let Ok(Some(info)) = signals.read_signal() {
                if parse_siginfo(&info).is_some_and(|received| sender.send(received).is_err()) {
                    return;
                }
            }
        })?;
        Ok(Signals { received, has_ended: false })
    }

    /// Receives the next signal. Cancel-safe.
    pub(crate) async fn next(&mut self) -> ReceivedSignal {
        match self.received.recv().await {
            Some(received) => {
                self.has_ended |= received.ends();
                received
            }
            None => std::future::pending().await,
        }
    }

    /// Receives the next signal that requests termination, and discards the others. Cancel-safe.
    pub(crate) async fn interruption(&mut self) -> ReceivedSignal {
        loop {
            let received = self.next().await;
            if received.ends() {
                return received;
            }
        }
    }
}

fn parse_siginfo(info: &siginfo) -> Option<ReceivedSignal> {
    let signal = Signal::try_from(i32::try_from(info.ssi_signo).ok()?).ok()?;
    let recipients = match info.ssi_code {
        // A terminal hangup signals only the session leader. Under `ssh -t host 'tenure run …'`,
        // that is this process.
        SI_KERNEL if signal == Signal::SIGHUP && getsid(None) == Ok(getpid()) => Recipients::Tenure,
        SI_KERNEL => Recipients::Group,
        _ => Recipients::Unknown,
    };
    Some(ReceivedSignal { signal, recipients })
}
