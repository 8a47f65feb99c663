//! Signals to `tenure run`: the command gets each of them, once.

use std::fs;

use nix::sys::signal::{Signal, kill};

use super::{Journal, RunProcess, family};
use crate::node::{Node, until};
use crate::run::sh;

#[test]
fn signals_are_forwarded() {
    let node = Node::start();
    for (signal, name) in [
        (Signal::SIGTERM, "TERM"),
        (Signal::SIGINT, "INT"),
        (Signal::SIGHUP, "HUP"),
        (Signal::SIGQUIT, "QUIT"),
        (Signal::SIGUSR1, "USR1"),
        (Signal::SIGUSR2, "USR2"),
    ] {
        let journal = Journal::new();
        let script = format!("trap 'exit 40' {name}; {}", journal.script());
        let run = RunProcess::start(&node, &["--ttl=1h"], &sh(&script));
        until("it runs", || !journal.tokens().is_empty());
        run.signal(signal);
        let ended = run.end();
        assert_eq!(ended.code, Some(40), "{name}: {}", ended.stderr);
    }
}

/// Prints a line per SIGTERM until SIGUSR1 arrives. A shell runs the traps of all pending signals
/// before it continues.
const COUNTER: &str =
    "trap 'echo term' TERM; trap 'over=1' USR1; echo ready; while [ -z \"$over\" ]; do sleep 0.01; done";

/// Imitates systemd's KillMode=control-group, which signals each process in any order.
#[test]
fn stop_of_a_whole_unit_reaches_the_command_once() {
    let node = Node::start();
    for command_first in [true, false] {
        let run = RunProcess::start(&node, &["--ttl=1h"], &sh(COUNTER));
        until("it runs", || run.stdout() == "ready\n");
        let command = run.command();
        let others = family(run.pid()).into_iter().filter(|pid| *pid != command);
        if command_first {
            kill(command, Signal::SIGTERM).expect("it runs");
            until("the command got the signal", || run.stdout() == "ready\nterm\n");
        }
        for pid in others {
            // One of the command's `sleep` processes may have exited.
            let _ = kill(pid, Signal::SIGTERM);
        }
        if !command_first {
            kill(command, Signal::SIGTERM).expect("it runs");
        }
        // This signal is forwarded after all earlier ones.
        run.signal(Signal::SIGUSR1);
        let ended = run.end();
        assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "ready\nterm\n"), "{}", ended.stderr);
    }
}

/// Simulates a broken connection under `ssh -t host 'tenure run …'`. The terminal signals only its
/// session leader.
#[test]
fn closed_terminal_ends_the_command() {
    let node = Node::start();
    let journal = Journal::new();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("script");
    fs::write(&file, journal.script()).expect("a file");
    let tenure = env!("CARGO_BIN_EXE_tenure");
    let line = format!("exec {tenure} run job --ttl 1h -- sh {}", file.display());
    // `script` provides a pseudo-terminal, which hangs up when `script` exits.
    let terminal = RunProcess::of(node.program("script").args(["-qec", &line, "/dev/null"]));
    until("it runs", || !journal.tokens().is_empty());
    terminal.signal(Signal::SIGKILL);
    until("the lease is released", || node.done(&["get", "job"]).contains("\tfree\t"));
}

/// The caller leads a session, as under cron, systemd or `ssh`, and has a stopped child.
#[test]
fn exit_of_the_command_sends_no_sighup_to_the_caller() {
    let node = Node::start();
    let script = r#"
        sleep 1000 & stopped=$!
        trap 'kill -KILL $stopped' EXIT
        trap 'echo hangup' HUP
        kill -STOP $stopped
        until grep -q '^State:.T' /proc/$stopped/status; do sleep 0.01; done
        "$0" run job --ttl 1h -- true
        echo "exit $?"
        grep '^State:' /proc/$stopped/status"#;
    let args = ["--wait", "sh", "-c", script, env!("CARGO_BIN_EXE_tenure")];
    let ended = RunProcess::of(node.program("setsid").args(args)).end();
    assert_eq!(ended.stdout, "exit 0\nState:\tT (stopped)\n", "{}", ended.stderr);
}
