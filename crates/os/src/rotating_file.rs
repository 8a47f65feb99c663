//! An append-only file of lines. It is rotated by size, so that it cannot fill the data folder's
//! disk.
//!
//! ```text
//!  lease.log ── at the size limit ──▶ lease.log.older ──▶ lease.log.older.2 ──▶ … ──▶ deleted
//! ```
//!
//! An external tool may also rename the file and request a reopen. A failed reopen is retried on
//! each write. Lines that cannot be written are lost: the write returns false, and the server logs
//! one error until writing works again.
//!
//! A write may hang on an unresponsive disk or network file system. A shutdown therefore waits at
//! most [`STOP_WITHIN`] for the last lines, and logs what is left unwritten.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How long a shutdown waits for the last lines of one file.
pub const STOP_WITHIN: Duration = Duration::from_secs(3);

/// The limits for rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The size at which the file is rotated.
    pub bytes_max: u64,
    /// The number of rotated files to keep.
    pub kept: usize,
}

/// An open rotating file.
#[derive(Debug)]
pub struct RotatingFile {
    path: PathBuf,
    file: File,
    bytes: u64,
    bounds: Bounds,
    /// Whether `file` was renamed and `path` has not been reopened yet.
    renamed: bool,
    /// Whether the current failure has been logged.
    error_logged: bool,
}

impl RotatingFile {
    /// Opens the file for appending, creating it if necessary.
    ///
    /// # Errors
    /// The system's error.
    pub fn open(path: &Path, bounds: Bounds) -> io::Result<RotatingFile> {
        let (file, bytes) = open(path)?;
        Ok(RotatingFile { path: path.to_owned(), file, bytes, bounds, renamed: false, error_logged: false })
    }

    /// Appends one or more lines and a final newline. Returns false if they were lost.
    #[must_use]
    pub fn write(&mut self, lines: String) -> bool {
        let opened = if self.renamed { self.open_path() } else { Ok(()) };
        let done = self.append(lines);
        let is_written = done.is_ok();
        let done = opened.and(done).and_then(|()| self.rotate_if_full());
        self.log_result(done);
        is_written
    }

    /// Reopens the file after an external tool has renamed it.
    pub fn reopen(&mut self) {
        // If reopening fails, the next write must retry, or all further lines would go to the
        // renamed file.
        self.renamed = true;
        let done = self.open_path();
        self.log_result(done);
    }

    fn open_path(&mut self) -> io::Result<()> {
        (self.file, self.bytes) = open(&self.path)?;
        self.renamed = false;
        Ok(())
    }

    /// Appends in a single write, so that lines never interleave and a crash truncates at most one.
    fn append(&mut self, mut lines: String) -> io::Result<()> {
        lines.push('\n');
        // Do not use `self.bytes`: an external tool may have truncated the file.
        let before = self.file.metadata().map(|file| file.len());
        let written = self.file.write_all(lines.as_bytes());
        match (&written, before) {
            (Ok(()), _) => self.bytes += lines.len() as u64,
            // Remove a partial line, so that the next line is not joined to it.
            (Err(_), Ok(before)) => drop(self.file.set_len(before)),
            (Err(_), Err(_)) => {}
        }
        written
    }

    /// Rotates the file if it has reached the size limit. If that fails, the file keeps growing,
    /// which is better than losing lines.
    fn rotate_if_full(&mut self) -> io::Result<()> {
        if self.bytes < self.bounds.bytes_max {
            return Ok(());
        }
        // Shift the rotated files only up to the first unused number, so that a retry moves no file
        // twice.
        let free = (1..self.bounds.kept).find(|age| !rotated_path(&self.path, *age).exists());
        for age in (1..free.unwrap_or(self.bounds.kept)).rev() {
            rename(&rotated_path(&self.path, age), &rotated_path(&self.path, age + 1))?;
        }
        rename(&self.path, &rotated_path(&self.path, 1))?;
        self.renamed = true;
        self.open_path()
    }

    fn log_result(&mut self, done: io::Result<()>) {
        let failed = done.is_err();
        if let Err(error) = done
            && !self.error_logged
        {
            let path = self.path.display();
            tracing::error!(%path, %error, "the audit or lease log cannot be written or rotated: lines may be lost until this is fixed");
        }
        self.error_logged = failed;
    }
}

fn open(path: &Path) -> io::Result<(File, u64)> {
    let file = OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
    let bytes = file.metadata()?.len();
    Ok((file, bytes))
}

/// Renames a file if it exists. The file may be missing because an external tool moved it, or
/// because an earlier rotation renamed it and then failed to open a new one.
fn rename(from: &Path, to: &Path) -> io::Result<()> {
    match std::fs::rename(from, to) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// The file's path after `age` rotations. Avoids suffixes such as `.1`, so that this module and
/// tools like logrotate do not overwrite each other's files.
fn rotated_path(path: &Path, age: usize) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(".older");
    if age > 1 {
        name.push(format!(".{age}"));
    }
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotation_shifts_files_and_drops_the_oldest() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("l");
        // Each line fills a file.
        let mut lines = RotatingFile::open(&path, Bounds { bytes_max: 3, kept: 3 }).unwrap();
        for line in ["l1", "l2", "l3", "l4", "l5"] {
            assert!(lines.write(line.to_owned()));
        }
        let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!(
            [read("l"), read("l.older"), read("l.older.2"), read("l.older.3")],
            ["", "l5\n", "l4\n", "l3\n"]
        );
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 4);
    }

    #[test]
    fn rotation_stops_at_the_first_gap() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        for name in ["l.older", "l.older.3"] {
            std::fs::write(at(name), name).unwrap();
        }
        let mut lines = RotatingFile::open(&at("l"), Bounds { bytes_max: 3, kept: 5 }).unwrap();
        assert!(lines.write("l1".to_owned()));
        let read = |name: &str| std::fs::read_to_string(at(name)).unwrap();
        assert_eq!(["l.older", "l.older.2", "l.older.3"].map(read), ["l1\n", "l.older", "l.older.3"]);
        assert!(!at("l.older.4").exists());
    }

    #[test]
    fn writing_continues_if_rotation_fails() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("l");
        std::fs::create_dir_all(folder.path().join("l.older/in-the-way")).unwrap();
        let mut lines = RotatingFile::open(&path, Bounds { bytes_max: 3, kept: 1 }).unwrap();
        assert!(lines.write("l1".to_owned()) && lines.write("l2".to_owned()));
        assert!(lines.error_logged);
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "l1\nl2\n");
    }
}
