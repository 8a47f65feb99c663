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

#[test]
fn command_outlasts_a_member_that_is_silent_at_first() {
    let node = Server::start();
    // This endpoint shows each round of connects.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    silent.set_nonblocking(true).unwrap();
    let mut command = node.command(&["claim", "a", "--patience=60s"]);
    command.env("TENURE_ENDPOINTS", format!("{},{}", silent.local_addr().unwrap(), node.address));
    node.signal(Signal::SIGSTOP);
    let mut claim = Process::spawn(command);
    let mut connections = Vec::new();
    until("the command connects again, or fails", || {
        connections.extend(silent.accept());
        connections.len() == 2 || claim.log().contains("error")
    });
    node.signal(Signal::SIGCONT);
    assert!(claim.wait().success(), "{}", claim.log());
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
