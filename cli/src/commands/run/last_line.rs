//! For `--report-messages`: copies the command's stderr to ours, and keeps its last line.
//!
//! A thread of `tenure` copies, so a stderr that blocks delays only the command. The guardian merely
//! hands the pipe over.

use std::fs::File;
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsFd;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use tokio::sync::watch;

/// How much of a line a report can have, as in the libraries.
const MESSAGE_BYTES_MAX: usize = 200;
/// How much of a line is kept. A secret must be whole to be recognized.
const LINE_BYTES_MAX: usize = 4_096;
/// How long a report waits for the rest of the output. The leases are still held meanwhile.
const READ_WITHIN: Duration = Duration::from_secs(1);
/// How long the run then waits until a slow stderr has taken that rest.
const COPY_WITHIN: Duration = Duration::from_secs(10);

/// The last line that is not blank. The channel closes at the end of the output.
#[derive(Clone)]
pub(super) struct LastLine(watch::Receiver<Vec<u8>>);

impl LastLine {
    /// Starts to copy, and returns the stderr for the command.
    pub(super) fn start() -> io::Result<(LastLine, PipeWriter)> {
        let (reader, writer) = io::pipe()?;
        // With the lock of `io::stderr`, a blocked copy would block our own messages.
        let stderr = File::from(io::stderr().as_fd().try_clone_to_owned()?);
        let (sender, receiver) = watch::channel(Vec::new());
        std::thread::Builder::new()
            .name("stderr".to_owned())
            .spawn(move || copy(reader, &stderr, &sender))?;
        Ok((LastLine(receiver), writer))
    }

    /// The line for a report. Call it when the process tree is empty.
    pub(super) async fn message(&mut self) -> Option<String> {
        self.wait_for_end(READ_WITHIN).await;
        let line = input::secret::hidden(String::from_utf8_lossy(&self.0.borrow()).trim()).to_string();
        (!line.is_empty()).then(|| line[..line.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned())
    }

    /// Waits until all output is copied.
    pub(super) async fn finish(mut self) {
        self.wait_for_end(COPY_WITHIN).await;
    }

    async fn wait_for_end(&mut self, within: Duration) {
        let _ = tokio::time::timeout(within, async { while self.0.changed().await.is_ok() {} }).await;
    }
}

fn copy(mut pipe: PipeReader, stderr: &File, last: &watch::Sender<Vec<u8>>) {
    // As large as a pipe, so that one read gets the end of the output although stderr blocks.
    let mut buffer = vec![0; 64 * 1024];
    let mut line = Vec::new();
    loop {
        let bytes = match pipe.read(&mut buffer) {
            Ok(length @ 1..) => &buffer[..length],
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            _ => return,
        };
        // A progress bar ends its lines with a carriage return.
        for part in bytes.split_inclusive(|byte| matches!(byte, b'\n' | b'\r')) {
            line.extend(part.iter().take(LINE_BYTES_MAX - line.len()));
            if !line.trim_ascii().is_empty() {
                last.send_modify(|last| last.clone_from(&line));
            }
            if matches!(part.last(), Some(b'\n' | b'\r')) {
                line.clear();
            }
        }
        write_all(stderr, bytes);
    }
}

/// Writes all bytes, even if stderr is non-blocking. If stderr is closed, the bytes are dropped.
fn write_all(mut stderr: &File, mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match stderr.write(bytes) {
            Ok(length @ 1..) => bytes = &bytes[length..],
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                let _ = poll(&mut [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)], PollTimeout::NONE);
            }
            _ => return,
        }
    }
}
