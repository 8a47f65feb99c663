//! Paths for command lines: those that we suggest to the user, and those that we run.

use std::path::{Path, PathBuf};

use member::setup::init::shell_quoted;

use crate::exit::Failure;

/// Quotes a path as one shell word.
pub fn quoted_path(path: &Path) -> String {
    shell_quoted(&path.display().to_string())
}

/// Quotes a path for the shell's `.` command. A relative path gets the prefix `./`, because the
/// shell would otherwise search PATH.
pub fn source_path(file: &Path) -> String {
    quoted_path(&Path::new(".").join(file))
}

/// The path of this executable.
pub fn current_exe() -> Result<PathBuf, Failure> {
    std::env::current_exe()
        .map_err(|error| Failure::unavailable(format!("cannot locate the tenure executable: {error}")))
}
