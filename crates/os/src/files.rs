//! File system operations for `init`, `restore`, `recover`, `join` and a member's first start.
//!
//! The process may be killed, or the machine may lose power, between any two operations. Callers
//! therefore follow two rules. The operation that marks the work as complete comes last. All files
//! and their parent folders are synced before it.
//!
//! All changes go through this module, so that a test can kill the process [before
//! each](super::failpoints).

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use replica::log::Disk;

use super::failpoints::step;

/// Creates a folder with mode 0700.
pub fn make_folder(path: &Path) -> io::Result<()> {
    step("create", &[path]);
    DirBuilder::new().mode(0o700).create(path)?;
    // The umask may have removed bits from the mode.
    fs::set_permissions(path, Permissions::from_mode(0o700))
}

/// Durably creates a folder and its missing ancestors, with mode 0700.
pub fn make_folders(path: &Path) -> io::Result<()> {
    make_missing(path, make_folder)
}

/// Creates the missing ancestors of `path` with the default mode, because other users may need to
/// traverse them.
pub fn make_above(path: &Path) -> io::Result<()> {
    make_missing(above(path), |folder| {
        step("create", &[folder]);
        fs::create_dir(folder)
    })
}

fn make_missing(path: &Path, make: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    for folder in missing.into_iter().rev() {
        match make(folder) {
            // Another process created this ancestor concurrently.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && folder != path => {}
            made => made?,
        }
        sync_folder(above(folder))?;
    }
    Ok(())
}

/// Creates a file with mode 0600 and syncs it. Fails if the file exists.
pub fn create(path: &Path, text: &str) -> io::Result<()> {
    create_unsynced(path, text)?;
    sync(path)
}

/// Like [`create`], without the sync.
pub fn create_unsynced(path: &Path, text: &str) -> io::Result<()> {
    step("create", &[path]);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    step("write", &[path]);
    file.write_all(text.as_bytes())
}

/// Replaces a file atomically: a crash leaves either the old or the new contents.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    let aside = aside(path);
    remove(&aside)?;
    create(&aside, text)?;
    rename(&aside, path)?;
    sync_folder(above(path))
}

/// Like [`replace`], and the file's group may read it.
pub fn replace_for_group(path: &Path, text: &str) -> io::Result<()> {
    let aside = aside(path);
    remove(&aside)?;
    create(&aside, text)?;
    fs::set_permissions(&aside, Permissions::from_mode(0o640))?;
    rename(&aside, path)?;
    sync_folder(above(path))
}

/// The temporary file that [`replace`] uses.
fn aside(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".tmp");
    name.into()
}

/// Renames a file or folder.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    step("rename", &[from, to]);
    fs::rename(from, to)
}

/// Removes a file, or a folder and its contents, if it exists.
pub fn remove(path: &Path) -> io::Result<()> {
    let Ok(found) = path.symlink_metadata() else { return Ok(()) };
    step("remove", &[path]);
    let removed = if found.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Makes changes to a folder's entries durable.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    sync(path)
}

/// Makes a file's contents or a folder's entries durable.
pub fn sync(path: &Path) -> io::Result<()> {
    step("sync", &[path]);
    File::open(path)?.sync_all()
}

/// The parent folder of `path`, or `.`.
pub fn above(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// A folder for the replica's log or snapshots.
#[cfg(not(feature = "failpoints"))]
pub fn disk(path: &Path) -> io::Result<Arc<dyn Disk>> {
    Ok(Arc::new(replica::log::Folder::open(path)?))
}

/// A folder for the replica's log or snapshots, with a failpoint before each change.
#[cfg(feature = "failpoints")]
pub fn disk(path: &Path) -> io::Result<Arc<dyn Disk>> {
    Ok(Arc::new(super::failpoints::FailpointDisk::open(path)?))
}
