//! Commands of `tenure run` with the default ttl, which must all survive a fault.

use std::io::{self, BufRead as _};
use std::time::Duration;

use torture::history::ClientKind;

use super::ForeignClients;
use super::lock::Client as _;
use super::processes::Process;
use super::run::Runner;
use crate::clock;
use crate::rig::{RunError, pause};

/// Running commands, each with a lease of its own.
pub(crate) struct Commands(Vec<Process>);

impl Commands {
    pub(crate) const COUNT: u32 = 42;
    /// The default of `tenure run`.
    pub(crate) const TTL: Duration = Duration::from_secs(15);

    /// Spreads the starts over the interval between two extends, so that a fault hits every phase.
    pub(crate) fn start(clients: &ForeignClients) -> Result<Commands, RunError> {
        let processes = &clients.processes;
        let mut started = Vec::new();
        for _ in 0..Commands::COUNT {
            let mut command = processes.command(&processes.tenure);
            command.args(["run", &format!("command-{}", clock::now()), "--", "sh", "-c", "echo; exec cat"]);
            let mut process = processes.spawn(ClientKind::Run, &mut command)?;
            pause(Commands::TTL / 3 / Commands::COUNT)?;
            if process.output.read_line(&mut String::new())? == 0 {
                return Err(RunError::Broken("a command did not start: see run.log".to_owned()));
            }
            started.push(process);
        }
        Ok(Commands(started))
    }

    /// Ends the commands, and returns how many had been terminated.
    pub(crate) fn finish(self, clients: &ForeignClients) -> io::Result<usize> {
        let mut terminated = 0;
        let mut pids = Vec::new();
        for mut process in self.0 {
            terminated += usize::from(Runner(&clients.processes).is_held(&mut process) != Some(true));
            pids.push(process.pid);
        }
        for pid in pids {
            clients.processes.wait(pid)?;
        }
        Ok(terminated)
    }
}
