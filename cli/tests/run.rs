//! `tenure run` against a real server. A command's process tree must be gone before the next
//! holder's command starts, even if `tenure` fails.

#![allow(clippy::expect_used, reason = "tests panic on unexpected errors")]

mod node;
mod runs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use node::{Node, until};
use runs::{Diary, Running, is_alive};

fn sh(script: &str) -> Vec<&str> {
    vec!["sh", "-c", script]
}

/// Starts two runs of a script: one holds the lease, and the other waits.
fn two(node: &Node, diary: &Diary, script: &str) -> (Running, Running) {
    let first = Running::start(node, &[], &sh(script));
    until("the first runs", || !diary.tokens().is_empty());
    let other = Running::start(node, &[], &sh(script));
    until("the other waits", || other.said().contains("waiting in the queue for \"job\""));
    (first, other)
}

#[test]
fn run_passes_environment_stdin_and_exit_code() {
    let node = Node::start();
    let script = "echo $TENURE_LEASE $TENURE_NAMESPACE $TENURE_HOLDER $TENURE_TOKEN; exit 7";
    let ended = Running::start(&node, &["--holder", "mysql/0"], &sh(script)).end();
    assert_eq!(ended.code, Some(7), "{}", ended.said);
    assert_eq!(ended.printed, "job default mysql/0 1\n");
    assert!(node.done(&["get", "job"]).contains("\tfree\t"), "it is released at once");

    let check = format!("{} check $TENURE_LEASE $TENURE_TOKEN", env!("CARGO_BIN_EXE_tenure"));
    let ended = Running::start(&node, &["--holder", "mysql/0"], &sh(&check)).end();
    assert!(ended.printed.contains("mysql/0"), "{}", ended.said);
    assert!(!ended.said.contains("unknown variable"), "{}", ended.said);

    // The command inherits endpoints that were given as a flag.
    let mut elsewhere = node.command(&["run", "job", "--endpoints", &node.address, "--", "sh", "-c", &check]);
    let ended = Running::of(elsewhere.env("TENURE_ENDPOINTS", "127.0.0.1:1")).end();
    assert_eq!(ended.code, Some(0), "{}", ended.said);
    assert!(ended.printed.contains("\tjob\t"), "{}", ended.printed);

    let ended = Running::start(&node, &[], &sh("kill -KILL $$")).end();
    assert_eq!(ended.code, Some(128 + 9), "{}", ended.said);
    let ended = Running::start(&node, &[], &["cat"]).end();
    assert_eq!(ended.code, Some(0), "the command inherits tenure's empty stdin: {}", ended.said);
}

#[test]
fn descendants_are_killed_before_the_release() {
    let node = Node::start();
    let diary = Diary::new();
    let left = format!("trap '' TERM; setsid sh -c 'trap \"\" TERM; {}' & sleep 0.3", diary.script());
    let ended = Running::start(&node, &[], &sh(&left)).end();
    assert_eq!(ended.code, Some(0), "{}", ended.said);
    let (before, free) = (diary.entries().len(), node.done(&["get", "job"]));
    assert!(before > 0 && free.contains("\tfree\t"), "{free}");
    let ended = Running::start(&node, &[], &sh("sleep 0.3")).end();
    assert_eq!(ended.code, Some(0), "{}", ended.said);
    assert_eq!(diary.entries().len(), before, "no writer survives");
}

#[test]
fn waiter_takes_over_when_tenure_is_killed() {
    let node = Node::start();
    let diary = Diary::new();
    let (first, other) = two(&node, &diary, &diary.script());
    let (command, guardian) = (first.command(), first.guardian());
    assert_eq!(diary.tokens().len(), 1);
    first.signal(Signal::SIGKILL);
    until("its command is gone", || !is_alive(command));
    until("its guardian is gone", || !is_alive(guardian));
    until("the other runs", || diary.tokens().len() == 2);
    diary.assert_no_overlap();
    let said = other.said();
    assert!(said.contains("\"job\": held by \"") && said.contains("\" under token 1"), "{said}");
    assert!(said.contains("holding \"job\" under token "), "{said}");
}

#[test]
fn command_of_a_stopped_tenure_ends_before_the_next_starts() {
    let node = Node::start();
    let diary = Diary::new();
    let (first, other) = two(&node, &diary, &diary.script());
    let command = first.command();
    first.signal(Signal::SIGSTOP);
    until("its command is gone", || !is_alive(command));
    assert_eq!(diary.tokens().len(), 1, "the other has not begun before that");
    until("the other runs", || diary.tokens().len() == 2);
    diary.assert_no_overlap();
    first.signal(Signal::SIGCONT);
    let ended = first.end();
    assert_eq!(ended.code, Some(3), "{}", ended.said);
    assert!(
        ended.said.contains("error[lost]: ") && ended.said.contains("the command was terminated"),
        "{}",
        ended.said
    );
    drop(other);
}

/// While both `tenure` and the guardian are stopped, only the fencing token protects the resource.
#[test]
fn first_process_to_resume_kills_an_overdue_command() {
    for guardian_first in [true, false] {
        let node = Node::start();
        let diary = Diary::new();
        let (first, other) = two(&node, &diary, &diary.script());
        let (command, guardian) = (first.command(), first.guardian());
        first.signal(Signal::SIGSTOP);
        for pid in [guardian, command] {
            kill(pid, Signal::SIGSTOP).expect("it runs");
        }
        until("the other runs", || diary.tokens().len() == 2);
        assert!(is_alive(command));
        if guardian_first {
            kill(guardian, Signal::SIGCONT).expect("it exists");
        } else {
            first.signal(Signal::SIGCONT);
        }
        until("the command is gone", || !is_alive(command));
        diary.assert_no_overlap();
        first.signal(Signal::SIGCONT);
        let ended = first.end();
        assert_eq!(ended.code, Some(3));
        assert!(ended.said.contains("error[lost]: lease \"job\" "), "{}", ended.said);
        drop(other);
    }
}

#[test]
fn ignoring_sigterm_or_calling_setsid_does_not_escape() {
    let node = Node::start();
    let diary = Diary::new();
    let beat = diary.script();
    let script = format!("trap '' TERM; setsid sh -c 'trap \"\" TERM HUP; {beat}' & {beat}");
    let (first, other) = two(&node, &diary, &script);
    first.signal(Signal::SIGSTOP);
    until("the other runs", || diary.tokens().len() > 1);
    until("it has written for a while", || {
        diary.entries().iter().filter(|(token, _)| *token == 2).count() > 100
    });
    diary.assert_no_overlap();
    assert_eq!(diary.tokens(), [1, 2]);
    drop((first, other));
}

#[test]
fn server_outage_terminates_the_command_in_time() {
    let mut node = Node::start();
    let diary = Diary::new();
    let script = format!("trap 'echo asked; exit 0' TERM; {}", diary.script());
    let run = Running::start(&node, &[], &sh(&script));
    until("it runs", || !diary.tokens().is_empty());
    node.kill();
    let ended = run.end();
    assert_eq!(ended.code, Some(3), "{}", ended.said);
    assert_eq!(ended.printed, "asked\n", "SIGTERM comes first");
    assert!(ended.said.contains("error[lost]: "), "{}", ended.said);
}

#[test]
fn guardian_death_kills_the_command_and_releases() {
    let node = Node::start();
    let diary = Diary::new();
    let script = format!("setsid sh -c '{}' & sleep 1000", diary.script());
    let run = Running::start(&node, &[], &sh(&script));
    until("it runs", || !diary.tokens().is_empty());
    kill(run.guardian(), Signal::SIGKILL).expect("it runs");
    let ended = run.end();
    assert_eq!(ended.code, Some(3), "{}", ended.said);
    assert!(ended.said.contains("error[unguarded]: "), "{}", ended.said);
    assert!(node.done(&["get", "job"]).contains("\tfree\t"));
    let next = Running::start(&node, &[], &sh(&diary.script()));
    until("the next one writes", || diary.tokens().len() == 2);
    diary.assert_no_overlap();
    drop(next);
}

#[test]
fn tenure_takes_over_from_a_stopped_guardian() {
    let node = Node::start();
    let diary = Diary::new();
    let (first, other) = two(&node, &diary, &diary.script());
    let guardian = first.guardian();
    kill(guardian, Signal::SIGSTOP).expect("it runs");
    let ended = first.end();
    assert_eq!(ended.code, Some(3), "{}", ended.said);
    assert!(ended.said.contains("error[unguarded]: ") && !is_alive(guardian), "{}", ended.said);
    until("the other runs", || diary.tokens().len() == 2);
    diary.assert_no_overlap();
    drop(other);
}

#[test]
fn revoke_terminates_the_command_and_reports_the_reason() {
    let node = Node::start();
    let diary = Diary::new();
    let (first, other) = two(&node, &diary, &diary.script());
    node.done(&["revoke", "job", "--why", "maintenance"]);
    let ended = first.end();
    assert_eq!(ended.code, Some(1), "{}", ended.said);
    assert!(ended.said.contains("error[lost]: \"job\" is lost: revoked: maintenance"), "{}", ended.said);
    until("the other runs", || diary.tokens().len() == 2);
    diary.assert_no_overlap();
    drop(other);
}

#[test]
fn revoke_is_reported_at_once_with_the_remaining_time() {
    let node = Node::start();
    let diary = Diary::new();
    let run = Running::start(&node, &["--ttl=1m"], &sh(&diary.script()));
    until("it runs", || !diary.tokens().is_empty());
    node.done(&["revoke", "job", "--why", "reboot"]);
    until("the revoke is reported", || run.said().contains("revoked: reboot; ends in 5"));
    assert!(is_alive(run.command()), "the command keeps running");
}

#[test]
fn start_and_end_of_an_outage_are_reported() {
    let mut node = Node::start();
    let diary = Diary::new();
    let run = Running::start(&node, &["--ttl=1m"], &sh(&diary.script()));
    until("it runs", || !diary.tokens().is_empty());
    node.kill();
    let lost = format!("lost connection to {} (", node.address);
    until("the outage is reported", || run.said().contains(&lost) && run.said().contains("retrying\n"));
    node.start_again();
    until("the reconnect is reported", || run.said().contains(&format!("reconnected to {}\n", node.address)));
    run.signal(Signal::SIGTERM);
    let said = run.end().said;
    assert_eq!(said.matches("lost").count(), 1, "a normal exit is not an outage");
    assert!(!said.contains("WebSocket"), "a crash is not a protocol error: {said}");
}

#[test]
fn immediate_revoke_kills_the_command_at_once() {
    let node = Node::start();
    let diary = Diary::new();
    let script = format!("trap '' TERM; {}", diary.script());
    // The long ttl rules out expiry as the cause.
    let run = Running::start(&node, &["--ttl=1h"], &sh(&script));
    until("it runs", || !diary.tokens().is_empty());
    node.done(&["revoke", "job", "--now", "--why", "drill"]);
    let ended = run.end();
    assert_eq!(ended.code, Some(1), "{}", ended.said);
    assert!(ended.said.contains("error[lost]: ") && ended.said.contains("drill"), "{}", ended.said);
}

#[test]
fn release_by_another_client_is_reported() {
    let node = Node::start();
    let run = Running::start(&node, &[], &sh("sleep 1000"));
    let token = || {
        let lease = node.done(&["get", "job"]);
        lease.split('\t').nth(1).filter(|token| *token != "-").map(str::to_owned)
    };
    until("it is held", || token().is_some());
    node.done(&["release", "job", "--token", &token().expect("it is held")]);
    let ended = run.end();
    assert_eq!(ended.code, Some(1), "{}", ended.said);
    assert!(
        ended.said.contains("error[lost]: \"job\" is lost: released by another's hand; "),
        "{}",
        ended.said
    );
}

#[test]
fn failed_health_check_terminates_and_releases() {
    let node = Node::start();
    for (script, how) in [("exit 9", "failed"), ("sleep 1000", "--health-every")] {
        let run = Running::start(&node, &["--health", script, "--health-every", "300ms"], &sh("sleep 1000"));
        let ended = run.end();
        assert_eq!(ended.code, Some(3), "{}", ended.said);
        let said = format!("error[unwell]: \"job\" is given up: the health command \"{script}\" {how}");
        assert!(ended.said.contains(&said), "{}", ended.said);
        assert!(node.done(&["get", "job"]).contains("\tfree\t"));
    }
    let healthy = ["--health", "test -n \"$TENURE_TOKEN\"", "--health-every", "500ms"];
    let ended = Running::start(&node, &healthy, &sh("sleep 1.5; exit 6")).end();
    assert_eq!(ended.code, Some(6), "{}", ended.said);
}

#[test]
fn missing_command_is_rejected_before_the_claim() {
    let node = Node::start();
    let ended = Running::start(&node, &[], &["/no/such/command"]).end();
    assert_eq!(ended.code, Some(2));
    assert!(
        ended.said.contains("error[usage]: ") && ended.said.contains("/no/such/command"),
        "{}",
        ended.said
    );
    assert!(ended.said.contains("nothing was claimed"), "{}", ended.said);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let script = folder.path().join("script").display().to_string();
    std::fs::write(&script, "#!/no/such/shell\n").expect("a file");
    assert!(std::process::Command::new("chmod").args(["+x", &script]).status().expect("it runs").success());
    let said = node.fails(&["run", "job", "--", &script], 2);
    assert!(said.contains("\"/no/such/shell\""), "{said}");
    let lease = node.done(&["get", "job", "--json"]);
    assert!(!lease.contains("last_end"), "the lease was never held: {lease}");
    assert!(node.fails(&["run", "job"], 2).contains("COMMAND"));
    assert!(node.fails(&["run", "job", "--ttl", "500ms", "--", "true"], 2).contains("error[bad_ttl]: "));
}

#[test]
fn signal_or_timeout_leaves_the_queue() {
    let node = Node::start();
    let held = node.done(&["claim", "job", "--holder", "h", "--ttl", "1h"]);
    let token = held.split('\t').next().expect("a token").to_owned();
    let run = Running::start(&node, &[], &sh("echo ran"));
    until("it waits", || run.said().contains("waiting in the queue"));
    run.signal(Signal::SIGINT);
    let ended = run.end();
    assert_eq!((ended.signal, ended.printed.as_str()), (Some(Signal::SIGINT as i32), ""), "{}", ended.said);
    assert!(
        ended.said.contains("error[interrupted]: ") && ended.said.contains("left the queue"),
        "{}",
        ended.said
    );

    for flag in ["--timeout", "--wait"] {
        let ended = Running::start(&node, &[flag, "300ms"], &sh("echo ran")).end();
        assert_eq!((ended.code, ended.printed.as_str()), (Some(1), ""));
        let said = "error[still_held]: it was not this call's turn for lease \"job\" within its --timeout; it is held by \"h\": ";
        assert!(ended.said.contains(said), "{}", ended.said);
        let acquired = node.fails(&["acquire", "job", "--holder", "h2", "--timeout", "300ms"], 1);
        assert!(acquired.contains(said), "the same words: {acquired}");
    }

    node.done(&["release", "job", "--token", &token]);
    let ended = Running::start(&node, &[], &sh("echo ran")).end();
    assert_eq!(
        (ended.code, ended.printed.as_str()),
        (Some(0), "ran\n"),
        "no abandoned waiter blocks the queue"
    );
}

/// During a double fork, a scan of `/proc` can see the parent exit and miss the child.
#[test]
fn double_fork_is_killed_before_the_release() {
    let node = Node::start();
    let diary = Diary::new();
    let beat = diary.script();
    let hop = format!("trap '' TERM; ( ( {beat} ) & ) & exit 0");
    for _ in 0..20 {
        let ended = Running::start(&node, &[], &["sh", "-c", &hop]).end();
        assert_eq!(ended.code, Some(0), "{}", ended.said);
        assert!(diary.writers().is_empty(), "a process survived the release");
    }
}

#[test]
fn real_time_signal_gives_a_shell_exit_code() {
    let node = Node::start();
    let ended = Running::start(&node, &[], &["sh", "-c", "kill -s 34 $$; sleep 5"]).end();
    assert_eq!(ended.code, Some(128 + 34), "{}", ended.said);
}

#[test]
fn earlier_child_survives_the_guardians_death() {
    let node = Node::start();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let pid = folder.path().join("pid");
    let script = format!(
        "sleep 1000 & echo $! > {}; exec {} run job --ttl 1s -- sleep 1000",
        pid.display(),
        env!("CARGO_BIN_EXE_tenure")
    );
    let first = Running::of(node.program("sh").args(["-c", &script]));
    let sidecar = || std::fs::read_to_string(&pid).ok()?.trim().parse().ok().map(Pid::from_raw);
    until("the sidecar runs", || sidecar().is_some_and(is_alive));
    let sidecar = sidecar().expect("the pid was written");
    until("it holds the lease", || node.done(&["get", "job"]).contains("\theld\t"));
    kill(first.guardian_beside(&[sidecar]), Signal::SIGKILL).expect("it runs");
    assert_eq!(first.end().code, Some(3));
    assert!(is_alive(sidecar));
    kill(sidecar, Signal::SIGKILL).expect("it runs");
}
