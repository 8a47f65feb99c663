//! Signals to `tenure run`: the command gets each of them, once.

use nix::sys::signal::{Signal, kill};
use support::{Server, until};

use crate::common::runs::{Journal, RunProcess, family, sh};

#[test]
fn signals_are_forwarded() {
    let node = Server::start();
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
    let node = Server::start();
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
