//! The audit log: one JSON object per line, for refusals and for all changes except extends
//! without a value. Such extends are frequent, and only prolong a grant that is already logged.
//!
//! ```text
//! {"at":"2026-11-26T18:47:00.123Z","who":"mysql/0","role":"unit","by":"token 00…",
//!  "from":"10.0.0.7:4242","verb":"claim","namespace":"prod","name":"mysql","holder":"mysql/0",
//!  "outcome":"granted","token":"41"}
//! ```
//!
//! `token` is a grant's fencing token, never a secret. Client text is escaped, including invisible
//! and bidirectional characters, so that a name cannot forge an entry.
//!
//! A dedicated thread writes the file. If it falls behind or a write fails, lines are dropped and
//! the next line reports how many. The file rotates at its size limit ([`os::rotating_file`]).
//! To rotate it manually, rename it and send SIGHUP. Shutdown waits a limited time for queued
//! lines.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use lease::{EscapedText, Role, Token};
use os::rotating_file::{Bounds, RotatingFile, STOP_WITHIN};
use os::thread_join::ends_within;
use serde::Serialize;

use super::{AuthFailure, Caller, Operation, Scope};
use crate::tls;

/// Maximum characters of one text field.
const TEXT_CHARS_MAX: usize = 256;
/// Maximum number of queued lines.
const WAITING_MAX: usize = 16_384;

/// An audit log. Dropping it flushes the queue, or logs the number of unwritten lines if the file
/// hangs.
#[derive(Debug)]
pub struct Audit {
    path: PathBuf,
    lines: Option<SyncSender<Message>>,
    state: Arc<WriterState>,
    writer: Option<JoinHandle<()>>,
}

enum Message {
    Line(String, LineKind),
    /// Wakes the writer to check [`WriterState`].
    Wake,
}

#[derive(Clone, Copy)]
enum LineKind {
    Entry,
    /// A `dropped` line, which reports this many lost entries.
    Dropped(u64),
}

impl LineKind {
    /// The number of entries that the line represents.
    fn entries(self) -> u64 {
        match self {
            LineKind::Entry => 1,
            LineKind::Dropped(count) => count,
        }
    }
}

/// State shared with the writer outside the queue, which may be full.
#[derive(Debug, Default)]
struct WriterState {
    /// Entries lost since the last `dropped` line.
    dropped: AtomicU64,
    /// Entries lost since the start.
    lost: AtomicU64,
    /// Entries that are queued or being written. A `dropped` line counts as the number it reports.
    waiting: AtomicU64,
    /// The file must be reopened before the next line.
    reopen: AtomicBool,
}

/// One entry of the audit log.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Entry {
    at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    who: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<SocketAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verb: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    holder: Option<String>,
    /// A description of the change, for example which token was revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    what: Option<String>,
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    why: Option<String>,
    /// In a summary entry: the number of failures or refusals that have no entry of their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_out: Option<u64>,
    /// Whether the second log gets a copy.
    #[serde(skip)]
    pub(super) is_administrative: bool,
}

impl Entry {
    /// The entry for an operation of a caller.
    pub(crate) fn of(caller: &Caller, verb: Operation, scope: Scope<'_>) -> Entry {
        let (namespace, name, holder) = match scope {
            Scope::Cluster => (None, None, None),
            Scope::Namespace(namespace) | Scope::Prefix { namespace, .. } => (namespace, None, None),
            Scope::Lease { namespace, name, holder } => (Some(namespace), Some(name), holder),
        };
        Entry {
            who: Some(truncated(&caller.principal.name)),
            role: Some(caller.principal.role.as_str()),
            by: Some(caller.principal.source.to_string()),
            from: caller.peer,
            verb: Some(verb.as_str()),
            namespace: namespace.map(truncated),
            name: name.map(truncated),
            holder: holder.map(truncated),
            is_administrative: verb.is_administrative(),
            ..Entry::default()
        }
    }

    /// The entry for a failed authentication.
    pub(crate) fn of_unknown(peer: Option<SocketAddr>, why: AuthFailure) -> Entry {
        Entry { from: peer, outcome: "unauthenticated", why: Some(why.to_string()), ..Entry::default() }
    }

    /// The summary entry for omitted authentication failures.
    pub(crate) fn of_left_out(left_out: u64) -> Entry {
        Entry { outcome: "unauthenticated", left_out: Some(left_out), ..Entry::default() }
    }

    /// The summary entry for the omitted refusals of one principal, or of several if `who` is
    /// `None`.
    pub(crate) fn of_refused(who: Option<(&str, Role)>, outcome: &'static str, left_out: u64) -> Entry {
        Entry {
            who: who.map(|(name, _)| truncated(name)),
            role: who.map(|(_, role)| role.as_str()),
            outcome,
            left_out: Some(left_out),
            ..Entry::default()
        }
    }

    /// Adds a description of the change.
    pub(crate) fn about(self, what: impl ToString) -> Entry {
        Entry { what: Some(truncated(&what.to_string())), ..self }
    }

    /// Adds the outcome.
    pub(crate) fn with(self, outcome: &'static str, token: Option<Token>) -> Entry {
        Entry { outcome, token: token.map(|token| token.to_string()), ..self }
    }
}

/// Escapes unvalidated client text and truncates it to the length of the longest valid name.
fn truncated(text: &str) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}… ({} bytes)", EscapedText(&text[..end]), text.len()),
        None => EscapedText(text).to_string(),
    }
}

impl Audit {
    /// Opens or creates the file for appending. It rotates at `bytes_max` bytes.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn open(path: &Path, bytes_max: u64) -> io::Result<Audit> {
        let file = RotatingFile::open(path, Bounds { bytes_max, kept: 1 })?;
        let (lines, waiting) = sync_channel(WAITING_MAX);
        let state = Arc::new(WriterState::default());
        let shared = Arc::clone(&state);
        let write = move || write(&waiting, file, &shared);
        let writer = std::thread::Builder::new().name("audit".to_owned()).spawn(write)?;
        Ok(Audit { path: path.to_owned(), lines: Some(lines), state, writer: Some(writer) })
    }

    /// Opens `PATH.admin`, the log of administrative changes. Returns `None` if `path` is no ordinary
    /// file, such as `/dev/stdout`. A failure is only logged, because the first log has the same entries.
    pub fn open_administrative(path: &Path, bytes_max: u64) -> Option<Audit> {
        if path.starts_with("/dev") || path.starts_with("/proc") || !path.is_file() {
            return None;
        }
        let path = path.with_added_extension("admin");
        let warn = |error: &io::Error| {
            let path = path.display();
            tracing::warn!(%path, %error, "cannot open the second audit log: let the member create files in its folder");
        };
        Audit::open(&path, bytes_max).inspect_err(warn).ok()
    }

    /// Queues an entry without blocking.
    pub(crate) fn write(&self, entry: Entry) {
        let entry = Entry { at: tls::instant_now(), ..entry };
        let dropped = self.state.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            self.send(Message::Line(dropped_line(&entry.at, dropped), LineKind::Dropped(dropped)));
        }
        match serde_json::to_string(&entry).map(input::json::escape) {
            Ok(line) => self.send(Message::Line(line, LineKind::Entry)),
            Err(error) => debug_assert!(false, "an entry is always JSON: {error}"),
        }
    }

    /// Makes the writer reopen the file before the next line. Never blocks. The request is a flag,
    /// so a full queue cannot lose it.
    pub(crate) fn reopen(&self) {
        self.state.reopen.store(true, Ordering::Release);
        self.send(Message::Wake);
    }

    /// The number of entries lost since the start.
    pub(crate) fn lost(&self) -> u64 {
        self.state.lost.load(Ordering::Relaxed)
    }

    fn send(&self, message: Message) {
        let Some(to) = &self.lines else { return };
        let Message::Line(_, kind) = message else { return drop(to.try_send(message)) };
        // Increment before sending, because the writer may decrement at once.
        self.state.waiting.fetch_add(kind.entries(), Ordering::Relaxed);
        if to.try_send(message).is_err() {
            self.state.lose(kind);
        }
    }

    /// Flushes the queue and stops the writer. Returns the number of lines still unwritten after
    /// `within`.
    fn end(&mut self, within: Duration) -> u64 {
        // Closing the channel makes the writer exit after the last line.
        self.lines = None;
        let Some(writer) = self.writer.take() else { return 0 };
        if ends_within(&writer, within) {
            let _ = writer.join();
            0
        } else {
            self.state.waiting.load(Ordering::Relaxed) + self.state.dropped.load(Ordering::Relaxed)
        }
    }
}

impl WriterState {
    /// Moves a line from `waiting` to `dropped`. `dropped` is raised first, so that its entries are
    /// always in at least one of the counters.
    fn lose(&self, kind: LineKind) {
        if matches!(kind, LineKind::Entry) {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
        let lines = kind.entries();
        self.dropped.fetch_add(lines, Ordering::Relaxed);
        self.waiting.fetch_sub(lines, Ordering::Relaxed);
    }
}

impl Drop for Audit {
    fn drop(&mut self) {
        let unwritten = self.end(STOP_WITHIN);
        if unwritten > 0 {
            let path = self.path.display();
            tracing::error!(%path, unwritten, "the audit log's file hangs: stopping anyway; {unwritten} lines may never be written");
        }
    }
}

fn write(waiting: &Receiver<Message>, mut file: RotatingFile, state: &WriterState) {
    while let Ok(message) = waiting.recv() {
        if state.reopen.swap(false, Ordering::AcqRel) {
            file.reopen();
        }
        if let Message::Line(line, kind) = message {
            if file.write(line) {
                state.waiting.fetch_sub(kind.entries(), Ordering::Relaxed);
            } else {
                state.lose(kind);
            }
        }
    }
    let dropped = state.dropped.load(Ordering::Relaxed);
    // `file` reports a failed write in the server log. Subtract only after the write, so that the
    // dropped lines still count as unwritten if it hangs.
    if dropped > 0 && file.write(dropped_line(&tls::instant_now(), dropped)) {
        state.dropped.fetch_sub(dropped, Ordering::Relaxed);
    }
}

fn dropped_line(at: &str, lines: u64) -> String {
    format!("{{\"at\":\"{at}\",\"outcome\":\"dropped\",\"lines\":{lines}}}")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::OpenOptionsExt;

    use super::*;
    use crate::identity::Principal;

    fn lines(path: &Path) -> Vec<serde_json::Value> {
        let text = std::fs::read_to_string(path).unwrap();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn until(mut is_so: impl FnMut() -> bool) {
        let began = std::time::Instant::now();
        while !is_so() {
            assert!(began.elapsed() < Duration::from_secs(20), "timed out");
            std::thread::yield_now();
        }
    }

    #[test]
    fn entry_has_all_fields_and_names_cannot_forge_entries() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.jsonl");
        let caller = Caller::new(Principal::anyone(), Some("127.0.0.1:9".parse().unwrap()));
        let forged = "a\n{\"who\":\"root\"}\u{202e}";
        let scope = Scope::Lease { namespace: "n", name: forged, holder: Some("h") };
        let audit = Audit::open(&path, u64::MAX).unwrap();
        audit.write(Entry::of(&caller, Operation::Claim, scope).with("granted", Some(Token::from_u64(41))));
        drop(audit);
        let [line] = &lines(&path)[..] else { panic!("one line") };
        assert_eq!(line["who"], "anyone");
        assert_eq!(
            (&line["verb"], &line["outcome"], &line["token"]),
            (&"claim".into(), &"granted".into(), &"41".into())
        );
        assert_eq!(line["name"], "a\\n{\"who\":\"root\"}\\u{202e}");
        assert_eq!(line["from"], "127.0.0.1:9");
        assert!(line["at"].as_str().unwrap().ends_with('Z'), "{line}");
    }

    #[test]
    fn renamed_file_is_recreated_on_reopen() {
        let folder = tempfile::tempdir().unwrap();
        let (path, old) = (folder.path().join("audit.jsonl"), folder.path().join("old"));
        let audit = Audit::open(&path, u64::MAX).unwrap();
        audit.write(Entry::of_unknown(None, AuthFailure::Nothing));
        // Wait for the write, because queued lines would go to the new file.
        until(|| std::fs::metadata(&path).unwrap().len() > 0);
        std::fs::rename(&path, &old).unwrap();
        audit.reopen();
        audit.write(Entry::of_unknown(None, AuthFailure::Nameless));
        drop(audit);
        assert_eq!(lines(&old)[0]["why"], "neither a token nor a certificate");
        assert_eq!(lines(&path)[0]["outcome"], "unauthenticated");
        let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&path).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn reopen_works_with_a_full_queue() {
        let folder = tempfile::tempdir().unwrap();
        let (path, old) = (folder.path().join("audit.jsonl"), folder.path().join("old"));
        // An unread pipe blocks the writer.
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
        let nonblocking = nix::fcntl::OFlag::O_NONBLOCK.bits();
        let mut reader = std::fs::OpenOptions::new();
        let mut reader = reader.read(true).custom_flags(nonblocking).open(&path).unwrap();
        let audit = Audit::open(&path, u64::MAX).unwrap();
        while audit.state.dropped.load(Ordering::Relaxed) == 0 {
            audit.write(Entry::of_left_out(1));
        }
        std::fs::rename(&path, &old).unwrap();
        audit.reopen();
        // The pipe reaches EOF when the writer switches to the new file.
        let mut bytes = [0; 4_096];
        until(|| match io::Read::read(&mut reader, &mut bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => false,
            read => read.unwrap() == 0,
        });
        drop(audit);
        assert!(lines(&path).len() > WAITING_MAX / 2, "the queued lines are in the new file");
    }

    /// The `dropped` line can itself be lost, for example while the disk stays full.
    #[test]
    fn lost_lines_are_each_counted_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.jsonl");
        // Every write to /dev/full fails like a write to a full disk.
        std::os::unix::fs::symlink("/dev/full", &path).unwrap();
        let audit = Audit::open(&path, u64::MAX).unwrap();
        let lost = |audit: &Audit| audit.state.dropped.load(Ordering::Relaxed);
        for count in 1..=5 {
            audit.write(Entry::of_left_out(1));
            until(|| lost(&audit) == count);
        }
        assert_eq!(audit.lost(), 5);
        std::fs::remove_file(&path).unwrap();
        audit.reopen();
        audit.write(Entry::of_left_out(7));
        drop(audit);
        let lines = lines(&path);
        assert_eq!((&lines[0]["outcome"], &lines[0]["lines"]), (&"dropped".into(), &5.into()), "{lines:?}");
        assert_eq!((lines.len(), &lines[1]["left_out"]), (2, &7.into()), "{lines:?}");
    }

    #[test]
    fn shutdown_times_out_on_a_hung_file_and_counts_unwritten_lines() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.jsonl");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
        let nonblocking = nix::fcntl::OFlag::O_NONBLOCK.bits();
        let reader = std::fs::OpenOptions::new().read(true).custom_flags(nonblocking).open(&path).unwrap();
        let mut audit = Audit::open(&path, u64::MAX).unwrap();
        let mut given = 0;
        while audit.state.dropped.load(Ordering::Relaxed) == 0 {
            audit.write(Entry::of_left_out(1));
            given += 1;
        }
        let unwritten = audit.end(Duration::from_millis(100));
        assert!((WAITING_MAX as u64..given).contains(&unwritten), "{unwritten} of {given}");
        assert_eq!(audit.end(Duration::from_secs(60)), 0, "a second call neither waits nor reports");
        // This makes the blocked write fail, so the writer exits.
        drop(reader);
    }

    #[test]
    fn file_rotates_at_its_limit_and_one_old_file_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit.jsonl");
        let bound = 2_000;
        let audit = Audit::open(&path, bound).unwrap();
        (0..100).for_each(|left_out| audit.write(Entry::of_left_out(left_out)));
        drop(audit);
        let names = |entry: io::Result<std::fs::DirEntry>| entry.unwrap().file_name().into_string().unwrap();
        let mut files: Vec<String> = std::fs::read_dir(folder.path()).unwrap().map(names).collect();
        files.sort();
        assert_eq!(files, ["audit.jsonl", "audit.jsonl.older"]);
        let old = folder.path().join("audit.jsonl.older");
        let size = |path: &Path| std::fs::metadata(path).unwrap().len();
        assert!((bound..bound + 200).contains(&size(&old)) && size(&path) < bound);
        // The two files hold the newest lines, without gaps.
        let kept: Vec<u64> = [&old, &path]
            .iter()
            .flat_map(|file| lines(file))
            .map(|line| line["left_out"].as_u64().unwrap())
            .collect();
        assert_eq!(kept, (100 - kept.len() as u64..100).collect::<Vec<_>>());
        let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&path).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
    }
}
