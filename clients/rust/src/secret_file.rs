//! Reads a file with a token or a key, and checks its mode. No message has the file's path.

use std::path::Path;

use crate::warning::warn_once;

/// Rejects a file that other users can change. A file that they can only read causes one warning
/// in a process, because Kubernetes and Docker mount secrets with mode 0644 or 0444.
pub(crate) fn check_mode(setting: &str, path: &Path) -> Result<(), String> {
    if let Some(mode) = readable_mode(path)? {
        warn_once(&format!("{setting}: other users can read its file (mode {mode:04o}): use chmod 600"));
    }
    Ok(())
}

/// Reads the text of a file, unless other users can change it.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    let bytes = input::file::read_credential(path)?;
    readable_mode(path)?;
    input::text::read(&bytes).map(str::to_owned).map_err(|error| error.to_string())
}

/// The file's mode, if other users can read it. An error if they can change it.
fn readable_mode(path: &Path) -> Result<Option<u32>, String> {
    match input::file::loose_mode(path) {
        Some(mode) if mode & 0o022 != 0 => {
            Err(format!("other users can change it (mode {mode:04o}): use chmod 600"))
        }
        mode => Ok(mode),
    }
}
