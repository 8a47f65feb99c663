//! The client's TLS configuration: the cluster's CA, and an optional client certificate.
//!
//! Only TLS 1.3 is supported. Only the given CA is trusted, not the system's roots, because each
//! cluster has its own CA.
//!
//! Changed files are reloaded before each connection, so a long-running program picks up renewed
//! certificates. If the new files are unusable, for example because the key has not been written
//! yet, the old configuration stays in use. The next connection tries again.
//!
//! One reload runs at a time, on a detached thread. Other connections use the old configuration
//! meanwhile, and so does the connection that started a slow reload. A hung file system therefore
//! fails no connection attempt.

mod errors;
mod stream;
#[cfg(test)]
mod tests;
mod tickets;

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, fs, thread};

use input::pem;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{CipherSuite, ClientConfig, RootCertStore, version};
use tokio::sync::oneshot;

use tickets::TicketStore;

pub(crate) use errors::cause;
pub(crate) use stream::{Stream, secure};

/// A reload is abandoned after this time. A new one may succeed if the file system has been
/// replaced.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a connection waits for the reload that it has started.
const RELOAD_WAIT: Duration = Duration::from_millis(250);

/// The paths of the PEM files for TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The CA that issued the members' certificates.
    pub ca: PathBuf,
    /// The client certificate, if members require one.
    pub own: Option<ClientCertFiles>,
}

/// A program's certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientCertFiles {
    /// The certificate, followed by its chain.
    pub cert: PathBuf,
    /// Its key. Others must not be able to change it, and a warning says if they can read it.
    pub key: PathBuf,
}

/// The settings through which [`TlsFiles`] came. Messages name these, and never a path. Only for
/// the `tenure` command.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct TlsSettings {
    pub ca: &'static str,
    pub cert: &'static str,
    pub key: &'static str,
}

/// A TLS configuration that reloads its files when they change. Clones share it.
///
/// It keeps the session tickets of its connections, so that later connections can resume them.
#[derive(Clone)]
pub struct Tls {
    files: Arc<TlsFiles>,
    settings: Arc<TlsSettings>,
    read: Arc<Mutex<LoadedConfig>>,
    /// When the running reload started, if there is one.
    reload_started: Arc<Mutex<Option<Instant>>>,
    tickets: Arc<TicketStore>,
}

/// The configuration from the last successful load.
struct LoadedConfig {
    config: Arc<ClientConfig>,
    stamps: Stamps,
    /// The last reload error that was logged.
    last_error: Option<TlsError>,
}

/// A guard for the single running reload. Dropping it allows the next reload, even if this reload
/// never ran.
struct Reload {
    tls: Tls,
    since: Instant,
}

/// A certificate or key file is unusable. The message names the setting and the reason, but not
/// the path, which may be a pasted secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{setting}: {why}")]
pub struct TlsError {
    pub(crate) setting: &'static str,
    pub(crate) why: String,
}

impl Tls {
    /// Loads the files. They are reloaded before a connection if they have changed.
    ///
    /// # Errors
    /// A file is unreadable or invalid, or the key's permissions are too open.
    pub fn load(files: TlsFiles) -> Result<Tls, TlsError> {
        let settings =
            TlsSettings { ca: "TlsFiles::ca", cert: "ClientCertFiles::cert", key: "ClientCertFiles::key" };
        Tls::load_from(settings, files)
    }

    /// Like [`Tls::load`], with other names in its messages. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn load_from(settings: TlsSettings, files: TlsFiles) -> Result<Tls, TlsError> {
        let read = LoadedConfig::of(&settings, &files)?;
        Ok(Tls {
            files: Arc::new(files),
            settings: Arc::new(settings),
            read: Arc::new(Mutex::new(read)),
            reload_started: Arc::default(),
            tickets: Arc::default(),
        })
    }

    /// Returns the same configuration with a separate, empty store of session tickets.
    ///
    /// A connection uses one ticket and receives one. Sessions that share a store may therefore
    /// lack tickets when they all reconnect at once. To avoid that, give each its own store.
    #[must_use]
    pub fn with_own_tickets(&self) -> Tls {
        Tls { tickets: Arc::default(), ..self.clone() }
    }

    /// Reloads changed files and returns the configuration. Returns the previous one if the files
    /// are unusable or another reload is running.
    pub(crate) async fn config(&self) -> Arc<ClientConfig> {
        if let Some(reload) = self.begin_reload() {
            let (done, finished) = oneshot::channel::<()>();
            let thread = thread::Builder::new().name("certificates".to_owned()).spawn(move || {
                reload.run();
                drop(done);
            });
            // Wait for the thread to end. If it could not start, use the previous configuration.
            drop((thread, finished.await));
        }
        self.loaded()
    }

    /// The configuration from the last successful load. Each load creates a new `Arc`.
    pub(crate) fn loaded(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.read().config)
    }

    /// Like [`Tls::config`], but returns the previous configuration if the reload is slow.
    pub(crate) async fn prompt_config(&self) -> Arc<ClientConfig> {
        let reloaded = tokio::time::timeout(RELOAD_WAIT, self.config()).await;
        reloaded.unwrap_or_else(|_| self.loaded())
    }

    /// Like [`Tls::config`], but waits for any reload until that has run for `wait`.
    pub(crate) async fn config_within(&self, wait: Duration) -> Arc<ClientConfig> {
        self.prompt_config().await;
        while lock(&self.reload_started).is_some_and(|since| since.elapsed() < wait) {
            tokio::time::sleep(RELOAD_WAIT / 10).await;
        }
        self.loaded()
    }

    fn begin_reload(&self) -> Option<Reload> {
        let (mut reload_started, now) = (lock(&self.reload_started), Instant::now());
        if reload_started.is_some_and(|since| now.duration_since(since) < RELOAD_TIMEOUT) {
            return None;
        }
        *reload_started = Some(now);
        Some(Reload { tls: self.clone(), since: now })
    }

    fn read(&self) -> MutexGuard<'_, LoadedConfig> {
        lock(&self.read)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Reload {
    /// Holds no lock during file I/O, which may hang.
    fn run(self) {
        let Tls { files, settings, .. } = &self.tls;
        let stamps = Stamps::of(files);
        if self.tls.read().stamps == stamps {
            return;
        }
        let again = LoadedConfig::of(settings, files);
        let mut read = self.tls.read();
        match again {
            // This reload was abandoned, and a later one may have read newer files.
            _ if *lock(&self.tls.reload_started) != Some(self.since) => {}
            Ok(again) => *read = again,
            // Log an error once, but keep retrying. A fix such as `chmod` does not change a file's
            // inode, modification time or size.
            Err(error) if read.last_error.as_ref() == Some(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "the changed certificates cannot be used; keeping the previous ones");
                read.last_error = Some(error);
            }
        }
    }
}

impl Drop for Reload {
    fn drop(&mut self) {
        let mut reload_started = lock(&self.tls.reload_started);
        *reload_started = reload_started.filter(|since| *since != self.since);
    }
}

impl LoadedConfig {
    fn of(settings: &TlsSettings, files: &TlsFiles) -> Result<LoadedConfig, TlsError> {
        // Read the files' metadata first, so that the next reload detects a change during this
        // read.
        let stamps = Stamps::of(files);
        let wrong = |setting, why| TlsError { setting, why };
        let mut roots = RootCertStore::empty();
        for certificate in certificates(settings.ca, &files.ca)? {
            roots
                .add(certificate)
                .map_err(|error| wrong(settings.ca, format!("not a valid CA certificate: {error}")))?;
        }
        let mut provider = pki::provider();
        // Prefer the suite with SHA-256. Most CPUs have instructions for it, but not for SHA-384.
        provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&version::TLS13])
            .map_err(|error| wrong(settings.ca, error.to_string()))?
            .with_root_certificates(roots);
        let mut config = match &files.own {
            None => builder.with_no_client_auth(),
            Some(ClientCertFiles { cert, key }) => {
                let pair = (certificates(settings.cert, cert)?, private_key(settings.key, key)?);
                builder.with_client_auth_cert(pair.0, pair.1).map_err(|error| match error {
                    rustls::Error::InconsistentKeys(_) => wrong(
                        settings.key,
                        format!("it is not the key of {}: use a matching certificate and key", settings.cert),
                    ),
                    error @ rustls::Error::InvalidCertificate(_) => {
                        wrong(settings.cert, format!("it must be X.509 version 3: {error}"))
                    }
                    rustls::Error::General(_) => wrong(settings.key, pki::UNSUPPORTED_KEY.to_owned()),
                    error => wrong(settings.key, format!("it cannot be used: {error}")),
                })?
            }
        };
        // The WebSocket upgrade needs HTTP/1.1.
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(LoadedConfig { config: Arc::new(config), stamps, last_error: None })
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tls({:?})", self.files)
    }
}

/// The inode, modification time and size of each file. `None` for a missing file.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Stamps(Vec<Option<(u64, i64, i64, u64)>>);

impl Stamps {
    fn of(files: &TlsFiles) -> Stamps {
        let own = files.own.iter().flat_map(|own| [&own.cert, &own.key]);
        let stamp = |path| {
            let it = fs::metadata(path).ok()?;
            Some((it.ino(), it.mtime(), it.mtime_nsec(), it.size()))
        };
        Stamps(std::iter::once(&files.ca).chain(own).map(stamp).collect())
    }
}

/// The certificates in the file of a setting.
fn certificates(setting: &'static str, path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let wrong = |why| TlsError { setting, why };
    let text = input::access::read_ca(path).map_err(wrong)?;
    pem::certificates(&text).map_err(|fault| wrong(fault.to_string()))
}

/// The key in the file of a setting.
fn private_key(setting: &'static str, path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let wrong = |why| TlsError { setting, why };
    let bytes = input::file::read_credential(path).map_err(wrong)?;
    input::file::check_secret(path).map_err(wrong)?;
    pem::private_key(&bytes).map_err(|fault| wrong(fault.to_string()))
}
