//! Reads small files (settings, certificates, secrets) and checks their permissions.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::sys::statvfs::{FsFlags, statvfs};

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

/// Checks that other users can neither change nor read a client's token or key.
///
/// # Errors
/// The cause and the remedy, without the path.
pub fn check_secret(path: &Path) -> Result<(), String> {
    match loose_mode(path) {
        Some(mode) if mode & 0o022 != 0 => {
            Err(format!("other users can change it (mode {mode:04o}): use chmod 600"))
        }
        Some(mode) if is_public(path) => {
            Err(format!("every user can read it (mode {mode:04o}): use chmod 600, or 640 with a group"))
        }
        _ => Ok(()),
    }
}

/// Whether every user can read the file.
///
/// A container's secrets do not count: Kubernetes and Docker mount them read-only and with mode 0644
/// or 0444, and a container has no other users. A sandbox of systemd is read-only too, so it counts.
pub fn is_public(path: &Path) -> bool {
    let Ok(path) = path.canonicalize() else { return false };
    let has_bit = |path: &Path, bit| path.metadata().is_ok_and(|it| it.permissions().mode() & bit != 0);
    let is_read_only = statvfs(&path).is_ok_and(|mount| mount.flags().contains(FsFlags::ST_RDONLY));
    let is_container_secret = is_read_only && std::env::var_os("INVOCATION_ID").is_none();
    !is_container_secret
        && has_bit(&path, 0o004)
        && path.ancestors().skip(1).all(|folder| has_bit(folder, 0o001))
}
