//! The messages between `tenure` and its guardian: JSON lines over a Unix socket, which is the
//! guardian's stdin.
//!
//! The first three bytes on the socket each pass a descriptor: the command's stdin, its stderr, and
//! the [lifeline](super::bequest).

use std::ffi::OsString;
use std::fmt;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use api::calls::Call;
use nix::time::{ClockId, clock_gettime};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use serde::{Deserialize, Serialize};
use tenure_client::{Clock, Instant};

use super::kill_times::Belief;
use super::killed::KillList;
use super::tree::ProcessId;

/// From `tenure` to its guardian.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Order {
    /// A new deadline. The guardian acknowledges it.
    Deadline(RemainingTime),
    /// Precedes `Start` if the command is a shell that runs this line of `-c`.
    Line(String),
    /// Start the command.
    Start(Program),
    /// Forward this signal, unless the command has already received it.
    Signal(i32, Recipients),
    /// Run this health check in a shell, and report the result.
    Probe(String),
    /// Send SIGTERM to the tree, and later SIGKILL (see `Belief::kill_after_term`).
    End,
    /// Kill the tree at once: another holder may already have the lease.
    Kill,
}

/// What to run. `Debug` does not show the environment, which may hold a credential.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Program {
    /// The program and its arguments.
    pub(crate) argv: Vec<OsString>,
    /// Variables to set, or to remove if the value is `None`.
    pub(crate) environment: Vec<(String, Option<String>)>,
    /// Further such variables, which a health check does not get.
    pub(crate) command_only: Vec<(String, Option<String>)>,
    /// Whether descendants in the command's session may continue after its exit.
    pub(crate) drains: bool,
    /// The calls that free the leases if `tenure` dies.
    pub(crate) bequest: Vec<Call>,
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Program({:?}, …)", self.argv)
    }
}

/// The recipients of a signal that `tenure` received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Recipients {
    /// `tenure` alone.
    Tenure,
    /// Its process group: the terminal's foreground group.
    Group,
    /// Unknown: another process sent it, to `tenure` or to every process of a service.
    Unknown,
}

/// From the guardian to its `tenure`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Event {
    /// The guardian has started and is a subreaper. Contains the guardian's process id, as the
    /// command will see it.
    Ready(ProcessId),
    /// The guardian is about to start the command.
    Starting,
    /// Acknowledges the last deadline.
    Ack,
    /// The lease was not extended in time, and the tree is being stopped.
    Ending,
    /// The guardian got a signal that requests termination while the command ran or drained.
    Interrupted,
    /// The command has exited with this shell-style code.
    Exited(u8),
    /// Replaces `Exited` if descendants in the command's session continue. `tenure` limits the wait.
    Draining(u8),
    /// Replaces `Draining` if a signal has stopped a line of `-c`.
    CleaningUp(u8),
    /// The drain takes long, and waits for this process.
    Awaits(String),
    /// Those descendants have exited by themselves.
    Drained,
    /// Replaces `Drained` if a signal from elsewhere has killed one of them.
    DescendantKilled,
    /// The health check has finished; false if it failed.
    Probed(bool),
    /// The process tree is empty. The guardian had to terminate these processes.
    Gone(KillList),
}

/// The remaining time of a lease, with a timestamp so that the receiver can subtract any delay.
/// CLOCK_BOOTTIME is shared by all processes, and advances during suspend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RemainingTime {
    hold_ns: u64,
    remaining_ns: u64,
    boottime_ns: u64,
}

impl RemainingTime {
    /// Converts a belief from the sender's clock.
    pub(crate) fn of(belief: Belief, clock: impl FnOnce() -> Instant) -> io::Result<RemainingTime> {
        // Take the timestamp first, so that a delay between the two readings can only shorten the
        // result.
        let boottime_ns = boottime_ns()?;
        let remaining = clock().until(belief.safe_until);
        Ok(RemainingTime { hold_ns: nanos(belief.hold), remaining_ns: nanos(remaining), boottime_ns })
    }

    /// Converts back to a belief on the receiver's clock.
    pub(crate) fn on(self, clock: &impl Clock) -> io::Result<Belief> {
        let now = clock.now();
        let on_the_way = boottime_ns()?.saturating_sub(self.boottime_ns);
        let remaining = Duration::from_nanos(self.remaining_ns.saturating_sub(on_the_way));
        Ok(Belief { safe_until: now.after(remaining), hold: Duration::from_nanos(self.hold_ns) })
    }
}

/// Encodes a message.
pub(crate) fn line(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    Ok(line)
}

/// Reassembles messages from the bytes of a socket.
#[derive(Debug, Default)]
pub(crate) struct LineBuffer(Vec<u8>);

impl LineBuffer {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    /// The next whole message.
    pub(crate) fn next<T: for<'a> Deserialize<'a>>(&mut self) -> Option<io::Result<T>> {
        let end = self.0.iter().position(|byte| *byte == b'\n')?;
        let line: Vec<u8> = self.0.drain(..=end).collect();
        Some(serde_json::from_slice(&line).map_err(io::Error::from))
    }
}

/// Sends one byte with a file descriptor attached.
pub(crate) fn send_file(socket: impl AsFd, file: impl AsFd) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    let files = [file.as_fd()];
    if !control.push(SendAncillaryMessage::ScmRights(&files)) {
        return Err(io::Error::other("the control buffer is too small for a file descriptor"));
    }
    sendmsg(socket, &[IoSlice::new(b".")], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Receives the file descriptor from [`send_file`].
pub(crate) fn receive_file(socket: impl AsFd) -> io::Result<OwnedFd> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let mut byte = [0];
    recvmsg(socket, &mut [IoSliceMut::new(&mut byte)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    let mut files = control.drain().filter_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut files) => files.next(),
        _ => None,
    });
    files.next().ok_or_else(|| io::Error::other("no file descriptor was received"))
}

fn boottime_ns() -> io::Result<u64> {
    let time = clock_gettime(ClockId::CLOCK_BOOTTIME)?;
    Ok(nanos(Duration::from(time)))
}

fn nanos(length: Duration) -> u64 {
    u64::try_from(length.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::os::unix::ffi::OsStringExt;
    use std::os::unix::net::UnixStream;

    use tenure_client::HolderClock;

    use super::*;

    #[test]
    fn delivery_delay_is_subtracted() {
        let (here, there) = (HolderClock::start().unwrap(), HolderClock::start().unwrap());
        let hold = Duration::from_secs(10);
        let belief = Belief { safe_until: here.now().after(hold), hold };
        let sent = RemainingTime::of(belief, || here.now()).unwrap();
        std::thread::sleep(Duration::from_millis(30));
        let known = sent.on(&there).unwrap();
        let (left, known) = (here.now().until(belief.safe_until), there.now().until(known.safe_until));
        assert!(known <= left + Duration::from_millis(1), "{known:?} of {left:?}");
        assert!(known + Duration::from_secs(1) > left, "{known:?} of {left:?}");
    }

    #[test]
    fn split_messages_are_reassembled() {
        let mut lines = LineBuffer::default();
        let environment = vec![("A".into(), Some("b\nc".into())), ("B".into(), None)];
        let argv = vec!["a b".into(), OsString::from_vec(vec![b'c', 0xff])];
        let start = Order::Start(Program {
            argv,
            environment,
            command_only: Vec::new(),
            drains: true,
            bequest: Vec::new(),
        });
        let sent = [Order::Signal(15, Recipients::Group), start, Order::End];
        let bytes: Vec<u8> = sent.iter().flat_map(|order| line(order).unwrap()).collect();
        let mut seen = Vec::new();
        for part in bytes.chunks(3) {
            lines.push(part);
            while let Some(order) = lines.next::<Order>() {
                seen.push(order.unwrap());
            }
        }
        assert_eq!(seen, sent);
    }

    #[test]
    fn file_descriptor_is_passed() {
        let (one, other) = UnixStream::pair().unwrap();
        let (file, mut end) = UnixStream::pair().unwrap();
        send_file(&one, &file).unwrap();
        let mut file: UnixStream = {
            drop(file);
            receive_file(&other).unwrap()
        }
        .into();
        io::Write::write_all(&mut file, b"hello").unwrap();
        drop(file);
        let mut text = String::new();
        end.read_to_string(&mut text).unwrap();
        assert_eq!(text, "hello");
        assert!(
            {
                drop(one);
                receive_file(&other)
            }
            .is_err()
        );
    }
}
