//! The file `unfinished`, which marks a data folder that a command is still filling.
//!
//! The mark contains the command's name. It is created first and removed last, and no server starts
//! from a marked folder. The command may start over in it, because no member has used the partial
//! data.

use std::fs;
use std::path::Path;

use os::files;

use super::DataError;

/// The file's name.
pub(super) const FILE: &str = "unfinished";
/// Its temporary name while it is written. This file also counts as a mark.
pub(super) const TEMP_FILE: &str = "unfinished.tmp";
/// The word that follows the command's name in the mark if the folder already had an unused
/// identity from `tenure init`.
const FOUNDER: &str = "founder";

/// A command that fills a data folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
#[display(rename_all = "lowercase")]
pub enum Command {
    /// `tenure restore`.
    Restore,
    /// `tenure recover`.
    Recover,
    /// `tenure join`.
    Join,
}

/// The contents of the mark.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Mark {
    /// The command's name. Empty if the command was interrupted before it wrote the name; it has
    /// then written nothing else.
    pub(super) command: String,
    /// Whether the folder had an identity from `tenure init` before the command started.
    pub(super) had_founder: bool,
}

/// Reads the folder's mark, if it has one.
pub(super) fn read(root: &Path) -> Option<Mark> {
    [FILE, TEMP_FILE].iter().find(|name| root.join(name).exists())?;
    let text = fs::read_to_string(root.join(FILE)).unwrap_or_default();
    let mut words = text.split_whitespace();
    let command = words.next().unwrap_or_default().to_owned();
    Some(Mark { command, had_founder: words.next() == Some(FOUNDER) })
}

/// Marks an existing folder.
pub(super) fn put(root: &Path, command: Command, had_founder: bool) -> Result<(), DataError> {
    let path = root.join(FILE);
    let text = if had_founder { format!("{command} {FOUNDER}\n") } else { format!("{command}\n") };
    files::replace(&path, &text).map_err(|error| DataError::io("writing", &path, error))
}

/// Atomically creates a folder that contains the mark.
pub(super) fn make_folder(root: &Path, command: Command) -> Result<(), DataError> {
    let above = files::above(root);
    let make = || {
        files::make_folders(above)?;
        let name = root.file_name().unwrap_or_default().to_string_lossy();
        let aside = above.join(format!(".{name}.unfinished"));
        // An interrupted command may have left this behind.
        files::remove(&aside)?;
        files::make_folder(&aside)?;
        // Rename as early as possible, and sync afterwards. If the process is killed before the
        // rename, the folder is missing, and a server could bootstrap a cluster there.
        files::create_unsynced(&aside.join(FILE), &format!("{command}\n"))?;
        files::rename(&aside, root)?;
        files::sync(&root.join(FILE))?;
        files::sync_folder(root)?;
        files::sync_folder(above)
    };
    make().map_err(|error| DataError::io("creating it", root, error))
}

/// Removes the mark. A member can now start from the folder.
pub(super) fn remove(root: &Path) -> Result<(), DataError> {
    let path = root.join(FILE);
    files::remove(&root.join(TEMP_FILE))
        .and_then(|()| files::remove(&path))
        .and_then(|()| files::sync_folder(root))
        .map_err(|error| DataError::io("removing", &path, error))
}

/// Rejects a marked folder.
pub(super) fn check_none(root: &Path) -> Result<(), DataError> {
    match read(root) {
        None => Ok(()),
        Some(mark) => Err(DataError::Unfinished { path: root.to_owned(), command: mark.command }),
    }
}
