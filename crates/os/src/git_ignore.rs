//! The file that keeps git from adding a folder with keys or data.

use std::path::Path;
use std::{fs, io};

use super::files;

/// The file's name.
pub const NAME: &str = ".gitignore";
/// The file's content.
pub const TEXT: &str = "# This folder has private keys or data. Never commit it.\n*\n";

/// Makes git ignore `folder`, unless it has a `.gitignore` already.
///
/// # Errors
/// The file could not be written.
pub fn ignore_in_git(folder: &Path) -> io::Result<()> {
    let path = folder.join(NAME);
    if fs::metadata(&path).is_ok_and(|file| file.len() > 0) {
        return Ok(());
    }
    files::remove(&path)?;
    files::create(&path, TEXT)
}

/// Whether `path` is the file that [`ignore_in_git`] writes. `rm -r FOLDER/*` leaves it, so a folder
/// with only this file counts as empty. An interrupted write may have left the file empty.
#[must_use]
pub fn is_own_git_ignore(path: &Path) -> bool {
    path.ends_with(NAME) && fs::read(path).is_ok_and(|text| text.is_empty() || text == TEXT.as_bytes())
}
