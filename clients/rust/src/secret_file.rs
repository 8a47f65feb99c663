//! Reads a file with a token. No message has the file's path.

use std::path::Path;

/// Reads the text of a file, unless other users have access to it.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    let bytes = input::file::read_credential(path)?;
    input::file::check_secret(path)?;
    input::text::read(&bytes).map(str::to_owned).map_err(|error| error.to_string())
}
