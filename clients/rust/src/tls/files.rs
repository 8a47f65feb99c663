//! Reads certificates and keys, and detects changes to their files.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use input::pem;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{TlsError, TlsFiles};

/// The inode, modification time and size of each file. `None` for a missing file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stamps(Vec<Option<(u64, i64, i64, u64)>>);

impl Stamps {
    pub(super) fn of(files: &TlsFiles) -> Stamps {
        let own = files.own.iter().flat_map(|own| [&own.cert, &own.key]);
        let stamp = |path| {
            let it = fs::metadata(path).ok()?;
            Some((it.ino(), it.mtime(), it.mtime_nsec(), it.size()))
        };
        Stamps(std::iter::once(&files.ca).chain(own).map(stamp).collect())
    }
}

/// The certificates in the file of a setting.
pub(super) fn certificates(
    setting: &'static str,
    path: &Path,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let wrong = |why| TlsError { setting, why };
    let text = input::access::read_ca(path).map_err(wrong)?;
    pem::certificates(&text).map_err(|fault| wrong(fault.to_string()))
}

/// The key in the file of a setting.
pub(super) fn private_key(setting: &'static str, path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let wrong = |why| TlsError { setting, why };
    let bytes = input::file::read_credential(path).map_err(wrong)?;
    input::file::check_secret(path).map_err(wrong)?;
    pem::private_key(&bytes).map_err(|fault| wrong(fault.to_string()))
}
