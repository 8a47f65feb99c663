//! What commands do, and say, if members do not answer.

use std::net::TcpListener;

use nix::sys::signal::Signal;
use support::{Process, Server, done};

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
