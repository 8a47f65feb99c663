//! What commands do, and say, if members do not answer.

use std::net::TcpListener;
use std::time::Duration;

use nix::sys::signal::Signal;
use support::{Process, Server, done, until, until_within};

#[test]
fn silent_endpoints_do_not_hide_a_member() {
    let node = Server::start();
    // At 2 s each, they would take longer than the patience.
    let silent = [(); 6].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let listed = silent.each_ref().map(|listener| listener.local_addr().unwrap().to_string()).join(",");
    std::thread::scope(|scope| {
        for args in [&["status", "--patience=10s"][..], &["run", "job", "--patience=10s", "--", "true"]] {
            let mut command = node.command(args);
            command.env("TENURE_ENDPOINTS", format!("{listed},{}", node.address));
            scope.spawn(|| done(command));
        }
    });
}

fn outlasts_a_member_that_is_silent_at_first(args: &[&str]) {
    let node = Server::start();
    // This endpoint shows each round of connects.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    silent.set_nonblocking(true).unwrap();
    let mut command = node.command(args);
    command.env("TENURE_ENDPOINTS", format!("{},{}", silent.local_addr().unwrap(), node.address));
    node.signal(Signal::SIGSTOP);
    let mut process = Process::spawn(command);
    let mut connections = Vec::new();
    until("the command connects again, or fails", || {
        connections.extend(silent.accept());
        connections.len() == 2 || process.log().contains("error")
    });
    node.signal(Signal::SIGCONT);
    assert!(process.wait().success(), "{}", process.log());
}

#[test]
fn command_outlasts_a_member_that_is_silent_at_first() {
    outlasts_a_member_that_is_silent_at_first(&["claim", "a", "--patience=60s"]);
}

#[test]
fn timeout_of_zero_does_not_shorten_the_patience() {
    outlasts_a_member_that_is_silent_at_first(&["run", "a", "--timeout=0", "--patience=60s", "--", "true"]);
}

#[test]
fn connect_ends_with_the_patience_or_the_timeout() {
    let node = Server::start();
    node.signal(Signal::SIGSTOP);
    let lines = [
        "get a --patience=2500ms",
        "wait a --timeout=2500ms --patience=60s",
        "acquire a --timeout=2500ms --patience=60s",
        "run a --timeout=2500ms --patience=60s -- true",
    ];
    let commands = lines.map(|line| Process::spawn(node.command(&Vec::from_iter(line.split(' ')))));
    for mut command in commands {
        until_within(Duration::from_secs(40), "the command fails", || command.log().contains("error"));
        assert_eq!(command.wait().code(), Some(3));
        assert!(command.log().contains(&format!("{} (timed out", node.address)), "{}", command.log());
    }
}

#[test]
fn job_reports_a_silent_member_before_its_patience_ends() {
    let node = Server::start();
    node.signal(Signal::SIGSTOP);
    let run = Process::spawn(node.command(&["run", "job", "--once-for=v1", "--patience=60s", "--", "true"]));
    run.logged("waiting for the cluster", 1);
}

#[test]
fn wait_for_a_silent_member_counts_towards_the_timeout() {
    let node = Server::start();
    let words = |line: &str| node.command(&Vec::from_iter(line.split(' ')));
    for line in ["claim a --ttl=5m", "acquire pool --slots=1 --ttl=5m"] {
        assert!(words(line).output().unwrap().status.success());
    }
    node.signal(Signal::SIGSTOP);
    let mut runs = ["a", "a b", "pool --slots=1"]
        .map(|leases| Process::spawn(words(&format!("run {leases} --timeout=25s --patience=60s -- true"))));
    std::thread::sleep(Duration::from_secs(15));
    node.signal(Signal::SIGCONT);
    // 10 s are left. A timeout that started only now would take 25 s.
    until_within(Duration::from_secs(22), "the runs time out", || {
        runs.iter().all(|run| run.log().contains("within --timeout"))
    });
    for run in &mut runs {
        assert_eq!(run.wait().code(), Some(1), "{}", run.log());
    }
}

fn holder(node: &Server) -> Process {
    let script = "echo held; exec sleep 600";
    let mut run = Process::spawn(node.command(&["run", "job", "--ttl", "8s", "--", "sh", "-c", script]));
    assert_eq!(run.line().trim(), "held");
    run
}

#[test]
fn loss_names_the_last_failure_of_an_extend() {
    let mut node = Server::start();
    let mut run = holder(&node);
    node.kill();
    assert_eq!(run.wait().code(), Some(3));
    let log = run.log();
    let error = log.lines().find(|line| line.starts_with("error[lost]")).unwrap();
    assert!(error.contains(&node.address) && !error.contains("suspended"), "{log}");
}

#[test]
fn loss_names_a_suspend_that_happened() {
    let node = Server::start();
    let mut run = holder(&node);
    run.signal(Signal::SIGSTOP);
    node.done(&["wait", "job", "--timeout", "60s"]);
    run.signal(Signal::SIGCONT);
    assert_eq!(run.wait().code(), Some(3));
    assert!(run.log().contains("suspended or starved for"), "{}", run.log());
}
