//! Detects file systems that are volatile or have weak sync guarantees.

use std::path::Path;

use os::system;

use super::DataError;

/// Rejects a folder on tmpfs, NFS or SMB. If `allowed` is true, only logs a warning. The folder
/// need not exist.
pub(super) fn check(folder: &Path, allowed: bool) -> Result<(), DataError> {
    let found = system::weak_file_system(nearest(folder))
        .map_err(|error| DataError::io("determining its file system", folder, error))?;
    let Some((kind, why)) = found else { return Ok(()) };
    if !allowed {
        return Err(DataError::Volatile { path: folder.to_owned(), kind, why });
    }
    tracing::warn!(folder = %folder.display(), "the data folder is on {kind}, {why}");
    Ok(())
}

/// `path` if it exists, otherwise its nearest existing ancestor.
fn nearest(path: &Path) -> &Path {
    let there = path.ancestors().find(|above| above.exists());
    there.filter(|above| !above.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use nix::sys::statfs::{TMPFS_MAGIC, statfs};

    use super::*;

    #[test]
    fn missing_folder_is_checked_by_its_ancestor() {
        let parent = tempfile::tempdir().unwrap();
        assert_eq!(nearest(&parent.path().join("a/b")), parent.path());
        assert_eq!(nearest(parent.path()), parent.path());
        assert_eq!(nearest(Path::new("no-such-folder/here")), Path::new("."));
    }

    #[test]
    fn volatile_file_systems_are_detected() {
        // `/dev/shm` is usually tmpfs. Skip the rest if it is not.
        let shm = Path::new("/dev/shm");
        if statfs(shm).is_ok_and(|found| found.filesystem_type() == TMPFS_MAGIC) {
            let error = check(shm, false).unwrap_err().to_string();
            assert!(
                error.contains("/dev/shm is on tmpfs") && error.contains("--allow-volatile-data"),
                "{error}"
            );
            assert!(check(shm, true).is_ok());
        }
    }
}
