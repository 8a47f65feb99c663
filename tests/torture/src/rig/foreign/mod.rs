//! The *foreign* clients: `tenure run`, and the Python, Go, Node and Java libraries. They compete
//! for the same leases as the Rust clients.
//!
//! ```text
//!   contender ── requests, "held?" ──▶ conformance driver ──▶ library ──▶ members
//!   contender ── echo ──▶ command ◀── tenure run ───────────────────────▶ members
//!       └──▶ history
//! ```
//!
//! The contenders are threads of the rig, and read its clock. A nemesis suspends or kills only the
//! client processes, so the contenders see what a client believes when it resumes.

mod commands;
mod contender;
mod driver;
mod lock;
mod processes;
mod run;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;

use nix::sys::signal::Signal;
use torture::history::ClientKind;

use super::clients::LAST_CALLS;
use super::member::Setup;
use super::{RunError, poll_for};
use crate::recorder::Recorder;
use contender::Context;
use driver::Driver;
use processes::Processes;
use run::Runner;

pub(super) use commands::Commands;
pub(super) use driver::{build, missing};

/// All foreign clients of a run.
pub(crate) struct ForeignClients {
    context: Arc<Context>,
    processes: Arc<Processes>,
    /// One thread for each kind of client.
    threads: Vec<JoinHandle<io::Result<()>>>,
}

impl ForeignClients {
    /// Prepares clients in the given network namespace, and starts none.
    pub(super) fn new(setup: &Setup, namespace: String, recorder: Recorder, seed: u64) -> ForeignClients {
        let context = Arc::new(Context::new(recorder, seed));
        ForeignClients { context, processes: Arc::new(Processes::new(setup, namespace)), threads: Vec::new() }
    }

    /// Starts the clients of one kind, unless it is Rust.
    pub(super) fn start(&mut self, kind: ClientKind) -> io::Result<()> {
        if kind == ClientKind::Rust {
            return Ok(());
        }
        let (context, processes) = (self.context.clone(), self.processes.clone());
        let work = move || {
            if kind == ClientKind::Run {
                return context.contend(kind, &Runner(&processes));
            }
            // A driver that a nemesis has killed is replaced.
            while !context.stopping.load(Ordering::Acquire) {
                Driver::with(&processes, kind, |driver| context.contend(kind, driver))?;
            }
            Ok(())
        };
        self.threads.push(std::thread::Builder::new().name(kind.to_string()).spawn(work)?);
        Ok(())
    }

    /// Sends a signal to each driver and each `tenure run`, but not to their descendants.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        self.processes.signal(signal)
    }

    /// Lets the clients finish their calls, and fails if one of them has failed.
    pub(super) fn stop(&mut self) -> Result<(), RunError> {
        self.context.stopping.store(true, Ordering::Release);
        let finished = || Ok(self.threads.iter().all(JoinHandle::is_finished).then_some(()));
        if poll_for(LAST_CALLS, finished)?.is_none() {
            let busy = self.threads.iter().filter(|thread| !thread.is_finished());
            let busy: Vec<_> = busy.filter_map(|thread| thread.thread().name()).collect();
            return Err(RunError::Broken(format!(
                "calls of the clients {busy:?} did not end within {LAST_CALLS:?}"
            )));
        }
        while let Some(thread) = self.threads.pop() {
            thread
                .join()
                .map_err(|_| RunError::Rig("the thread of a foreign client panicked".to_owned()))??;
        }
        self.report_short_locks()
    }

    /// Prints what the drivers of `tenure.sync` have logged. Fails if a case has never occurred.
    fn report_short_locks(&self) -> Result<(), RunError> {
        let path = self.processes.log(ClientKind::Sync);
        if !path.exists() {
            return Ok(());
        }
        let log = std::fs::read_to_string(path)?;
        let counts = ["release", "adoption", "interrupt", "leak"]
            .map(|event| log.matches(&format!("short lock: {event}\n")).count());
        let [releases, adoptions, interrupts, leaks] = counts;
        println!("tenure.sync: {releases} short releases, {adoptions} adoptions, {interrupts} interrupts");
        if leaks > 0 {
            return Err(RunError::Broken("tenure.sync kept extending a grant that had no user".to_owned()));
        }
        if [releases, adoptions, interrupts].contains(&0) {
            return Err(RunError::Rig("tenure.sync needs at least one of each: run for longer".to_owned()));
        }
        Ok(())
    }
}

impl Drop for ForeignClients {
    fn drop(&mut self) {
        self.context.stopping.store(true, Ordering::Release);
        // A thread may start one more process before it notices the flag.
        while !self.threads.iter().all(JoinHandle::is_finished) {
            let _ = self.processes.signal(Signal::SIGKILL);
            std::thread::sleep(processes::POLL);
        }
    }
}
