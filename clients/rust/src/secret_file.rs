//! Checks the mode of a file with a token or a key.

use std::path::Path;

use crate::warning::warn_once;

/// Rejects a file that other users can change. A file that they can only read causes one warning
/// in a process, because Kubernetes and Docker mount secrets with mode 0644 or 0444.
pub(crate) fn check_mode(path: &Path) -> Result<(), String> {
    if let Some(mode) = readable_mode(path)? {
        warn_once(&format!("other users can read {} (mode {mode:04o}): use chmod 600", path.display()));
    }
    Ok(())
}

/// The text of a file that has passed its checks before. An error says why it is unusable now.
pub(crate) fn read_again(path: &Path) -> Result<String, String> {
    let bytes = input::file::read(path).map_err(|error| error.to_string())?;
    readable_mode(path)?;
    input::text::read(&bytes).map(str::to_owned).map_err(|error| error.to_string())
}

/// The file's mode, if other users can read it. An error if they can change it.
fn readable_mode(path: &Path) -> Result<Option<u32>, String> {
    match input::file::loose_mode(path) {
        Some(mode) if mode & 0o022 != 0 => {
            Err(format!("other users can change it (mode {mode:04o}): chmod 600 {}", path.display()))
        }
        mode => Ok(mode),
    }
}
