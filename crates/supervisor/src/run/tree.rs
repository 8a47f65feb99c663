//! Finds and signals the descendants of a process through the parent pids in `/proc`. A process can
//! leave its group and session, but not the tree: the nearest subreaper adopts it if its parent
//! exits.
//!
//! Guarantees:
//! * Only descendants of the root are signalled. A pidfd is opened before the ancestry is checked,
//!   so pid reuse cannot redirect a signal. Without pidfds, it could between that check and the signal.
//! * A scan can miss a process that is being created or reparented; the next scan finds it. The
//!   tree is known to be empty only when the root has no children.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;

use nix::sys::signal::Signal;
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::getsid;
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, WaitOptions, kill_process, pidfd_open, pidfd_send_signal, wait};
use serde::{Deserialize, Serialize};

use super::killed::KillList;

/// How often the chain of a process's parents is read before the process counts as outside the tree.
const WALKS_MAX: usize = 8;

/// Identifies a process, even after its pid has been reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProcessId {
    pub(crate) pid: i32,
    /// The start time in clock ticks since boot.
    pub(crate) start_time: u64,
}

impl ProcessId {
    /// The id of this process.
    pub(crate) fn current() -> io::Result<ProcessId> {
        let pid = own_pid();
        let stat = stat(pid).ok_or_else(|| io::Error::other(format!("cannot read /proc/{pid}/stat")))?;
        Ok(ProcessId { pid, start_time: stat.start_time })
    }

    /// Whether the calling process descends from this one.
    pub(crate) fn is_ancestor(self) -> bool {
        leads_to(own_pid(), self.pid, |pid| Some(stat(pid)?.parent))
            && stat(self.pid).is_some_and(|stat| stat.start_time == self.start_time)
    }
}

/// Whether `pid` descends from the calling process.
pub(crate) fn is_descendant(pid: i32) -> bool {
    leads_to(pid, own_pid(), |pid| Some(stat(pid)?.parent))
}

/// The live descendants of `root` in two sessions: the caller's, and the session that `leader` leads.
/// This reads only the files of those sessions' processes and of their ancestors, so it is much cheaper
/// than [`descendants`].
pub(crate) fn session_descendants(root: i32, leader: Option<i32>) -> io::Result<BTreeMap<i32, Stat>> {
    // 0 cannot stand for no session: it is the session of a container's processes whose leader is outside.
    let own = getsid(None)?.as_raw();
    let sessions = [own, leader.unwrap_or(own)];
    let session = |pid| getsid(Some(nix::unistd::Pid::from_raw(pid)));
    let found = scan(|pid| !session(pid).is_ok_and(|it| !sessions.contains(&it.as_raw())))?;
    let mut living = Tree::new(root, BTreeMap::new()).living_among(&found);
    living.retain(|_, stat| sessions.contains(&stat.session));
    Ok(living)
}

/// Selects the processes of two sessions: the caller's, and the session that `leader` leads.
pub(crate) fn session_filter(leader: i32) -> impl Fn(&Stat) -> bool {
    let own = stat(own_pid()).map(|stat| stat.session);
    move |stat| Some(stat.session) == own || stat.session == leader
}

/// The live descendants of `root` in any session, by pid.
pub(crate) fn descendants(root: i32) -> io::Result<BTreeMap<i32, Stat>> {
    Tree::new(root, BTreeMap::new()).living()
}

fn own_pid() -> i32 {
    nix::unistd::getpid().as_raw()
}

/// The relevant fields of `/proc/PID/stat`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Stat {
    pub(crate) name: String,
    pub(crate) parent: i32,
    /// The process group, or 0 if its leader is outside of this PID namespace.
    pub(crate) group: i32,
    /// The pid of the session's leader, or 0 if that is outside of this PID namespace.
    session: i32,
    /// The start time in clock ticks. Together with the pid, it identifies a process.
    pub(crate) start_time: u64,
    /// False for a zombie.
    pub(crate) is_alive: bool,
    /// Whether it ignores SIGINT and SIGQUIT, as a process does that a shell has started with `&`.
    pub(crate) is_background: bool,
}

impl Stat {
    pub(crate) fn is_shell(&self) -> bool {
        matches!(self.name.as_str(), "sh" | "bash" | "dash")
    }
}

/// The descendants of the process `root`. Children that existed before the tree was created are
/// excluded, with their descendants.
pub(crate) struct Tree {
    root: i32,
    /// The start time of each excluded child, by pid.
    preexisting: BTreeMap<i32, u64>,
    /// The pid and start time of each process that [`Tree::terminate`] has signalled.
    terminated: BTreeSet<(i32, u64)>,
    /// The same for [`Tree::note_sigterm`].
    noted: BTreeSet<(i32, u64)>,
    /// In a guardian, the reaper of the command. Any other reaper is that of a health check, whose
    /// processes are not listed in `killed`.
    pub(crate) command_reaper: Option<i32>,
    /// The processes that [`Tree::signal`] or [`Tree::terminate`] has ended, except guardians and reapers.
    pub(crate) killed: KillList,
}

impl Tree {
    /// The tree of all processes that this process starts from now on.
    ///
    /// # Errors
    /// If `/proc` cannot be read.
    pub(crate) fn of_this_process() -> io::Result<Tree> {
        let root = own_pid();
        stat(root).ok_or_else(|| io::Error::other(format!("cannot read /proc/{root}/stat; mount /proc")))?;
        let children = all()?.into_iter().filter(|(_, stat)| stat.parent == root);
        let preexisting = children.map(|(pid, stat)| (pid, stat.start_time)).collect();
        Ok(Tree::new(root, preexisting))
    }

    fn new(root: i32, preexisting: BTreeMap<i32, u64>) -> Tree {
        Tree {
            root,
            preexisting,
            terminated: BTreeSet::new(),
            noted: BTreeSet::new(),
            command_reaper: None,
            killed: KillList::default(),
        }
    }

    /// Excludes a child that is not reaped yet, with its descendants.
    pub(crate) fn exclude_child(&mut self, pid: i32) {
        if let Some(stat) = stat(pid) {
            self.preexisting.insert(pid, stat.start_time);
        }
    }

    /// Undoes [`Tree::exclude_child`].
    pub(crate) fn include_child(&mut self, pid: i32) {
        self.preexisting.remove(&pid);
    }

    /// The live processes, by pid.
    fn living(&self) -> io::Result<BTreeMap<i32, Stat>> {
        Ok(self.living_among(&all()?))
    }

    fn living_among(&self, all: &BTreeMap<i32, Stat>) -> BTreeMap<i32, Stat> {
        let living = all.iter().filter(|(pid, stat)| stat.is_alive && self.has(**pid, |pid| all.get(&pid)));
        living.map(|(pid, stat)| (*pid, stat.clone())).collect()
    }

    /// Signals all live processes.
    ///
    /// # Errors
    /// If `/proc` cannot be read.
    pub(crate) fn signal(&mut self, signal: Signal) -> io::Result<()> {
        for (pid, stat) in self.living()? {
            self.signal_and_record(pid, &stat, signal);
        }
        Ok(())
    }

    /// Records that a process has got SIGTERM, so that [`Tree::terminate`] sends no second one.
    pub(crate) fn note_sigterm(&mut self, pid: i32, stat: &Stat) {
        self.noted.insert((pid, stat.start_time));
    }

    /// Signals a process, and lists it in [`Tree::killed`]. Returns whether it has got the signal.
    pub(crate) fn signal_and_record(&mut self, pid: i32, stat: &Stat, signal: Signal) -> bool {
        let has_got_it = signal == Signal::SIGTERM && self.noted.contains(&(pid, stat.start_time));
        let is_listed = stat.name != super::GUARD_NAME && !self.is_of_health_check(pid);
        let is_sent = has_got_it || self.signal_one(pid, signal);
        if is_listed {
            self.killed.record(pid, &stat.name, signal);
        }
        is_sent
    }

    /// Also returns true for a process that has exited since the scan, so that it is not listed as killed.
    fn is_of_health_check(&self, pid: i32) -> bool {
        let Some(reaper) = self.command_reaper else { return false };
        let parent = |pid| {
            // A reaper has the name of `/proc/self/exe` until it has set its own.
            let is_probe = |it: &Stat| {
                it.parent == self.root && matches!(&*it.name, super::GUARD_NAME | "exe") && pid != reaper
            };
            stat(pid).filter(|it| !is_probe(it)).map(|it| it.parent)
        };
        !leads_to(pid, self.root, parent)
    }

    /// Sends SIGTERM once to each live process. Repeat it to reach processes that a scan has missed.
    ///
    /// A later call spares the descendants of a process that has got SIGTERM and still runs. They
    /// may be its cleanup.
    ///
    /// # Errors
    /// If `/proc` cannot be read.
    pub(crate) fn terminate(&mut self) -> io::Result<()> {
        let living = self.living()?;
        let has_got_it = |pid: i32, stat: &Stat| self.terminated.contains(&(pid, stat.start_time));
        // A reaper ignores the signal, and may start its program afterwards.
        let is_ending = |pid: i32, stat: &Stat| has_got_it(pid, stat) && stat.name != super::GUARD_NAME;
        let parent = |pid| living.get(&pid).filter(|stat| !is_ending(pid, stat)).map(|stat| stat.parent);
        let is_due = |pid: i32, stat: &Stat| !has_got_it(pid, stat) && leads_to(pid, self.root, parent);
        let due: Vec<_> = living.iter().filter(|(pid, stat)| is_due(**pid, stat)).collect();
        for (&pid, stat) in due {
            if self.signal_and_record(pid, stat, Signal::SIGTERM) {
                self.terminated.insert((pid, stat.start_time));
            }
        }
        Ok(())
    }

    /// Kills all live processes, reaps zombies, and returns the remaining
    /// [children](Tree::children). The root must repeat this until none remain.
    ///
    /// # Errors
    /// If `/proc` cannot be read.
    pub(crate) fn kill(&mut self) -> io::Result<Vec<i32>> {
        self.signal(Signal::SIGKILL)?;
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        self.children()
    }

    /// The root's children, including zombies.
    ///
    /// The caller must be the root and a subreaper, and must not reap concurrently. An empty result
    /// then proves that the tree is empty: every live descendant is a child or descends from one,
    /// and a child stays in `/proc` until it is reaped.
    ///
    /// # Errors
    /// If `/proc` cannot be read.
    pub(crate) fn children(&self) -> io::Result<Vec<i32>> {
        let all = all()?;
        let children =
            all.iter().filter(|(pid, stat)| stat.parent == self.root && !self.is_preexisting(**pid, stat));
        Ok(children.map(|(pid, _)| *pid).collect())
    }

    /// Whether the root has a live child that is no reaper.
    pub(crate) fn has_adopted(&self) -> io::Result<bool> {
        Ok(self.living()?.values().any(|stat| stat.parent == self.root && stat.name != super::GUARD_NAME))
    }

    /// The oldest child of `parent`.
    pub(crate) fn first_child(&self, parent: nix::unistd::Pid) -> Option<i32> {
        let all = all().ok()?;
        let children = all.iter().filter(|(_, stat)| stat.parent == parent.as_raw());
        children.min_by_key(|(pid, stat)| (stat.start_time, **pid)).map(|(pid, _)| *pid)
    }

    /// Signals `pid` if it is in the tree, and returns whether it did. If not, the process has either
    /// exited, or shows up in the next scan.
    pub(crate) fn signal_one(&self, pid: i32, signal: Signal) -> bool {
        let Some(raw) = Pid::from_raw(pid) else { return false };
        let Some(signal) = rustix::process::Signal::from_named_raw(signal as i32) else { return false };
        let held = pidfd_open(raw, PidfdFlags::empty());
        // An ancestor that has just got the signal can vanish during a walk. The next walk finds its heir.
        if !(0..WALKS_MAX).any(|_| self.has(pid, stat)) {
            return false;
        }
        match held.and_then(|held| pidfd_send_signal(held, signal)) {
            Ok(()) => true,
            Err(Errno::SRCH) => false,
            // Linux before 5.3 has no pidfds, and older containers forbid them.
            Err(_) => kill_process(raw, signal).is_ok(),
        }
    }

    fn has<S: Borrow<Stat>>(&self, pid: i32, stat: impl Fn(i32) -> Option<S>) -> bool {
        leads_to(pid, self.root, |pid| {
            let stat = stat(pid)?;
            let stat: &Stat = stat.borrow();
            (!self.is_preexisting(pid, stat)).then_some(stat.parent)
        })
    }

    fn is_preexisting(&self, pid: i32, stat: &Stat) -> bool {
        self.preexisting.get(&pid) == Some(&stat.start_time)
    }
}

/// Whether the chain of parents of `pid` leads to `root`.
pub(crate) fn leads_to(pid: i32, root: i32, parent: impl Fn(i32) -> Option<i32>) -> bool {
    let mut at = pid;
    // Reads of `/proc` are not atomic and may show a cycle, so stop at the maximum number of pids.
    for _ in 0..1 << 22 {
        match parent(at) {
            Some(above) if above == root => return true,
            Some(above) if above > 0 => at = above,
            _ => return false,
        }
    }
    false
}

/// Reaps exited children, and returns true if no child remains. A subreaper without children has no
/// descendants.
pub(crate) fn reap_children() -> io::Result<bool> {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some(_)) | Err(Errno::INTR) => {}
            Ok(None) => return Ok(false),
            Err(Errno::CHILD) => return Ok(true),
            Err(error) => return Err(error.into()),
        }
    }
}

/// Whether the calling process has no child, not even a zombie. It then has no descendant either.
pub(crate) fn is_childless() -> bool {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT | WaitPidFlag::__WALL;
    waitid(Id::All, flags) == Err(nix::Error::ECHILD)
}

/// All processes that may descend from the calling one.
fn all() -> io::Result<BTreeMap<i32, Stat>> {
    scan(|_| true)
}

/// The chosen processes and their ancestors. A scan visits each process of the machine, so a caller
/// without children skips it.
fn scan(is_chosen: impl Fn(i32) -> bool) -> io::Result<BTreeMap<i32, Stat>> {
    let mut found = BTreeMap::new();
    if is_childless() {
        return Ok(found);
    }
    for entry in fs::read_dir("/proc")? {
        let name = entry?.file_name();
        let mut next = name.to_str().and_then(|name| name.parse().ok()).filter(|pid| is_chosen(*pid));
        // A process may have exited since the listing.
        while let Some(pid) = next.filter(|pid| *pid > 0 && !found.contains_key(pid))
            && let Some(stat) = stat(pid)
        {
            next = Some(stat.parent);
            found.insert(pid, stat);
        }
    }
    Ok(found)
}

fn stat(pid: i32) -> Option<Stat> {
    // A process name need not be UTF-8.
    let bytes = fs::read(format!("/proc/{pid}/stat")).ok()?;
    parse(&String::from_utf8_lossy(&bytes))
}

/// Parses `PID (NAME) STATE PARENT GROUP SESSION …`. Field 20 is the thread count, field 22 the start
/// time, and field 33 the mask of ignored signals. The name can contain any character, including `)`.
fn parse(line: &str) -> Option<Stat> {
    let (name, rest) = line.split_once('(')?.1.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
    let ended = matches!(*fields.first()?, "Z" | "X");
    let parent = fields.get(1)?.parse().ok()?;
    let group = fields.get(2)?.parse().ok()?;
    let session = fields.get(3)?.parse().ok()?;
    // The main thread can be a zombie while other threads still run.
    let threads: u32 = fields.get(17)?.parse().ok()?;
    let start_time = fields.get(19)?.parse().ok()?;
    let is_alive = !ended || threads > 1;
    // A process must never escape a scan because this field is unreadable.
    let ignored: u64 = fields.get(30).and_then(|mask| mask.parse().ok()).unwrap_or_default();
    let ignores = |signal: Signal| ignored & (1 << (signal as i32 - 1)) != 0;
    let is_background = ignores(Signal::SIGINT) && ignores(Signal::SIGQUIT);
    Some(Stat { name: name.to_owned(), parent, group, session, start_time, is_alive, is_background })
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    fn line(name: &str, state: &str, threads: u32) -> String {
        format!("41 ({name}) {state} 7 41 6 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 {threads} 0 99 1 2")
    }

    #[test]
    fn any_process_name_is_parsed() {
        for name in ["sh", "a b", ") Z 1 (", "", "((("] {
            assert_eq!(
                parse(&line(name, "S", 1)),
                Some(Stat {
                    name: name.to_owned(),
                    parent: 7,
                    group: 41,
                    session: 6,
                    start_time: 99,
                    is_alive: true,
                    is_background: false
                }),
                "{name}"
            );
        }
        assert_eq!(parse("41 (sh"), None);
    }

    #[test]
    fn zombie_is_dead_unless_a_thread_runs() {
        assert!(parse(&line("a", "Z", 1)).is_some_and(|stat| !stat.is_alive));
        assert!(parse(&line("a", "Z", 2)).is_some_and(|stat| stat.is_alive));
        assert!(parse(&line("a", "D", 1)).is_some_and(|stat| stat.is_alive));
        assert!(parse(&line("a", "T", 1)).is_some_and(|stat| stat.is_alive));
    }

    #[test]
    fn ancestry_check_finds_the_root_or_terminates() {
        let parents = BTreeMap::from([(2, 1), (3, 2), (4, 3), (5, 1), (6, 0), (8, 9), (9, 8)]);
        let parent = |pid| parents.get(&pid).copied();
        assert!(leads_to(4, 2, parent) && leads_to(3, 2, parent));
        assert!(!leads_to(2, 2, parent), "the root is not below itself");
        assert!(!leads_to(5, 2, parent) && !leads_to(6, 2, parent) && !leads_to(7, 2, parent));
        assert!(!leads_to(8, 2, parent), "a cycle terminates");
    }

    fn sleeper() -> std::process::Child {
        let mut command = Command::new("sleep");
        command.arg("1000").stdin(Stdio::null()).spawn().unwrap()
    }

    #[test]
    fn only_new_descendants_are_found_and_killed() {
        // In a shared process, the tree would include the children of other tests, and kill them.
        if std::env::var_os("RUNS_ALONE").is_none() {
            let name = std::thread::current().name().unwrap().to_owned();
            let mut alone = Command::new(std::env::current_exe().unwrap());
            let output = alone.args(["--exact", &name]).env("RUNS_ALONE", "1").output().unwrap();
            assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
            return;
        }
        let tree = Tree::of_this_process().unwrap();
        let (mut one, mut other) = (sleeper(), sleeper());
        let one_pid = one.id() as i32;
        assert!(tree.living().unwrap().contains_key(&one_pid));
        let below_other = Tree::new(other.id() as i32, BTreeMap::new());
        assert!(below_other.living().unwrap().is_empty());
        // A process outside the tree is not signalled.
        below_other.signal_one(one_pid, Signal::SIGKILL);
        assert!(tree.living().unwrap().contains_key(&one_pid));
        tree.signal_one(one_pid, Signal::SIGKILL);
        while tree.living().unwrap().contains_key(&one_pid) {}
        assert!(tree.children().unwrap().contains(&one_pid), "it has not been reaped yet");
        one.wait().unwrap();
        other.kill().unwrap();
        other.wait().unwrap();
        assert!(tree.children().unwrap().is_empty());
        // Earlier children are spared.
        let mut elder = sleeper();
        let mut tree = Tree::of_this_process().unwrap();
        assert!(tree.children().unwrap().is_empty() && tree.living().unwrap().is_empty());
        tree.signal(Signal::SIGKILL).unwrap();
        tree.signal_one(elder.id() as i32, Signal::SIGKILL);
        assert_eq!(elder.try_wait().unwrap(), None);
        elder.kill().unwrap();
        elder.wait().unwrap();
    }
}
