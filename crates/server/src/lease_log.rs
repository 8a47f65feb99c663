//! Writes the lease log, which records the start and end of every grant of every protocol.
//! [`juju::lease_log`] defines the format.
//!
//! Only the leader that proposed a change logs it, so it appears once across all members' logs. A
//! separate thread reads the events from the replica's ledger, and no request waits for it.
//!
//! * If the thread falls behind or a write fails, a later line says how many lines are missing.
//! * Unwritten lines are lost if the leader is killed.
//! * Timestamps are the UTC time of the write, a few milliseconds after the event.
//! * The file is rotated by [`os::rotating_file`]. Unlike Juju, it does not compress old files.
//! * Shutdown waits a limited time for the writer, and then logs the number of unwritten lines.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use juju::lease_log::{Stamp, has_line, line};
use os::rotating_file::{Bounds, RotatingFile, STOP_WITHIN};
use os::thread_join::ends_within;
use replica::{Handle, LedgerPage};
use time::OffsetDateTime;

/// Juju's limits: 30 MB per file, and ten old files.
pub(crate) const BOUNDS: Bounds = Bounds { bytes_max: 30 << 20, kept: 10 };

/// Events per read of the ledger. The replica's state is locked during a read.
const BATCH_EVENTS: usize = 256;
/// How long events accumulate, so that a busy leader does not wake the writer for each one.
const BATCH_DELAY: Duration = Duration::from_millis(10);

/// An open lease log. Dropping it flushes the remaining lines, or logs their number if the file
/// hangs.
pub(crate) struct LeaseLog {
    path: PathBuf,
    sender: Sender<WriterMessage>,
    pull: LedgerReader,
    /// The number of lines that the writer has read but not written.
    unwritten: Arc<AtomicU64>,
    writer: Option<JoinHandle<()>>,
}

/// Reads the next events from the replica's *ledger*: the events of the changes that this member
/// proposed as leader.
type LedgerReader = Arc<dyn Fn() -> LedgerPage + Send + Sync>;

/// A message to the writer. The channel stays short, because the ledger notifies only once between
/// reads.
enum WriterMessage {
    Events,
    Reopen,
    End,
}

impl LeaseLog {
    /// Opens or creates the file, and starts logging the changes that this replica makes as leader.
    ///
    /// # Errors
    /// The file cannot be opened, or the thread cannot be started.
    pub(crate) fn open(path: &Path, bounds: Bounds, replica: Handle) -> io::Result<LeaseLog> {
        let file = RotatingFile::open(path, bounds)?;
        let (sender, receiver) = channel();
        let news = sender.clone();
        // Sending fails harmlessly after the writer has stopped.
        replica.keep_ledger(Arc::new(move || drop(news.send(WriterMessage::Events))));
        LeaseLog::start(path, file, (sender, receiver), Arc::new(move || replica.pull_ledger(BATCH_EVENTS)))
    }

    fn start(
        path: &Path,
        file: RotatingFile,
        (sender, receiver): (Sender<WriterMessage>, Receiver<WriterMessage>),
        pull: LedgerReader,
    ) -> io::Result<LeaseLog> {
        let unwritten = Arc::new(AtomicU64::new(0));
        let mut writer = Writer { file, lost: 0, unwritten: Arc::clone(&unwritten) };
        let pulls = Arc::clone(&pull);
        let run = move || writer.run(&receiver, &*pulls);
        let writer = std::thread::Builder::new().name("lease-log".to_owned()).spawn(run)?;
        Ok(LeaseLog { path: path.to_owned(), sender, pull, unwritten, writer: Some(writer) })
    }

    /// Reopens the file after an external rotation.
    pub(crate) fn reopen(&self) {
        drop(self.sender.send(WriterMessage::Reopen));
    }

    /// Drains the ledger and stops the writer. If that times out, returns the number of unwritten
    /// lines.
    fn end(&mut self, within: Duration) -> u64 {
        drop(self.sender.send(WriterMessage::End));
        let Some(writer) = self.writer.take() else { return 0 };
        if ends_within(&writer, within) {
            let _ = writer.join();
            return 0;
        }
        let mut unwritten = self.unwritten.load(Ordering::Relaxed);
        loop {
            let led = (self.pull)();
            unwritten += led.missed + led.events.iter().filter(|event| has_line(event)).count() as u64;
            if !led.more {
                return unwritten;
            }
        }
    }
}

impl Drop for LeaseLog {
    fn drop(&mut self) {
        let unwritten = self.end(STOP_WITHIN);
        if unwritten > 0 {
            let path = self.path.display();
            tracing::error!(%path, unwritten, "the lease log's file hangs: stopping anyway; {unwritten} lines may never be written");
        }
    }
}

struct Writer {
    file: RotatingFile,
    /// Lost lines that the log has not yet reported.
    lost: u64,
    /// `lost`, plus the lines that are being written.
    unwritten: Arc<AtomicU64>,
}

impl Writer {
    fn run(&mut self, receiver: &Receiver<WriterMessage>, pull: &dyn Fn() -> LedgerPage) {
        loop {
            match receiver.recv() {
                Ok(WriterMessage::Events) => {
                    std::thread::sleep(BATCH_DELAY);
                    self.write_all(pull);
                }
                Ok(WriterMessage::Reopen) => self.file.reopen(),
                Ok(WriterMessage::End) | Err(_) => return self.write_all(pull),
            }
        }
    }

    fn write_all(&mut self, pull: &dyn Fn() -> LedgerPage) {
        loop {
            let led = pull();
            let more = led.more;
            self.write(&led, OffsetDateTime::now_utc());
            if !more {
                return;
            }
        }
    }

    fn write(&mut self, led: &LedgerPage, at: OffsetDateTime) {
        self.lost += led.missed;
        // Publish the count before formatting, so that a shutdown in the meantime counts these
        // lines as unwritten.
        let unwritten = self.lost + led.events.iter().filter(|event| has_line(event)).count() as u64;
        self.unwritten.store(unwritten, Ordering::Relaxed);
        let mut lines = Vec::with_capacity(led.events.len() + 1);
        let at = Stamp(at);
        if self.lost > 0 {
            lines.push(format!(
                "{at} missing {} lines: this log could not keep up, or not be written",
                self.lost
            ));
        }
        lines.extend(led.events.iter().filter_map(|event| line(event, &at)));
        if lines.is_empty() {
            return;
        }
        self.lost = if self.file.write(lines.join("\n")) { 0 } else { unwritten };
        self.unwritten.store(self.lost, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::os::unix::fs::OpenOptionsExt;
    use std::sync::Mutex;

    use lease::{Event, EventKind, Holder, Key, Name, Namespace, Revision, Token};

    use super::*;

    fn granted(namespace: &str, name: &str, holder: &str) -> Event {
        let key = Key { namespace: Namespace::parse(namespace).unwrap(), name: Name::parse(name).unwrap() };
        let (holder, token) = (Holder::parse(holder).unwrap(), Token::from_u64(7));
        Event {
            revision: Revision(1),
            what: EventKind::Granted { key, holder, token, confirmed: true, value: None },
        }
    }

    fn led(names: &[&str], missed: u64) -> LedgerPage {
        LedgerPage { events: names.iter().map(|name| granted("n", name, "h")).collect(), missed, more: false }
    }

    #[test]
    fn missing_lines_are_reported_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lease.log");
        let mut writer =
            Writer { file: RotatingFile::open(&path, BOUNDS).unwrap(), lost: 0, unwritten: Arc::default() };
        writer.write(&led(&["a"], 0), OffsetDateTime::UNIX_EPOCH);
        writer.write(&led(&[], 3), OffsetDateTime::UNIX_EPOCH);
        writer.write(&led(&["b", "c"], 2), OffsetDateTime::UNIX_EPOCH);
        let text = std::fs::read_to_string(&path).unwrap();
        let said: Vec<&str> = text.lines().map(|line| &line[27..40]).collect();
        assert_eq!(
            said,
            ["claimed \":n#a", "missing 3 lin", "missing 2 lin", "claimed \":n#b", "claimed \":n#c"]
        );
        // If writes fail, the count of lost lines accumulates.
        let full = Path::new("/dev/full");
        let mut writer =
            Writer { file: RotatingFile::open(full, BOUNDS).unwrap(), lost: 0, unwritten: Arc::default() };
        writer.write(&led(&["a", "b"], 0), OffsetDateTime::UNIX_EPOCH);
        writer.write(&led(&["c"], 4), OffsetDateTime::UNIX_EPOCH);
        assert_eq!(writer.lost, 7);
    }

    #[test]
    fn stop_times_out_and_counts_unwritten_lines() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lease.log");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
        let nonblocking = nix::fcntl::OFlag::O_NONBLOCK.bits();
        let reader = std::fs::OpenOptions::new().read(true).custom_flags(nonblocking).open(&path).unwrap();
        // One batch is larger than the pipe's buffer.
        let many = vec!["a"; 20_000];
        let batches = Mutex::new(vec![led(&["z", "z"], 5), led(&many, 0)]);
        let pull = move || {
            let mut batches = batches.lock().unwrap();
            let next = batches.pop().unwrap_or_else(|| led(&[], 0));
            LedgerPage { more: !batches.is_empty(), ..next }
        };
        let file = RotatingFile::open(&path, BOUNDS).unwrap();
        let mut log = LeaseLog::start(&path, file, channel(), Arc::new(pull)).unwrap();
        log.sender.send(WriterMessage::Events).unwrap();
        while log.unwritten.load(Ordering::Relaxed) == 0 {
            std::thread::yield_now();
        }
        assert_eq!(log.end(Duration::from_millis(300)), 20_000 + 5 + 2);
        assert_eq!(log.end(Duration::from_secs(60)), 0, "a second stop returns immediately");
        // The writer's write fails, and it ends.
        drop(reader);
    }

    #[test]
    fn stop_flushes_and_the_file_rotates() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lease.log");
        let bounds = Bounds { bytes_max: 100, kept: 10 };
        let mut writer =
            Writer { file: RotatingFile::open(&path, bounds).unwrap(), lost: 0, unwritten: Arc::default() };
        let left = RefCell::new((0..13).collect::<Vec<u64>>());
        let pull = || {
            let mut left = left.borrow_mut();
            let next = left.remove(0);
            LedgerPage { more: !left.is_empty(), ..led(&[&format!("lease-{next}"), "x"], 0) }
        };
        let (sender, receiver) = channel();
        sender.send(WriterMessage::End).unwrap();
        writer.run(&receiver, &pull);
        let read = |age: usize| {
            let aside = if age > 1 { format!("lease.log.older.{age}") } else { "lease.log.older".to_owned() };
            std::fs::read_to_string(folder.path().join(aside)).unwrap()
        };
        // Two lines exceed the size limit, so each batch gets its own file. Ten files are kept.
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 11);
        for age in 1..=10 {
            assert!(read(age).contains(&format!(":n#lease-{}#", 13 - age)), "{age}: {}", read(age));
        }
    }
}
