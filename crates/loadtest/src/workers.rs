//! Starts and stops workers. A *worker* is a thread or child process that runs a share of the
//! holders.
//!
//! ```text
//!   parent ── share (one JSON line) ────▶ stdin  ┐
//!          ◀─ events (a JSON line each) ─ stdout │  tenure claimer --child
//!          ── commands (a line each) ───▶ stdin  │
//!          ── end of file: stop ────────▶ stdin  ┘
//! ```
//!
//! A child stops when its stdin closes, so it never outlives a killed parent. It has its own
//! process group. Ctrl-C therefore reaches only the parent, which stops the children gracefully.

use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::process::Child;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::RunError;
use crate::history::{Event, Nanos};
use crate::runner::{Command, Message, run_holders};
use crate::target::Contender;
use crate::targets::etcd::EtcdTarget;
use crate::targets::juju::Juju;
use crate::targets::rows::RowsTarget;
use crate::targets::session::TenureTarget;
use crate::workload::Share;

/// The internal flag that runs `tenure claimer` as a worker.
pub const CHILD_FLAG: &str = "--child";

/// The running workers.
pub struct Workers {
    /// Their messages. The channel closes when all workers have stopped.
    pub(crate) inbox: Receiver<Message>,
    handles: Vec<Worker>,
}

enum Worker {
    Thread { commands: UnboundedSender<Command>, thread: JoinHandle<()> },
    Child { child: Child, reader: JoinHandle<()> },
}

impl Workers {
    /// Starts a worker for each share. A single share runs on a thread. Several shares run as
    /// `tenure claimer --child`.
    ///
    /// # Errors
    /// A child cannot be started.
    pub fn start(shares: Vec<Share>) -> io::Result<Workers> {
        let (out, inbox) = mpsc::channel();
        let mut workers = Workers { inbox, handles: Vec::new() };
        let alone = shares.len() == 1;
        for share in shares {
            let worker = if alone {
                Worker::on_thread(share, out.clone())
            } else {
                Worker::in_child(&share, out.clone())?
            };
            workers.handles.push(worker);
        }
        Ok(workers)
    }

    /// Waits up to `timeout` for the next event.
    ///
    /// # Errors
    /// A worker stopped early, or a call was invalid.
    pub fn next_event(&self, timeout: Duration) -> Result<Option<Event>, RunError> {
        let message = match self.inbox.recv_timeout(timeout) {
            Ok(message) => message,
            Err(RecvTimeoutError::Timeout) => return Ok(None),
            Err(RecvTimeoutError::Disconnected) => Message::Ended(Ok(())),
        };
        message.into_event().map(Some)
    }

    /// The unread events of stopped workers, up to time `end`.
    pub fn remaining_events(&self, end: Nanos) -> impl Iterator<Item = Event> {
        self.inbox.try_iter().filter_map(move |message| match message {
            Message::Event(event) if event.at <= end => Some(event),
            _ => None,
        })
    }

    /// Sends a command to all workers.
    ///
    /// # Errors
    /// A worker has stopped.
    pub fn send(&self, command: Command) -> io::Result<()> {
        self.handles.iter().try_for_each(|worker| worker.send(command))
    }

    /// Stops all workers and waits for them. Their last messages remain in the inbox.
    pub fn stop(&mut self) {
        for worker in &mut self.handles {
            if let Worker::Child { child, .. } = worker {
                drop(child.stdin.take());
            }
        }
        for worker in self.handles.drain(..) {
            worker.join();
        }
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Worker {
    fn on_thread(share: Share, out: Sender<Message>) -> Worker {
        let (commands, received) = unbounded_channel();
        let thread = thread::spawn(move || {
            let ended = run_share(&share, out.clone(), received);
            let _ = out.send(Message::Ended(ended));
        });
        Worker::Thread { commands, thread }
    }

    fn in_child(share: &Share, out: Sender<Message>) -> io::Result<Worker> {
        let mut child = crate::process::tenure()?.args(["claimer", CHILD_FLAG]).spawn()?;
        let stdout = child.stdout.take().ok_or_else(|| io::Error::other("the child has no stdout"))?;
        let mut stdin = child.stdin.take().ok_or_else(|| io::Error::other("the child has no stdin"))?;
        let reader = thread::spawn(move || {
            let ended = forward(BufReader::new(stdout), &out);
            let _ = out.send(Message::Ended(ended));
        });
        let line = serde_json::to_string(share)? + "\n";
        stdin.write_all(line.as_bytes())?;
        child.stdin = Some(stdin);
        Ok(Worker::Child { child, reader })
    }

    fn send(&self, command: Command) -> io::Result<()> {
        match self {
            Worker::Thread { commands, .. } => commands.send(command).map_err(io::Error::other),
            Worker::Child { child, .. } => {
                let mut stdin = child.stdin.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
                writeln!(stdin, "{}", serde_json::to_string(&command)?)
            }
        }
    }

    fn join(self) {
        match self {
            Worker::Thread { commands, thread } => {
                drop(commands);
                let _ = thread.join();
            }
            Worker::Child { mut child, reader } => {
                drop(child.stdin.take());
                let _ = reader.join();
                let _ = child.wait();
            }
        }
    }
}

/// Runs a share against its service.
fn run_share(
    share: &Share,
    out: Sender<Message>,
    commands: UnboundedReceiver<Command>,
) -> Result<(), String> {
    let access = &share.access;
    let worked = match (access.service, &access.juju) {
        (Contender::Tenure, None) => {
            run_holders(share, TenureTarget::new(access).map_err(|error| error.to_string())?, out, commands)
        }
        (Contender::Tenure, Some(login)) => {
            run_holders(share, Juju::new(access, login.clone()), out, commands)
        }
        (Contender::Etcd, _) => run_holders(share, EtcdTarget, out, commands),
        (Contender::PostgresRows, _) => run_holders(share, RowsTarget::new(access), out, commands),
    };
    worked.map_err(|error| error.to_string())
}

/// Forwards a child's events until its stdout closes.
fn forward(stdout: impl BufRead, out: &Sender<Message>) -> Result<(), String> {
    for line in stdout.lines() {
        let line = line.map_err(|error| format!("cannot read a worker's output: {error}"))?;
        let event = serde_json::from_str(&line)
            .map_err(|error| format!("a worker sent an invalid event: {error}"))?;
        if out.send(Message::Event(event)).is_err() {
            break;
        }
    }
    Ok(())
}

/// The main function of a worker process. Reads a share from stdin, runs it until stdin closes, and
/// writes events to stdout.
///
/// # Errors
/// The share cannot be read or run.
pub fn child() -> Result<(), String> {
    let mut line = String::new();
    io::stdin()
        .lock()
        .read_line(&mut line)
        .map_err(|error| format!("cannot read the worker's share: {error}"))?;
    let share: Share =
        serde_json::from_str(&line).map_err(|error| format!("the worker's share is invalid: {error}"))?;
    let (commands, received) = unbounded_channel();
    thread::spawn(move || {
        let mut parsed = io::stdin().lines().map_while(|line| serde_json::from_str(&line.ok()?).ok());
        parsed.try_for_each(|command| commands.send(command))
    });
    let (out, inbox) = mpsc::channel();
    let writer = thread::spawn(move || write_events(&inbox));
    let worked = run_share(&share, out, received);
    let _ = writer.join();
    worked
}

/// Writes events as lines, and flushes whenever there is none left to write.
fn write_events(inbox: &Receiver<Message>) -> io::Result<()> {
    let mut stdout = BufWriter::with_capacity(64 * 1024, io::stdout().lock());
    while let Ok(first) = inbox.recv() {
        for message in std::iter::once(first).chain(inbox.try_iter()) {
            if let Message::Event(event) = message {
                serde_json::to_writer(&mut stdout, &event)?;
                stdout.write_all(b"\n")?;
            }
        }
        stdout.flush()?;
    }
    Ok(())
}
