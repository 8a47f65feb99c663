//! A member's data folder on a real disk, and its expected contents.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lease::Token;
use replica::log::{self, CutKind, Disk, ExpectedContents, Folder, Identity, LogContents, OpenError};
use replica::{Backup, MemberStorage, Options, SnapshotError, StartError};

use crate::common::*;
use crate::log_support::payloads;

/// Runs one incarnation of a member in its own runtime. Dropping the runtime waits for a snapshot
/// in progress, so that it cannot interfere with the next incarnation.
pub(crate) fn incarnation<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(future)
}

/// The subfolders of a data folder.
pub(crate) const SUBFOLDERS: [&str; 2] = ["log", "snapshots"];

/// A member's data folder and options.
pub(crate) struct Data {
    pub(crate) root: PathBuf,
    pub(crate) options: Options,
}

/// A file's relative path and contents.
pub(crate) type File = (String, Vec<u8>);

impl Data {
    /// Copies the folder to `root`.
    pub(crate) fn copy(&self, root: &Path) -> Data {
        let copy = Data { root: root.to_owned(), options: self.options.clone() };
        for subfolder in SUBFOLDERS {
            fs::create_dir_all(root.join(subfolder)).unwrap();
        }
        self.files().iter().for_each(|(name, bytes)| copy.put(name, bytes));
        copy
    }

    pub(crate) fn put(&self, name: &str, bytes: &[u8]) {
        fs::write(self.root.join(name), bytes).unwrap();
    }

    pub(crate) fn remove(&self, name: &str) {
        fs::remove_file(self.root.join(name)).unwrap();
    }

    /// All files, sorted by name.
    pub(crate) fn files(&self) -> Vec<File> {
        let mut files = Vec::new();
        for subfolder in SUBFOLDERS {
            for entry in fs::read_dir(self.root.join(subfolder)).unwrap() {
                let path = entry.unwrap().path();
                let name = format!("{subfolder}/{}", path.file_name().unwrap().to_str().unwrap());
                // A running member may have removed or renamed the file.
                files.extend(fs::read(path).ok().map(|bytes| (name, bytes)));
            }
        }
        files.sort();
        files
    }

    /// How many segments have been written to.
    pub(crate) fn segments(&self) -> usize {
        self.files().iter().filter(|(name, bytes)| is_written(name, bytes)).count()
    }

    /// The last segment that has been written to.
    pub(crate) fn tail(&self) -> String {
        self.files().into_iter().rfind(|(name, bytes)| is_written(name, bytes)).unwrap().0
    }

    /// Reads the log.
    pub(crate) fn log(&self) -> Result<LogContents, OpenError> {
        let identity = Identity { cluster: self.options.cluster, node: self.options.member, group: 0 };
        let options =
            log::Options { segment_bytes: 4096, expect: ExpectedContents::Log, ..log::Options::default() };
        log::read(self.disk("log"), identity, options)
    }

    /// Reads the whole state without changing any file.
    pub(crate) fn state(&self) -> Result<Backup, StartError> {
        Backup::of_survivor(&self.home())
    }

    pub(crate) fn home(&self) -> MemberStorage {
        MemberStorage {
            cluster: self.options.cluster,
            member: self.options.member,
            log_disk: self.disk("log"),
            snapshot_disk: self.disk("snapshots"),
        }
    }

    fn disk(&self, subfolder: &str) -> Arc<dyn Disk> {
        Arc::new(Folder::open(&self.root.join(subfolder)).unwrap())
    }
}

/// Whether the file is a segment with data after its header sector.
pub(crate) fn is_written(name: &str, bytes: &[u8]) -> bool {
    name.ends_with(".log") && bytes.get(512..).is_some_and(|batches| batches.iter().any(|byte| *byte != 0))
}

/// The acknowledged state: the held names with their tokens, and the log.
pub(crate) struct ExpectedState {
    held: Vec<(String, Token)>,
    log: LogContents,
    payloads: Vec<(log::LogId, Vec<u8>)>,
    index: u64,
    revision: u64,
}

impl ExpectedState {
    pub(crate) fn of(data: &Data, held: Vec<(String, Token)>) -> ExpectedState {
        let (log, state) = (data.log().unwrap(), data.state().unwrap());
        assert_eq!(
            (log.cut.clone(), state.held()),
            (None, held.len() as u64),
            "a stopped member's log is whole"
        );
        ExpectedState {
            held,
            index: state.index(),
            revision: state.revision().0,
            payloads: payloads(&log),
            log,
        }
    }

    /// Whether a log holds all that was written to it.
    pub(crate) fn is_log(&self, found: &LogContents) -> bool {
        // Damage after the last batch can look like an unacknowledged torn write.
        let cut_of_nothing = found.cut.as_ref().is_none_or(|cut| cut.kind == CutKind::Torn);
        let marks = (found.vote, found.committed, found.purged);
        cut_of_nothing
            && marks == (self.log.vote, self.log.committed, self.log.purged)
            && found.entries == self.log.entries
            && payloads(found) == self.payloads
    }

    /// Whether `found` is a strict prefix of the expected log. It may also have entries that were
    /// purged later.
    pub(crate) fn begins_with(&self, found: &LogContents) -> bool {
        let ours = &self.log.entries;
        let first = ours.first().map_or(0, |entry| entry.id.index);
        let kept = found.entries.iter().filter(|entry| entry.id.index >= first);
        found.entries.last().map(|entry| entry.id) < ours.last().map(|entry| entry.id)
            && kept.zip(ours).all(|(found, ours)| found == ours)
            && payloads(found).iter().all(|entry| entry.0.index < first || self.payloads.contains(entry))
    }

    pub(crate) fn is_state(&self, found: &Backup) -> bool {
        (found.index(), found.revision().0, found.held())
            == (self.index, self.revision, self.held.len() as u64)
    }

    /// Starts a member on `data`, and checks that it has every acknowledged grant. If it refuses to
    /// start, checks that no file changed and returns the error.
    pub(crate) fn started(&self, data: &Data) -> Result<(), String> {
        incarnation(self.start_and_look(data))
    }

    async fn start_and_look(&self, data: &Data) -> Result<(), String> {
        let before = data.files();
        let member = match start(&data.root, data.options.clone()).await {
            Ok(member) => member,
            Err(error) => {
                assert!(data.files() == before, "it refused and changed something: {error}");
                return Err(error.to_string());
            }
        };
        for (name, token) in &self.held {
            let wanted = key(name);
            let found =
                read(&member.handle(), move |table, _| table.get(&wanted).and_then(|lease| lease.grant))
                    .await;
            assert_eq!(found.map(|grant| grant.token), Some(*token), "{name}");
        }
        member.stop().await;
        Ok(())
    }
}

/// The file that an error names, and its offset if any.
pub(crate) fn place(error: &StartError) -> (String, Option<u64>) {
    match error {
        StartError::Log(error) => place_in_log(error),
        StartError::Snapshot(SnapshotError::Damaged { path, offset, .. }) => (path.clone(), Some(*offset)),
        StartError::Snapshot(SnapshotError::NoSnapshot { path }) => (path.clone(), Some(0)),
        StartError::Gap { path, .. } => (path.clone(), None),
        error => panic!("unexpected error: {error}"),
    }
}

pub(crate) fn place_in_log(error: &OpenError) -> (String, Option<u64>) {
    match error {
        OpenError::Damaged { file, offset, .. } => (file.clone(), Some(*offset)),
        OpenError::UnprovableTail(cut) => (cut.file.clone(), Some(cut.offset)),
        OpenError::WrongLength { file, found, .. } => (file.clone(), Some(*found)),
        OpenError::MissingSegment { file, .. } => (file.clone(), None),
        OpenError::NoLog { folder } => (folder.clone(), None),
        error => panic!("unexpected error: {error}"),
    }
}
