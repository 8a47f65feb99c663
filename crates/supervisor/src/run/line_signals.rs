//! `-c`: delivers signals to the programs of a shell line. The guardian uses this module.
//!
//! A shell passes no signal on. It dies of SIGTERM, and after SIGINT it keeps waiting for its program.
//! A signal that requests termination therefore goes to the shell, its subshells, and the programs
//! that they have started. Each program stops its own children, as a command after `--` does.
//!
//! ```text
//!   sh -c 'job | (cd out && gzip)'      gets the signal
//!    ├── job                            gets the signal
//!    │    └── worker                    gets SIGTERM if job leaves it behind
//!    └── subshell                       gets the signal
//!         └── gzip                      gets the signal
//! ```
//!
//! The line then [drains](super::drain), so that its programs can clean up under the lease. Nothing
//! here postpones a deadline.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::{fs, io};

use nix::sys::signal::Signal;
use nix::unistd::{getpgrp, getpid, getsid};

use super::SIGNALLED;
use super::signals::TERMINATING;
use super::tree::{Stat, Tree, descendants, session_descendants, session_filter};

/// Where the processes of a line are.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LineRoot {
    /// The pid of the reaper, which is their ancestor.
    pub(crate) reaper: i32,
    /// The pid that the shell had. `None` while it runs.
    pub(crate) exited_shell: Option<i32>,
}

impl LineRoot {
    /// All guardians of a worker's shards look at once. Each leads a session, and looks only there,
    /// unless its command has left that.
    fn processes(self) -> io::Result<BTreeMap<i32, Stat>> {
        if getsid(None)? == getpid() {
            let living = session_descendants(self.reaper, self.exited_shell)?;
            if !living.is_empty() {
                return Ok(living);
            }
        }
        descendants(self.reaper)
    }
}

/// The signals that the processes of a line have received.
pub(crate) struct LineSignals {
    /// The end of the shell's `/proc/PID/cmdline`. A subshell has the same, and a program has its own.
    shell_arguments: Vec<u8>,
    /// The pid and start time of each process that was asked to terminate.
    stopping: BTreeSet<(i32, u64)>,
    /// Whether the line was asked to terminate.
    is_interrupted: bool,
}

impl LineSignals {
    pub(crate) fn new(line: &str) -> LineSignals {
        LineSignals {
            shell_arguments: format!("\0-c\0{line}\0").into_bytes(),
            stopping: BTreeSet::new(),
            is_interrupted: false,
        }
    }

    /// Whether a signal has stopped the line, whose shell has exited with `code`. The code counts too,
    /// because a service manager may signal the shell before the guardian.
    pub(crate) fn is_stopped(&self, code: u8) -> bool {
        self.is_interrupted || TERMINATING.iter().any(|signal| SIGNALLED + *signal as i32 == i32::from(code))
    }

    /// Forwards a signal that only `tenure` has received. Returns false if no process runs.
    pub(crate) fn forward(&mut self, tree: &mut Tree, root: LineRoot, signal: Signal) -> io::Result<bool> {
        self.is_interrupted |= TERMINATING.contains(&signal);
        let living = root.processes()?;
        for (pid, stat) in self.recipients(&living, root, signal) {
            self.send(tree, pid, stat, signal);
        }
        Ok(!living.is_empty())
    }

    /// Records a signal to the whole process group, and passes it on to the programs that have left that
    /// group, as `timeout` does.
    pub(crate) fn on_broadcast(&mut self, tree: &mut Tree, root: LineRoot, signal: Signal) -> io::Result<()> {
        self.is_interrupted |= TERMINATING.contains(&signal);
        let living = root.processes()?;
        let group = getpgrp().as_raw();
        for (pid, stat) in living.iter().filter(|(_, stat)| stat.group == group) {
            self.record(tree, *pid, stat, signal);
        }
        for (pid, stat) in self.recipients(&living, root, signal) {
            if stat.group != group {
                self.send(tree, pid, stat, signal);
            }
        }
        Ok(())
    }

    /// Sends SIGTERM to the processes in the session of `shell` that have had no signal, and that no
    /// ancestor is stopping.
    pub(crate) fn terminate_orphans(&mut self, tree: &mut Tree, reaper: i32, shell: i32) -> io::Result<()> {
        let living = session_descendants(reaper, Some(shell))?;
        let is_stopping = |pid: i32, stat: &Stat| self.stopping.contains(&(pid, stat.start_time));
        let is_looked_after = |pid: i32| {
            let ancestors =
                successors(living.get_key_value(&pid), |(_, it)| living.get_key_value(&it.parent));
            ancestors.take(living.len()).any(|(pid, stat)| is_stopping(*pid, stat))
        };
        let orphans: Vec<_> = living.iter().filter(|(pid, _)| !is_looked_after(**pid)).collect();
        for (&pid, stat) in orphans {
            if tree.signal_and_record(pid, stat, Signal::SIGTERM) {
                self.record(tree, pid, stat, Signal::SIGTERM);
            }
        }
        Ok(())
    }

    /// The processes that must get `signal`, in the order of delivery.
    fn recipients<'a>(
        &self,
        living: &'a BTreeMap<i32, Stat>,
        root: LineRoot,
        signal: Signal,
    ) -> Vec<(i32, &'a Stat)> {
        let children = |parent: i32| {
            living.iter().filter(move |(_, stat)| stat.parent == parent).map(|(pid, stat)| (*pid, stat))
        };
        let age = |(pid, stat): &(i32, &Stat)| (stat.start_time, *pid);
        let mut unvisited: Vec<_> = match root.exited_shell {
            Some(shell) => {
                let is_in_session = session_filter(shell);
                children(root.reaper).filter(|(_, stat)| is_in_session(stat)).collect()
            }
            None => Vec::from_iter(children(root.reaper).min_by_key(age)),
        };
        // USR1 or USR2 would kill a program that does not expect it.
        if !TERMINATING.contains(&signal) {
            return unvisited;
        }
        let mut shells = Vec::new();
        let mut programs = Vec::new();
        while let Some((pid, stat)) = unvisited.pop() {
            if self.is_shell(pid) {
                shells.push((pid, stat));
                unvisited.extend(children(pid));
            } else {
                programs.push((pid, stat));
            }
        }
        // A shell must not start its next step, and a pipe's reader must not take the death of the
        // writer for the end of the data.
        programs.sort_by_key(|program| Reverse(age(program)));
        [shells, programs].concat()
    }

    fn is_shell(&self, pid: i32) -> bool {
        fs::read(format!("/proc/{pid}/cmdline"))
            .is_ok_and(|arguments| arguments.ends_with(&self.shell_arguments))
    }

    fn send(&mut self, tree: &mut Tree, pid: i32, stat: &Stat, signal: Signal) {
        if tree.signal_one(pid, signal) {
            self.record(tree, pid, stat, signal);
        }
    }

    fn record(&mut self, tree: &mut Tree, pid: i32, stat: &Stat, signal: Signal) {
        let is_ignored = stat.is_background && matches!(signal, Signal::SIGINT | Signal::SIGQUIT);
        if TERMINATING.contains(&signal) && !is_ignored {
            self.stopping.insert((pid, stat.start_time));
        }
        if signal == Signal::SIGTERM {
            tree.note_sigterm(pid, stat);
        }
    }
}
