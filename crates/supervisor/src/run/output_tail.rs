//! Copies a job's output to ours, and keeps its end for the report of a failure.
//!
//! A thread of `tenure` copies, so an output that blocks delays only the command. The guardian merely
//! hands the pipes over.

use std::fs::File;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::time::Duration;

use api::rules::OUTPUT_BYTES_MAX;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use tokio::sync::watch;
use tokio::time::timeout;

use super::signals::Signals;

/// How much of the last line a reason can have, as in the libraries.
const MESSAGE_BYTES_MAX: usize = 200;
/// More than the cluster keeps, because a secret must be whole to be recognized.
const TAIL_BYTES_MAX: usize = 2 * OUTPUT_BYTES_MAX;
/// How long a report waits for the rest of the output. The leases are still held meanwhile.
const READ_WITHIN: Duration = Duration::from_secs(1);
/// After a signal or a stop, how long the run still waits until a slow reader has taken that rest.
const COPY_WITHIN: Duration = Duration::from_secs(10);

/// The end of a command's output.
#[derive(Default)]
struct Tails {
    all: Vec<u8>,
    stderr: Vec<u8>,
}

/// What a report can say about a failure, without the secrets that Tenure knows.
pub(super) struct Output {
    pub(super) text: String,
    /// That of stderr.
    pub(super) last_line: Option<String>,
}

pub(super) struct OutputTail {
    /// The channel closes when the copy has ended.
    tail: watch::Receiver<Tails>,
    /// Closing it ends the copy once the pipes are empty. They need not end: a process outside the
    /// job, such as the master of ssh, can keep them open.
    is_running: Option<PipeWriter>,
}

/// A pipe from the command, and where its bytes go.
struct Stream {
    pipe: PipeReader,
    target: File,
    is_stderr: bool,
}

impl OutputTail {
    /// Starts to copy to `targets`, of which stderr is the first, and returns a file for the command in place of each.
    pub(super) fn start(targets: &[BorrowedFd<'_>]) -> io::Result<(OutputTail, Vec<File>)> {
        let mut streams = Vec::new();
        let mut files = Vec::new();
        for target in targets {
            let (pipe, writer) = io::pipe()?;
            // As its own reader, the command gets no SIGPIPE in its cleanup if `tenure` is killed.
            files.push(
                File::options()
                    .read(true)
                    .write(true)
                    .open(format!("/proc/self/fd/{}", writer.as_raw_fd()))?,
            );
            // With the lock of `io::stderr`, a blocked copy would block our own messages.
            let target = target.try_clone_to_owned()?.into();
            streams.push(Stream { pipe, target, is_stderr: streams.is_empty() });
        }
        let (stop, is_running) = io::pipe()?;
        let (sender, tail) = watch::channel(Tails::default());
        std::thread::Builder::new().name("output".to_owned()).spawn(move || copy(streams, &stop, &sender))?;
        Ok((OutputTail { tail, is_running: Some(is_running) }, files))
    }

    /// Call it when the process tree is empty.
    pub(super) async fn output(&mut self) -> Output {
        let _ = timeout(READ_WITHIN, self.end()).await;
        let text = |bytes: &[u8]| input::secret::hidden(&String::from_utf8_lossy(bytes)).into_owned();
        let tails = self.tail.borrow();
        Output { text: text(&tails.all), last_line: last_line(&text(&tails.stderr)) }
    }

    /// Waits until all output is copied, as the command itself would have waited for its reader.
    pub(super) async fn finish(mut self, was_stopped: bool, signals: &mut Signals) {
        if !was_stopped && !signals.has_ended {
            tokio::select! {
                () = self.end() => return,
                _ = signals.interruption() => {}
            }
        }
        let _ = timeout(COPY_WITHIN, self.end()).await;
    }

    async fn end(&mut self) {
        self.is_running = None;
        while self.tail.changed().await.is_ok() {}
    }
}

/// The start of the last line that is not blank. A progress bar ends its lines with a carriage return.
fn last_line(text: &str) -> Option<String> {
    let line = text.rsplit(['\n', '\r']).map(str::trim).find(|line| !line.is_empty())?;
    Some(line[..line.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned())
}

fn copy(mut streams: Vec<Stream>, stop: &PipeReader, tail: &watch::Sender<Tails>) {
    // As large as a pipe, so that one read gets the end of the output although its target blocks.
    let mut buffer = vec![0; 64 * 1024];
    while !streams.is_empty() {
        let files = streams.iter().map(|stream| stream.pipe.as_fd()).chain([stop.as_fd()]);
        let mut polled: Vec<_> = files.map(|file| PollFd::new(file, PollFlags::POLLIN)).collect();
        if poll(&mut polled, PollTimeout::NONE).is_err() {
            continue;
        }
        let ready: Vec<_> = polled.iter().map(|file| file.any() == Some(true)).collect();
        if !ready[..streams.len()].contains(&true) {
            return;
        }
        let mut ready = ready.into_iter();
        streams.retain_mut(|stream| ready.next() == Some(false) || stream.pass_on(&mut buffer, tail));
    }
}

impl Stream {
    /// Copies what one read gets. Returns false at the end.
    fn pass_on(&mut self, buffer: &mut [u8], tail: &watch::Sender<Tails>) -> bool {
        let bytes = match self.pipe.read(buffer) {
            Ok(length @ 1..) => &buffer[..length],
            result => return result.is_err_and(|error| error.kind() == ErrorKind::Interrupted),
        };
        tail.send_modify(|Tails { all, stderr }| {
            for tail in [Some(all), self.is_stderr.then_some(stderr)].into_iter().flatten() {
                tail.extend_from_slice(bytes);
                tail.drain(..tail.len().saturating_sub(TAIL_BYTES_MAX));
            }
        });
        write_all(&self.target, bytes);
        true
    }
}

/// Writes all bytes, even if the target is non-blocking. If it is closed, the bytes are dropped.
fn write_all(mut target: &File, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match target.write(bytes) {
            Ok(length @ 1..) => bytes = &bytes[length..],
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                let _ = poll(&mut [PollFd::new(target.as_fd(), PollFlags::POLLOUT)], PollTimeout::NONE);
            }
            _ => return,
        }
    }
}
