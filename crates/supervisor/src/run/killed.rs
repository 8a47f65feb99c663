//! The list of processes that a run has terminated. Without it, a daemon that the command left
//! behind would vanish without a trace.

use std::collections::BTreeSet;
use std::fmt;

use command::exit::quoted;
use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};

/// The maximum length of the list. The guardian sends it in one write, which must not block.
const LISTED_MAX: usize = 100;
/// The most names in the reason of a failure.
const NAMED_MAX: usize = 4;

/// A process that got SIGTERM or SIGKILL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct KilledProcess {
    pid: i32,
    /// The kernel's name for the process. Its arguments are omitted: they may contain secrets.
    name: String,
    /// The last signal that the process got.
    signal: String,
}

/// The terminated processes, each listed once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KillList {
    killed: Vec<KilledProcess>,
    /// Whether more than [`LISTED_MAX`] processes were terminated.
    killed_truncated: bool,
}

impl KillList {
    /// Records a signal, if it is SIGTERM or SIGKILL.
    pub(crate) fn record(&mut self, pid: i32, name: &str, signal: Signal) {
        if matches!(signal, Signal::SIGTERM | Signal::SIGKILL) {
            self.insert(KilledProcess { pid, name: name.to_owned(), signal: signal.to_string() });
        }
    }

    /// Adds the entries of a later list.
    pub(crate) fn merge(&mut self, later: KillList) {
        self.killed_truncated |= later.killed_truncated;
        for process in later.killed {
            self.insert(process);
        }
    }

    fn insert(&mut self, process: KilledProcess) {
        match self.killed.iter().position(|listed| listed.pid == process.pid) {
            Some(index) => self.killed[index] = process,
            None if self.killed.len() < LISTED_MAX => self.killed.push(process),
            None => self.killed_truncated = true,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.killed.is_empty()
    }

    /// The first few names, for a job's report.
    pub(crate) fn names(&self) -> String {
        let names = BTreeSet::from_iter(self.killed.iter().map(|it| it.name.as_str()));
        Vec::from_iter(names.into_iter().take(NAMED_MAX).map(|it| quoted(it).to_string())).join(", ")
    }

    /// Prints the list on stderr, unless it is empty.
    pub(crate) fn print(&self) {
        if !self.is_empty() {
            command::output::say(self);
        }
    }
}

impl fmt::Display for KillList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let more = if self.killed_truncated { "more than " } else { "" };
        let noun = if self.killed.len() == 1 { "process" } else { "processes" };
        let describe = |it: &KilledProcess| format!("{} (pid {}, {})", quoted(&it.name), it.pid, it.signal);
        let list: Vec<String> = self.killed.iter().map(describe).collect();
        write!(f, "killed {more}{} {noun} of the command: {}", list.len(), list.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_is_listed_once_with_its_last_signal() {
        let mut list = KillList::default();
        for signal in [Signal::SIGTERM, Signal::SIGKILL, Signal::SIGCONT] {
            list.record(7, "a\nb", signal);
        }
        assert_eq!(list.to_string(), "killed 1 process of the command: \"a\\nb\" (pid 7, SIGKILL)");
    }

    #[test]
    fn long_list_is_truncated() {
        let mut list = KillList::default();
        for pid in 0..1_000 {
            list.record(pid, "sh", Signal::SIGKILL);
        }
        assert!(list.to_string().starts_with("killed more than 100 processes"));
    }
}
