//! Failpoints, with which tests kill this process or observe the order of its syncs.
//!
//! A *step* is one change to the file system, made by [`files`](super::files) or by the replica on
//! a [`disk`](super::files::disk). Tests iterate over the steps by number, so a new step is covered
//! without a new test. In builds with the feature `failpoints`, two variables control this:
//!
//! * `TENURE_TEST_KILLED_AT=N`: the process kills itself just before step N, counted from 1. Only
//!   the first eight consecutive steps on one file count, because the log takes many writes to fill
//!   a new file with zeros.
//! * `TENURE_TEST_STEPS=FILE`: each step's name and paths are appended to FILE, separated by tabs.

#[cfg(feature = "failpoints")]
pub(crate) use on::FailpointDisk;
#[cfg(feature = "failpoints")]
pub use on::step;

/// Announces the step `name` on `paths`. Does nothing in a release build.
#[cfg(not(feature = "failpoints"))]
#[inline(always)]
pub fn step(_name: &str, _paths: &[&std::path::Path]) {}

#[cfg(feature = "failpoints")]
mod on {
    use std::fs::OpenOptions;
    use std::io::{self, Write as _};
    use std::path::{Path, PathBuf};
    use std::sync::{Mutex, PoisonError};

    use replica::log::{Disk, Folder, LogFile};

    const KILLED_AT: &str = "TENURE_TEST_KILLED_AT";
    const STEPS: &str = "TENURE_TEST_STEPS";

    /// The maximum number of consecutive steps on one file that count.
    const IN_A_ROW_MAX: u32 = 8;

    /// The steps taken so far.
    struct Steps {
        count: u64,
        /// The file that was changed last, and how often in a row.
        last: (Option<PathBuf>, u32),
    }

    static STEPS_SO_FAR: Mutex<Steps> = Mutex::new(Steps { count: 0, last: (None, 0) });

    impl Steps {
        /// The number of the next step, or `None` if it does not count.
        fn next(&mut self, path: &Path) -> Option<u64> {
            if self.last.0.as_deref() == Some(path) {
                self.last.1 += 1
            } else {
                self.last = (Some(path.to_owned()), 1)
            }
            let counts = self.last.1 <= IN_A_ROW_MAX;
            self.count += u64::from(counts);
            counts.then_some(self.count)
        }
    }

    /// Announces the step `name` on `paths`.
    pub fn step(name: &str, paths: &[&Path]) {
        let path = paths.last().copied().unwrap_or(Path::new(""));
        let number = STEPS_SO_FAR.lock().unwrap_or_else(PoisonError::into_inner).next(path);
        if let Some(file) = std::env::var_os(STEPS) {
            let paths: String = paths.iter().map(|path| format!("\t{}", path.display())).collect();
            let file = OpenOptions::new().create(true).append(true).open(file);
            // If this fails, the test reports the missing line.
            drop(file.and_then(|mut file| writeln!(file, "{name}{paths}")));
        }
        if std::env::var(KILLED_AT).is_ok_and(|at| number.is_some_and(|number| at == number.to_string())) {
            let _ = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL);
        }
    }

    /// A replica folder that announces each change as a step.
    pub(crate) struct FailpointDisk {
        folder: Folder,
        path: PathBuf,
    }

    struct FailpointFile {
        file: Box<dyn LogFile>,
        path: PathBuf,
    }

    impl FailpointDisk {
        pub(crate) fn open(path: &Path) -> io::Result<FailpointDisk> {
            Ok(FailpointDisk { folder: Folder::open(path)?, path: path.to_owned() })
        }

        fn watched(&self, name: &str, file: Box<dyn LogFile>) -> Box<dyn LogFile> {
            Box::new(FailpointFile { file, path: self.path.join(name) })
        }
    }

    impl Disk for FailpointDisk {
        fn list(&self) -> io::Result<Vec<String>> {
            self.folder.list()
        }

        fn create(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
            step("create", &[&self.path.join(name)]);
            self.folder.create(name).map(|file| self.watched(name, file))
        }

        fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
            self.folder.open(name).map(|file| self.watched(name, file))
        }

        fn rename(&self, from: &str, to: &str) -> io::Result<()> {
            step("rename", &[&self.path.join(from), &self.path.join(to)]);
            self.folder.rename(from, to)
        }

        fn remove(&self, name: &str) -> io::Result<()> {
            step("remove", &[&self.path.join(name)]);
            self.folder.remove(name)
        }

        fn sync_folder(&self) -> io::Result<()> {
            step("sync", &[&self.path]);
            self.folder.sync_folder()
        }

        fn free_bytes(&self) -> Option<u64> {
            self.folder.free_bytes()
        }

        fn path(&self, name: &str) -> String {
            self.folder.path(name)
        }
    }

    impl LogFile for FailpointFile {
        fn len(&self) -> io::Result<u64> {
            self.file.len()
        }

        fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<()> {
            self.file.read_at(offset, into)
        }

        fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
            step("write", &[&self.path]);
            self.file.write_at(offset, bytes)
        }

        fn sync_data(&self) -> io::Result<()> {
            step("sync", &[&self.path]);
            self.file.sync_data()
        }
    }
}
