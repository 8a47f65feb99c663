//! Reads certificates and keys, and detects changes to their files.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use input::pem;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{TlsError, TlsFiles};
use crate::secret_file;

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

/// Refuses a file's content in place of its path. The error names only the field.
pub(super) fn check_paths(files: &TlsFiles) -> Result<(), TlsError> {
    let own = files.own.iter().flat_map(|own| [("cert", &own.cert), ("key", &own.key)]);
    match own.chain([("ca", &files.ca)]).find(|(_, path)| input::path::is_content(path)) {
        Some((field, _)) => Err(wrong(Path::new(field), input::path::CONTENT.to_owned())),
        None => Ok(()),
    }
}

fn wrong(path: &Path, why: String) -> TlsError {
    TlsError { path: path.to_owned(), why }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    input::file::read(path).map_err(|error| wrong(path, format!("it cannot be read: {error}")))
}

/// The certificates in a file.
pub(super) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let text = input::access::read_ca(path).map_err(|why| wrong(path, why))?;
    pem::certificates(&text).map_err(|fault| wrong(path, fault.to_string()))
}

/// The key in a file.
pub(super) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let bytes = read(path)?;
    secret_file::check_mode(path).map_err(|why| wrong(path, why))?;
    pem::private_key(&bytes).map_err(|fault| wrong(path, fault.to_string()))
}
