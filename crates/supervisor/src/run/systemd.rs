//! Lets the command be a systemd service, although `tenure` is the service's main process.
//!
//! ```text
//!   systemd ◀── NOTIFY_SOCKET ── tenure ◀── the command's NOTIFY_SOCKET ── command
//! ```
//!
//! * `LISTEN_PID` and `WATCHDOG_PID` name the process for which the sockets and the watchdog are
//!   meant (sd_listen_fds(3), sd_watchdog_enabled(3)). If they name `tenure`, the command gets its
//!   own pid in them. It inherits the sockets.
//! * By default, systemd accepts notifications only from the main process (sd_notify(3)), so
//!   `tenure` relays them, on a thread of its own. The command does not become the main process:
//!   systemd would then kill `tenure` at the command's exit, before the release.
//! * `tenure` resets the watchdog while it waits for the lease. Afterwards only the command does.

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use std::{env, fs};

use command::output::say;
use rustix::io::Errno;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, SocketAddrUnix, UCred, recvmsg, sendmsg_addr, sockopt,
};
use rustix::process::getuid;

use super::tree::is_descendant;

const NOTIFY_SOCKET: &str = "NOTIFY_SOCKET";
const WATCHDOG_PID: &str = "WATCHDOG_PID";
/// The variables that must contain the pid of the process that reads them.
pub(crate) const PID_VARIABLES: [&str; 2] = ["LISTEN_PID", WATCHDOG_PID];
/// Stands for the command's pid in those variables, until the command's process exists.
pub(crate) const OWN_PID: &str = "self";

/// The longest notification that systemd accepts.
const MESSAGE_BYTES_MAX: usize = 4_096;
/// The most descriptors that the kernel passes with one message.
const FILES_MAX: usize = 253;
/// How long a notification waits for room in systemd's socket.
const SEND_WITHIN: Duration = Duration::from_secs(5);
/// The watchdog is reset this many times within its timeout, so that one lost message is harmless.
const RESETS_PER_TIMEOUT: u32 = 4;

/// The variables that systemd has addressed to this process, changed to address the command.
pub(crate) fn pid_variables() -> Vec<(String, Option<String>)> {
    let mut variables = Vec::new();
    for name in PID_VARIABLES.into_iter().filter(|name| names_this_process(name)) {
        variables.push((name.to_owned(), Some(OWN_PID.to_owned())));
    }
    if names_this_process("LISTEN_PID") {
        // Newer versions of systemd also identify the process in this optional variable.
        variables.push(("LISTEN_PIDFDID".to_owned(), None));
    }
    variables
}

fn names_this_process(variable: &str) -> bool {
    env::var(variable).is_ok_and(|pid| pid.parse() == Ok(std::process::id()))
}

/// Relays the command's notifications to systemd. A drop delivers those that are still queued.
pub(crate) struct Relay {
    sockets: Arc<Sockets>,
    /// The value of `NOTIFY_SOCKET` for the command.
    address: String,
    /// `None` only during the drop.
    thread: Option<JoinHandle<()>>,
}

struct Sockets {
    /// Receives from the command.
    inbound: UnixDatagram,
    /// Sends to `manager`. It is not connected, because systemd binds a new socket when it is
    /// upgraded.
    outbound: UnixDatagram,
    manager: SocketAddrUnix,
}

impl Relay {
    /// Starts a relay if `NOTIFY_SOCKET` names a Unix socket. Without a relay, the command inherits
    /// that variable. The caller must have blocked its signals, because this starts a thread.
    pub(crate) fn from_env() -> Option<Relay> {
        let name = env::var_os(NOTIFY_SOCKET)?;
        let manager = match name.as_bytes() {
            [b'@', name @ ..] => SocketAddrUnix::new_abstract_name(name),
            path @ [b'/', ..] => SocketAddrUnix::new(path),
            _ => return None,
        };
        let relay = manager.map_err(io::Error::from).and_then(Relay::start);
        let warn = |error: &io::Error| {
            say(format!("warning: cannot relay notifications to systemd: {error}; set NotifyAccess=all"));
        };
        relay.inspect_err(warn).ok()
    }

    fn start(manager: SocketAddrUnix) -> io::Result<Relay> {
        let (inbound, address) = bind()?;
        sockopt::set_socket_passcred(&inbound, true)?;
        let outbound = UnixDatagram::unbound()?;
        outbound.set_write_timeout(Some(SEND_WITHIN))?;
        let sockets = Arc::new(Sockets { inbound, outbound, manager });
        let shared = Arc::clone(&sockets);
        let thread = std::thread::Builder::new().name("notify".to_owned()).spawn(move || {
            if let Err(error) = shared.relay() {
                say(format!("warning: cannot relay further notifications to systemd: {error}"));
                // The command would otherwise block once the socket is full.
                let _ = shared.inbound.shutdown(Shutdown::Read);
            }
        })?;
        Ok(Relay { sockets, address, thread: Some(thread) })
    }

    /// The variable that directs the command's notifications to this relay.
    pub(crate) fn variable(&self) -> (String, Option<String>) {
        (NOTIFY_SOCKET.to_owned(), Some(self.address.clone()))
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        if let (Ok(()), Some(thread)) = (self.sockets.inbound.shutdown(Shutdown::Read), self.thread.take()) {
            let _ = thread.join();
        }
        if !self.address.starts_with('@') {
            let _ = fs::remove_file(&self.address);
        }
    }
}

/// Binds the socket for the command, and returns it with its address. A path also works from another
/// network namespace, as systemd's own socket does. Without a writable folder, the socket is abstract.
fn bind() -> io::Result<(UnixDatagram, String)> {
    let name = format!("tenure-run-{:032x}", rand::random::<u128>());
    let folders = env::var("RUNTIME_DIRECTORY").unwrap_or_default();
    let folder = folders.split(':').find(|folder| folder.starts_with('/')).unwrap_or("/tmp");
    let path = format!("{folder}/{name}");
    if let Ok(socket) = UnixDatagram::bind(&path) {
        // The command may change its user. `may_notify` checks each sender.
        fs::set_permissions(&path, fs::Permissions::from_mode(0o666))?;
        return Ok((socket, path));
    }
    Ok((UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name)?)?, format!("@{name}")))
}

impl Sockets {
    /// Relays messages until `inbound` is shut down and empty.
    fn relay(&self) -> io::Result<()> {
        let mut bytes = [0; MESSAGE_BYTES_MAX];
        loop {
            let mut space =
                [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(FILES_MAX), ScmCredentials(1))];
            let mut control = RecvAncillaryBuffer::new(&mut space);
            let buffers = &mut [IoSliceMut::new(&mut bytes)];
            let received = match recvmsg(&self.inbound, buffers, &mut control, RecvFlags::CMSG_CLOEXEC) {
                Err(Errno::INTR) => continue,
                received => received?,
            };
            let (mut sender, mut files) = (None, Vec::new());
            for message in control.drain() {
                match message {
                    RecvAncillaryMessage::ScmCredentials(credentials) => sender = Some(credentials),
                    RecvAncillaryMessage::ScmRights(rights) => files.extend(rights),
                    _ => {}
                }
            }
            // Even an empty message has a sender.
            if received.bytes == 0 && sender.is_none() {
                return Ok(());
            }
            if sender.is_some_and(may_notify)
                && !received.flags.intersects(ReturnFlags::TRUNC | ReturnFlags::CTRUNC)
                && let Err(error) =
                    self.send(&without_main_pid(&bytes[..received.bytes]), &files, SendFlags::empty())
            {
                say(format!("warning: a notification did not reach systemd: {error}"));
            }
        }
    }

    /// Sends a message. `FDSTORE=1` and `BARRIER=1` come with descriptors.
    fn send(&self, message: &[u8], files: &[OwnedFd], flags: SendFlags) -> io::Result<()> {
        if message.is_empty() {
            return Ok(());
        }
        let files: Vec<_> = files.iter().map(AsFd::as_fd).collect();
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(FILES_MAX))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        if !files.is_empty() && !control.push(SendAncillaryMessage::ScmRights(&files)) {
            return Err(io::Error::other(format!("it has more than {FILES_MAX} descriptors")));
        }
        sendmsg_addr(&self.outbound, &self.manager, &[IoSlice::new(message)], &mut control, flags)?;
        Ok(())
    }
}

/// Whether to accept a sender's message: every user can reach the socket. The command may
/// have changed its user, and a short-lived sender may have exited, so either test suffices.
fn may_notify(sender: UCred) -> bool {
    sender.uid == getuid() || is_descendant(sender.pid.as_raw_nonzero().get())
}

/// Removes the lines that would make another process the service's main process.
fn without_main_pid(message: &[u8]) -> Vec<u8> {
    let lines = message.split_inclusive(|byte| *byte == b'\n');
    lines.filter(|line| !line.starts_with(b"MAINPID")).flatten().copied().collect()
}

/// Resets the service's watchdog, if it has one, until `wait` completes.
pub(crate) async fn reset_watchdog_during<T>(relay: Option<&Relay>, wait: impl Future<Output = T>) -> T {
    let (Some(relay), Some(timeout)) = (relay, watchdog_timeout()) else { return wait.await };
    // A reset also starts the watchdog of a service that is not ready yet. So a short wait sends
    // none, and leaves the command all of its time to start.
    let mut has_reset = false;
    tokio::pin!(wait);
    loop {
        let result = tokio::time::timeout(timeout / RESETS_PER_TIMEOUT, &mut wait).await;
        has_reset |= result.is_err();
        if has_reset {
            // This thread extends the leases, so it must not block.
            let _ = relay.sockets.send(b"WATCHDOG=1", &[], SendFlags::DONTWAIT);
        }
        if let Ok(result) = result {
            return result;
        }
    }
}

fn watchdog_timeout() -> Option<Duration> {
    let is_ours = env::var_os(WATCHDOG_PID).is_none() || names_this_process(WATCHDOG_PID);
    let micros = env::var("WATCHDOG_USEC").ok()?.parse().ok()?;
    (is_ours && micros > 0).then(|| Duration::from_micros(micros))
}

#[cfg(test)]
mod tests {
    use rustix::process::{Uid, getgid, getpid};

    use super::*;

    #[test]
    fn another_user_outside_the_process_tree_may_not_notify() {
        let sender = |uid| UCred { pid: getpid(), uid, gid: getgid() };
        assert!(may_notify(sender(getuid())));
        assert!(!may_notify(sender(Uid::from_raw(getuid().as_raw() + 1))));
    }

    #[test]
    fn command_cannot_become_the_main_process() {
        assert_eq!(without_main_pid(b"READY=1\nMAINPID=7\nSTATUS=MAINPID"), b"READY=1\nSTATUS=MAINPID");
    }
}
