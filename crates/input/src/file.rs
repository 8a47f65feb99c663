//! Reads small files (settings, certificates, secrets) and checks their permissions.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The size limit. A larger file is almost certainly the wrong file.
pub const BYTES_MAX: u64 = 1 << 20;

/// Reads a file of at most [`BYTES_MAX`] bytes.
///
/// # Errors
/// The file is unreadable or too large.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

/// Like [`read`], for a setting that names a token, a key, a certificate or an access file.
///
/// # Errors
/// The cause, without the path: that may be the secret itself.
pub fn read_credential(path: &Path) -> Result<Vec<u8>, String> {
    read(path).map_err(|error| format!("it must be a file's path, but the file cannot be read: {error}"))
}

/// Returns the file's mode if it is too permissive for a secret. Returns `None` if the mode is safe
/// or the file does not exist.
///
/// Only the owner may write. The group may read, because services often get their secrets that way.
/// Other users must have no access.
pub fn loose_mode(path: &Path) -> Option<u32> {
    let mode = fs::metadata(path).ok()?.permissions().mode() & 0o777;
    (mode & 0o037 != 0).then_some(mode)
}
