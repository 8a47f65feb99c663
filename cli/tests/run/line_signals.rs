//! Stopping a line of `-c`: each program gets the signal once, and cleans up under the lease.

use std::fs;
use std::os::unix::process::CommandExt;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use support::{Server, binary, until};
use tempfile::TempDir;

use crate::common::locks::{holder, is_free, words};
use crate::common::runs::{RunProcess, RunResult, family, is_alive, path_with_pipefail_sh};

/// Records each signal, and runs `$CLEANUP` after the first.
const JOB: &str = r#"
    for name in INT TERM HUP QUIT; do trap "echo $name >> events; over=1" $name; done
    echo $$ > pid
    until [ "$over" ]; do sleep 0.05; done
    eval "$CLEANUP""#;

/// With a ttl of 4 s, a leftover gets SIGKILL after 0.6 s. A signal to `sleep` fails this cleanup too.
const SLOW: &str = r#"sleep 1 && "$T" check $TENURE_LEASE $TENURE_TOKEN && echo cleaned >> events"#;
const ENDLESS: &str = "while :; do sleep 0.05; done";

const REDIRECTION: &str = "/bin/sh job >> log";

/// A run of a line that starts [`JOB`].
struct LineRun {
    run: RunProcess,
    folder: TempDir,
    /// The process of [`JOB`].
    job: Pid,
}

impl LineRun {
    /// Starts the run in a new process group, and waits until the job runs.
    fn start(node: &Server, args: &str, shell: &str, line: &str, cleanup: &str) -> LineRun {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("job"), JOB).unwrap();
        let mut command = node.command(&words(&format!("run --json --ttl 4s {args} -c")));
        command.arg(line).current_dir(&folder).process_group(0);
        command.env("PATH", path_with_pipefail_sh(folder.path())).env("SHELL", shell);
        let run = RunProcess::of(command.env("CLEANUP", cleanup).env("T", binary()));
        let pid = || fs::read_to_string(folder.path().join("pid")).ok()?.trim().parse().ok();
        until("the job runs", || pid().is_some());
        let job = Pid::from_raw(pid().unwrap());
        // The shell starts the pipe's reader last. One that starts during a signal is a leftover.
        let is_reader = |pid: &Pid| fs::read(format!("/proc/{pid}/comm")).is_ok_and(|name| name == b"cat\n");
        until("the pipe's reader runs", || {
            !line.ends_with("| cat") || family(run.pid()).iter().any(is_reader)
        });
        LineRun { run, folder, job }
    }

    /// Starts an endless cleanup, and waits until it has outlasted the time of a leftover.
    fn cleaning_up(node: &Server, args: &str) -> LineRun {
        let line = LineRun::start(node, args, "sh", REDIRECTION, ENDLESS);
        line.run.signal(Signal::SIGTERM);
        until("the run waits", || line.run.stderr().contains("waiting up to"));
        line
    }

    #[track_caller]
    fn ends_with(self, events: &str) -> RunResult {
        let ended = self.run.end();
        let recorded = fs::read_to_string(self.folder.path().join("events")).unwrap_or_default();
        assert_eq!(recorded.trim_end().replace('\n', " "), events, "{}", ended.stderr);
        assert!(!is_alive(self.job));
        ended
    }
}

#[test]
fn program_of_a_lock_or_job_gets_the_signal_and_time() {
    let node = Server::start();
    let mut lines = Vec::new();
    for (args, shell, line, signal) in [
        ("a", "sh", REDIRECTION, Signal::SIGTERM),
        ("--once-for k b", "bash", REDIRECTION, Signal::SIGTERM),
        ("--once-for k c", "sh", "true | /bin/sh job | cat", Signal::SIGHUP),
        ("--standby d", "bash", "/bin/sh job | cat", Signal::SIGINT),
        ("e", "sh", "(cd . && /bin/sh job; true) | cat", Signal::SIGINT),
        ("f", "bash", "(cd . && /bin/sh job; true) | cat", Signal::SIGQUIT),
        ("--once-for k --finish-within 100ms g", "sh", REDIRECTION, Signal::SIGTERM),
    ] {
        let line = LineRun::start(&node, args, shell, line, SLOW);
        line.run.signal(signal);
        lines.push((line, signal));
    }
    for (line, signal) in lines {
        let report = line.ends_with(&format!("{} cleaned", &signal.as_str()[3..])).report();
        assert_eq!(report["interrupted"], true);
        assert_eq!(report["leases"][0]["released"], true);
        assert_eq!(report["killed"], serde_json::json!([]));
    }
    assert_eq!(node.done(&words("run --once-for k b -- echo open")), "open\n");
}

#[test]
fn signal_to_a_group_or_unit_reaches_the_program_once() {
    let node = Server::start();
    let mut lines = Vec::new();
    // `set -m` moves the job to a process group of its own.
    for (args, line, signal) in [
        ("a", REDIRECTION, Signal::SIGTERM),
        ("--once-for k --finish-within 1h b", REDIRECTION, Signal::SIGHUP),
        ("c", "set -m; /bin/sh job >> log", Signal::SIGTERM),
        ("d", "set -m; /bin/sh job >> log", Signal::SIGINT),
    ] {
        let line = LineRun::start(&node, args, "bash", line, SLOW);
        killpg(line.run.pid(), signal).unwrap();
        lines.push((line, signal));
    }
    let unit = LineRun::start(&node, "--once-for k unit", "sh", REDIRECTION, SLOW);
    for pid in family(unit.run.pid()) {
        // One of the job's `sleep` processes may have exited.
        let _ = kill(pid, Signal::SIGTERM);
    }
    lines.push((unit, Signal::SIGTERM));
    for (line, signal) in lines {
        line.ends_with(&format!("{} cleaned", &signal.as_str()[3..]));
    }
}

#[test]
fn process_that_is_left_behind_gets_sigterm_and_time() {
    let node = Server::start();
    // A wrapper passes no signal on, and a process in the background ignores SIGINT.
    let wrapped = LineRun::start(&node, "a", "sh", "/bin/sh -c '/bin/sh job; true' >> log", SLOW);
    wrapped.run.signal(Signal::SIGTERM);
    let background = LineRun::start(&node, "b", "sh", "/bin/sh job & wait", SLOW);
    background.run.signal(Signal::SIGINT);
    wrapped.ends_with("TERM cleaned");
    background.ends_with("TERM cleaned");
}

#[test]
fn later_signal_reaches_the_cleanup() {
    let node = Server::start();
    let cleanup = format!("over=; until [ \"$over\" ]; do sleep 0.05; done; {SLOW}");
    let line = LineRun::start(&node, "job", "sh", REDIRECTION, &cleanup);
    line.run.signal(Signal::SIGTERM);
    until("the run waits", || line.run.stderr().contains("waiting up to 30s"));
    line.run.signal(Signal::SIGINT);
    line.ends_with("TERM INT cleaned");
}

#[test]
fn wait_for_children_limits_the_cleanup() {
    let node = Server::start();
    for (time, warns) in [("300ms", true), ("0", false)] {
        let args = format!("--wait-for-children {time} job");
        let line = LineRun::start(&node, &args, "sh", REDIRECTION, ENDLESS);
        line.run.signal(Signal::SIGTERM);
        let stderr = line.ends_with("TERM").stderr;
        assert!(stderr.contains("SIGKILL") && is_free(&node, "job"), "{stderr}");
        assert_eq!(stderr.contains("outlasted --wait-for-children"), warns, "{stderr}");
    }
}

mod slow {
    use super::*;

    #[test]
    fn cleanup_ends_before_the_next_holder_starts() {
        let node = Server::start();
        for name in ["suspended", "killed", "guardian", "reaper", "revoked"] {
            let line = LineRun::cleaning_up(&node, &format!("--wait-for-children 1h {name}"));
            match name {
                "suspended" => line.run.signal(Signal::SIGSTOP),
                "killed" => line.run.signal(Signal::SIGKILL),
                "guardian" => kill(line.run.guardian(), Signal::SIGKILL).unwrap(),
                "reaper" => kill(line.run.reaper(), Signal::SIGKILL).unwrap(),
                _ => drop(node.done(&["revoke", name])),
            }
            let _next = holder(&node, name);
            assert!(!is_alive(line.job), "{name}");
            line.run.signal(Signal::SIGCONT);
            line.ends_with("TERM");
        }
    }

    #[test]
    fn cleanup_outlasts_the_ttl_but_not_max_time_or_an_immediate_revoke() {
        let node = Server::start();
        let revoked = LineRun::cleaning_up(&node, "--wait-for-children 1h a");
        let limited = LineRun::cleaning_up(&node, "--wait-for-children 1h --once-for k --max-time 5s b");
        assert_eq!(limited.ends_with("TERM").code, Some(124));
        assert!(is_alive(revoked.job));
        node.done(&["revoke", "a", "--now"]);
        revoked.ends_with("TERM");
    }

    /// As with `--`, these stops give no time of `--wait-for-children`.
    #[test]
    fn stop_by_tenure_sends_one_sigterm_and_then_sigkill() {
        let node = Server::start();
        let start = |args: &str| {
            LineRun::start(&node, &format!("--wait-for-children 1h {args}"), "sh", REDIRECTION, ENDLESS)
        };
        let lines = [
            (start("--once-for k --max-time 2s a"), 124),
            (start("--health false --health-every 2s b"), 3),
            (start("--once-for k --health false --health-every 2s c"), 3),
            (start("d"), 1),
        ];
        node.done(&["revoke", "d"]);
        for (line, code) in lines {
            assert_eq!(line.ends_with("TERM").code, Some(code));
        }
    }
}
