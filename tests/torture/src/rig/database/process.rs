//! Kills a process together with its children. Each process of PostgreSQL has its own process group,
//! so one signal cannot reach them all.

use std::fs;
use std::io;
use std::process::Child;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Sends SIGKILL to `parent` and its children, and waits until all have exited.
pub(super) fn kill_with_children(parent: &mut Child) -> io::Result<()> {
    if parent.try_wait()?.is_some() {
        return Ok(());
    }
    // A stopped parent starts no child and reaps none, so no pid in the list can be reused.
    let pid = Pid::from_raw(parent.id().cast_signed());
    kill(pid, Signal::SIGSTOP)?;
    wait_for_state(pid, "TZ");
    let all = fs::read_dir("/proc")?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let is_child = |other: &Pid| state_and_parent(*other).is_some_and(|(_, parent)| parent == pid);
    let children: Vec<Pid> = all.map(Pid::from_raw).filter(is_child).collect();
    for child in &children {
        kill(*child, Signal::SIGKILL)?;
    }
    for child in children {
        wait_for_state(child, "Z");
    }
    parent.kill()?;
    parent.wait().map(drop)
}

/// Waits until the process is gone, or its state is one of the letters in `states`.
fn wait_for_state(pid: Pid, states: &str) {
    while state_and_parent(pid).is_some_and(|(state, _)| !states.contains(state)) {
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn state_and_parent(pid: Pid) -> Option<(char, Pid)> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    Some((fields.next()?.parse().ok()?, Pid::from_raw(fields.next()?.parse().ok()?)))
}
