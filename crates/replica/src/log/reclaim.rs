//! Removes a large file without stalling the log.
//!
//! Freeing 100 MB at once can delay every sync on the same disk by 100 ms, above all if the file
//! system discards the blocks. So the name is removed at once, and a thread shrinks the open file in
//! steps. If that thread fails or the process ends, the kernel frees the rest.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::Duration;

const STEP_BYTES: u64 = 1024 * 1024;
const STEP_PAUSE: Duration = Duration::from_millis(5);
/// Files up to this size are freed at once.
const SMALL_BYTES: u64 = 4 * STEP_BYTES;

/// Keeps the contents of `file` readable while it is open, even if its name is removed.
pub(super) fn protect(file: &File) {
    // If locks are unsupported, no file is shrunk either.
    let _ = file.try_lock_shared();
}

/// Unlinks the file `name`. Returns the thread that frees its space, if one was started.
pub(super) fn remove_gradually(folder: &Path, name: &str) -> io::Result<Option<JoinHandle<io::Result<()>>>> {
    let path = folder.join(name);
    let is_large = fs::symlink_metadata(&path)?.len() > SMALL_BYTES;
    let file = if is_large { File::options().write(true).open(&path).ok() } else { None };
    fs::remove_file(path)?;
    let Some(file) = file else { return Ok(None) };
    let folder = folder.to_owned();
    Ok(thread::Builder::new().name("reclaim".to_owned()).spawn(move || shrink(&folder, &file)).ok())
}

fn shrink(folder: &Path, file: &File) -> io::Result<()> {
    let metadata = file.metadata()?;
    // A hard link or a reader still needs the contents.
    if metadata.nlink() > 0 || file.try_lock().is_err() {
        return Ok(());
    }
    // Otherwise a power cut could bring the name back, with a truncated file.
    File::open(folder)?.sync_all()?;
    for steps_left in (0..metadata.len().div_ceil(STEP_BYTES)).rev() {
        file.set_len(steps_left * STEP_BYTES)?;
        // A journal would collect the steps, and free them together.
        file.sync_data()?;
        thread::sleep(STEP_PAUSE);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Disk, Folder};

    const BYTES: u64 = SMALL_BYTES + 1;

    /// Removes a large file while the result of `prepare` lives. Returns the file's final length.
    fn length_after_removal<T>(prepare: impl FnOnce(&Path) -> T) -> u64 {
        let folder = tempfile::tempdir().unwrap();
        let file = File::create(folder.path().join("old")).unwrap();
        file.set_len(BYTES).unwrap();
        let _prepared = prepare(folder.path());
        let thread = remove_gradually(folder.path(), "old").unwrap().unwrap();
        assert!(!folder.path().join("old").exists());
        thread.join().unwrap().unwrap();
        file.metadata().unwrap().len()
    }

    #[test]
    fn removed_file_shrinks_unless_it_has_a_link_or_a_reader() {
        assert_eq!(length_after_removal(|_| ()), 0);
        assert_eq!(
            length_after_removal(|path| fs::hard_link(path.join("old"), path.join("copy")).unwrap()),
            BYTES
        );
        assert_eq!(length_after_removal(|path| Folder::open(path).unwrap().open("old").unwrap()), BYTES);
    }
}
