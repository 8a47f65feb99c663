//! Reads libpq's certificate revocation lists: `sslcrl`, `sslcrldir`, or else `root.crl`.
//!
//! libpq skips the check if it cannot read a list. Here that is an error.

use std::fs;
use std::path::PathBuf;

use rustls::pki_types::CertificateRevocationListDer;
use rustls::pki_types::pem::PemObject;

use super::files::File;
use crate::error::Error;
use crate::parameters::Parameters;

/// All lists. `default` is the file that applies if no parameter names any.
pub(super) fn lists(
    parameters: &Parameters,
    default: Option<PathBuf>,
) -> Result<Vec<CertificateRevocationListDer<'static>>, Error> {
    let folder = File::find("sslcrldir", parameters, None);
    let mut files = Vec::from_iter(File::find("sslcrl", parameters, default.filter(|_| folder.is_none())));
    if let Some(folder) = folder {
        files.extend(files_in(&folder)?);
    }
    let mut lists = Vec::new();
    for file in files {
        // The decoder's error quotes the file, which may be a key.
        match CertificateRevocationListDer::pem_slice_iter(&file.read()?).collect::<Result<Vec<_>, _>>() {
            Ok(found) if !found.is_empty() => lists.extend(found),
            _ => return Err(file.invalid("it is not a revocation list in PEM (-----BEGIN X509 CRL-----)")),
        }
    }
    Ok(lists)
}

/// The lists in a folder. `openssl rehash` names them `HASH.r0`, `HASH.r1` and so on.
fn files_in(folder: &File) -> Result<Vec<File>, Error> {
    let mut files = Vec::new();
    for entry in fs::read_dir(&folder.path).map_err(|error| folder.invalid(error))? {
        let path = entry.map_err(|error| folder.invalid(error))?.path();
        let number = path.extension().and_then(|extension| extension.to_str()?.strip_prefix('r'));
        if number.is_some_and(|number| number.parse::<u32>().is_ok()) {
            files.push(File { parameter: folder.parameter, path });
        }
    }
    if files.is_empty() {
        return Err(folder
            .invalid("it has no revocation list")
            .with_remedy("run `openssl rehash` on the folder"));
    }
    Ok(files)
}
