//! Stops and continues processes in turns, with SIGSTOP and SIGCONT.

use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use loadtest::{RunError, broken, process};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::{Figure, Figures};

/// A thread that sends the signals. Dropping this ends it, and leaves the processes running.
pub(super) struct Pauses {
    stop: Sender<()>,
    thread: Option<JoinHandle<Result<Figures, RunError>>>,
}

impl Pauses {
    /// Starts with a pause. The processes must not be reaped while this exists.
    pub(super) fn start(pids: Vec<u32>, stopped: Duration, running: Duration) -> Pauses {
        let (stop, stops) = channel();
        let thread = std::thread::spawn(move || alternate(&pids, stopped, running, &stops));
        Pauses { stop, thread: Some(thread) }
    }

    /// Ends the pauses, and returns their number and their share of the time.
    ///
    /// # Errors
    /// The processes were never seen stopped.
    pub(super) fn end(&mut self) -> Result<Figures, RunError> {
        let _ = self.stop.send(());
        let ended = self.thread.take().and_then(|thread| thread.join().ok());
        ended.ok_or_else(|| broken("the thread that pauses the members has ended"))?
    }
}

impl Drop for Pauses {
    fn drop(&mut self) {
        let _ = self.end();
    }
}

fn alternate(
    pids: &[u32],
    stopped: Duration,
    running: Duration,
    stops: &Receiver<()>,
) -> Result<Figures, RunError> {
    let signal_all = |signal: Signal| {
        for pid in pids {
            // A member that has exited is reported by the next poll of its status.
            let _ = kill(Pid::from_raw(pid.cast_signed()), signal);
        }
    };
    let ends_within = |time| stops.recv_timeout(time) != Err(RecvTimeoutError::Timeout);
    let (began, mut pauses, mut paused) = (Instant::now(), 0, Duration::ZERO);
    loop {
        signal_all(Signal::SIGSTOP);
        let since = Instant::now();
        let ends = ends_within(stopped);
        if pids.iter().all(|pid| process::is_stopped(*pid)) {
            pauses += 1;
            paused += since.elapsed();
        }
        signal_all(Signal::SIGCONT);
        if ends || ends_within(running) {
            break;
        }
    }
    if pauses == 0 {
        return Err(broken("SIGSTOP never stopped all members"));
    }
    let share = paused.div_duration_f64(began.elapsed());
    Ok([("pauses", Figure::Count(pauses)), ("stopped_share", Figure::Number(share))].into())
}
