//! Reads and parses a port's TLS files. Each is read once, so the validated bytes are the ones
//! used.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use input::pem;
use os::clock::wall_seconds;
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, TrustAnchor};

use super::{CLIENT_TLS, Fingerprint, Leaf, PEER_TLS, TlsError, TlsFiles};

/// The unparsed contents of a port's TLS files.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct PemFiles {
    cert: Vec<u8>,
    key: Vec<u8>,
    ca: Option<Vec<u8>>,
    binding_cas: Vec<Vec<u8>>,
}

/// A certificate with its chain, and its key.
pub(crate) struct CertifiedKey {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
}

impl PemFiles {
    /// Reads all files of the port `client` or `peer`.
    ///
    /// # Errors
    /// A file is unreadable, or other users can change the key.
    pub(super) fn read(port: &str, files: &TlsFiles) -> Result<PemFiles, TlsError> {
        if let Some(mode) = mode_of(&files.key).filter(|mode| mode & 0o022 != 0) {
            return Err(TlsError::InsecureMode { path: files.key.clone(), mode });
        }
        let [cert, key, ca] = if port == "peer" { PEER_TLS } else { CLIENT_TLS };
        let read_setting = |setting, path: &Path| {
            input::file::read_credential(path).map_err(|cause| TlsError::UnreadableSetting {
                setting,
                path: path.to_owned(),
                cause,
            })
        };
        Ok(PemFiles {
            cert: read_setting(cert, &files.cert)?,
            key: read_setting(key, &files.key)?,
            ca: files.ca.as_deref().map(|path| read_setting(ca, path)).transpose()?,
            binding_cas: files.binding_cas.iter().map(|path| read(path)).collect::<Result<_, _>>()?,
        })
    }

    /// Parses the certificate chain and the key.
    ///
    /// # Errors
    /// Either is malformed, or the certificate is not currently valid. A mismatched key is detected
    /// later, by rustls.
    pub(super) fn pair(&self, files: &TlsFiles) -> Result<CertifiedKey, TlsError> {
        let chain = certificates(&files.cert, &self.cert)?;
        let leaf =
            Leaf::read(&chain[0]).map_err(|cause| TlsError::Malformed { path: files.cert.clone(), cause })?;
        leaf.check_dates(&files.cert, wall_seconds())?;
        Ok(CertifiedKey { chain, key: key(&files.key, &self.key)? })
    }

    /// The fields of the port's certificate.
    pub(super) fn leaf(&self) -> Option<Leaf> {
        Leaf::read_all(&self.cert).into_iter().next()
    }

    /// The fields of each CA.
    pub(super) fn authorities(&self) -> Vec<Leaf> {
        Leaf::read_all(self.ca.as_deref().unwrap_or_default())
    }

    /// The CA that issued the port's certificate, or the trusted CA above it if that ends first.
    pub(super) fn issuer(&self) -> Option<Leaf> {
        let chain = Leaf::read_all(&self.cert);
        let (leaf, intermediates) = chain.split_first()?;
        let trusted = self.authorities();
        let direct = leaf.issuer_in(&trusted).or_else(|| leaf.issuer_in(intermediates))?;
        // A renewal replaces the chain too, so a CA there matters only if it ends before the leaf.
        let matters = trusted.contains(direct) || direct.until < leaf.until;
        let candidates = [matters.then_some(direct), direct.issuer_in(&trusted)];
        candidates.into_iter().flatten().min_by_key(|ca| ca.until).cloned()
    }

    /// One fingerprint of all CAs. It does not depend on their order, or on the file's formatting.
    ///
    /// # Errors
    /// The file has no certificate, or a malformed one.
    pub(super) fn ca_fingerprint(&self, files: &TlsFiles) -> Result<Fingerprint, TlsError> {
        let mut each = Vec::new();
        for (path, text) in self.ca_files(files) {
            each.extend(certificates(path, text)?.iter().map(|ca| Fingerprint::of(ca).0));
        }
        each.sort_unstable();
        Ok(Fingerprint::of(each.as_flattened()))
    }

    /// The CAs for verifying the other side, if configured.
    ///
    /// # Errors
    /// The file has no certificate, or a malformed one.
    pub(super) fn roots(&self, files: &TlsFiles) -> Result<Option<RootCertStore>, TlsError> {
        let mut roots = Vec::new();
        for anchor in self.anchors(files)?.concat() {
            if !roots.contains(&anchor) {
                roots.push(anchor);
            }
        }
        Ok((!roots.is_empty()).then_some(RootCertStore { roots }))
    }

    /// The CAs in each file of `binding_cas`, and last those in `ca`.
    pub(super) fn anchors(&self, files: &TlsFiles) -> Result<Vec<Anchors>, TlsError> {
        self.ca_files(files).map(|(path, text)| anchors_in(path, text)).collect()
    }

    fn ca_files<'a>(&'a self, files: &'a TlsFiles) -> impl Iterator<Item = (&'a PathBuf, &'a Vec<u8>)> {
        files.binding_cas.iter().zip(&self.binding_cas).chain(files.ca.iter().zip(&self.ca))
    }
}

/// The CAs in one file.
pub(super) type Anchors = Vec<TrustAnchor<'static>>;

fn anchors_in(path: &Path, text: &[u8]) -> Result<Anchors, TlsError> {
    let mut store = RootCertStore::empty();
    for certificate in certificates(path, text)? {
        let garbled =
            |error: rustls::Error| TlsError::Malformed { path: path.to_owned(), cause: error.to_string() };
        store.add(certificate).map_err(garbled)?;
    }
    Ok(store.roots)
}

pub(super) fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    input::file::read(path)
        .map_err(|error| TlsError::Unreadable { path: path.to_owned(), cause: error.to_string() })
}

/// The permission bits of a file, if it exists.
fn mode_of(path: &Path) -> Option<u32> {
    Some(path.metadata().ok()?.permissions().mode() & 0o777)
}

pub(crate) fn certificates(path: &Path, text: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    pem::certificates(text).map_err(|fault| TlsError::Pem { path: path.to_owned(), fault })
}

pub(crate) fn key(path: &Path, text: &[u8]) -> Result<PrivateKeyDer<'static>, TlsError> {
    pem::private_key(text).map_err(|fault| TlsError::Pem { path: path.to_owned(), fault })
}

/// The fingerprints of all certificates in a file.
///
/// # Errors
/// The file cannot be read, or has no certificate.
pub fn fingerprints(path: &Path) -> Result<Vec<Fingerprint>, TlsError> {
    let all = certificates(path, &read(path)?)?;
    Ok(all.iter().map(|der| Fingerprint::of(der)).collect())
}
