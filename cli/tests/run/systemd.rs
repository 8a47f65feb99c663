//! `tenure run` as the main process of a service. The tests play systemd's part; tests/system/install uses
//! the real one.

use std::io::IoSliceMut;
use std::mem::MaybeUninit;
use std::os::unix::net::UnixDatagram;
use std::process::Command;

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg, sockopt};
use support::{PATIENCE, Server, binary};
use tempfile::TempDir;

use crate::common::runs::RunProcess;

/// The socket on which systemd receives notifications.
struct Manager {
    socket: UnixDatagram,
    folder: TempDir,
}

impl Manager {
    fn new() -> Manager {
        let folder = TempDir::new().expect("a temporary folder");
        let socket = UnixDatagram::bind(folder.path().join("notify")).expect("a socket");
        sockopt::set_socket_passcred(&socket, true).expect("an option");
        socket.set_read_timeout(Some(2 * PATIENCE)).expect("an option");
        Manager { socket, folder }
    }

    fn start(&self, command: &mut Command) -> RunProcess {
        RunProcess::of(command.env("NOTIFY_SOCKET", self.folder.path().join("notify")))
    }

    /// The next message, and its sender's pid.
    fn receive(&self) -> (String, i32) {
        let (mut bytes, mut space) =
            ([0; 256], [MaybeUninit::uninit(); rustix::cmsg_space!(ScmCredentials(1))]);
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let received =
            recvmsg(&self.socket, &mut [IoSliceMut::new(&mut bytes)], &mut control, RecvFlags::empty());
        let text = String::from_utf8_lossy(&bytes[..received.expect("a notification").bytes]).into_owned();
        let Some(RecvAncillaryMessage::ScmCredentials(sender)) = control.drain().next() else {
            panic!("{text:?} has no sender")
        };
        (text, sender.pid.as_raw_nonzero().get())
    }
}

/// Builds `tenure run job ARGS`, with one passed descriptor and a watchdog, both meant for `pid`.
fn service(node: &Server, pid: &str, args: &[&str]) -> Command {
    let script =
        format!(r#"LISTEN_FDS=1 LISTEN_PID={pid} WATCHDOG_PID={pid} exec "$0" run job "$@" 3</dev/zero"#);
    let mut command = node.program("sh");
    command.args(["-c", &script, binary()]).args(args);
    command
}

#[test]
fn sockets_and_watchdog_pass_to_the_command() {
    let node = Server::start();
    let script = "echo $$; echo $LISTEN_PID $WATCHDOG_PID $LISTEN_FDS $(readlink /proc/$$/fd/3)";
    for (owner, is_passed) in [("$$", true), ("1", false)] {
        let ended = RunProcess::of(&mut service(&node, owner, &["--", "sh", "-c", script])).end();
        let (pid, seen) = ended.stdout.split_once('\n').expect(&ended.stderr);
        let pid = if is_passed { pid } else { owner };
        assert_eq!(seen, format!("{pid} {pid} 1 /dev/zero\n"));
    }
}

#[test]
fn notifications_come_from_the_main_process() {
    let (node, manager, folder) = (Server::start(), Manager::new(), TempDir::new().expect("a folder"));
    // A server is a command that notifies.
    let serve = ["--", binary(), "serve", "--dev", "--listen", "127.0.0.1:0", "--data"];
    let run = manager.start(
        service(&node, "$$", &serve).arg(folder.path().join("data")).env("WATCHDOG_USEC", "3600000000"),
    );
    let main = run.pid().as_raw();
    assert_eq!(manager.receive(), ("READY=1".to_owned(), main));
    assert_eq!(manager.receive(), ("WATCHDOG=1".to_owned(), main));
    run.signal(nix::sys::signal::Signal::SIGTERM);
    assert_eq!(run.end().code, Some(0));
    assert_eq!(manager.receive(), ("STOPPING=1".to_owned(), main));
}

#[test]
fn watchdog_is_reset_during_the_wait_for_the_lease() {
    let (node, manager) = (Server::start(), Manager::new());
    node.done(&["claim", "job", "--holder", "other", "--ttl", "1h"]);
    let run = manager.start(service(&node, "$$", &["--", "true"]).env("WATCHDOG_USEC", "200000"));
    for _ in 0..3 {
        assert_eq!(manager.receive(), ("WATCHDOG=1".to_owned(), run.pid().as_raw()));
    }
}
