//! A TLS configuration that is reloaded from its files. If they are invalid, the previous
//! configuration stays in use.

use std::sync::{Mutex, Once, PoisonError};

use os::clock::wall_seconds;

use super::files::PemFiles;
use super::{Expiry, Leaf, TlsError, TlsFiles};

/// The current configuration `T`, built from one port's files.
pub struct ReloadingCert<T> {
    port: &'static str,
    files: TlsFiles,
    build: Builder<T>,
    state: Mutex<State<T>>,
    /// Completed once the warning of a world-readable key is logged.
    mode_warning: Once,
}

/// Builds the configuration from the files' contents.
type Builder<T> = Box<dyn Fn(&TlsFiles, &PemFiles) -> Result<T, TlsError> + Send + Sync>;

struct State<T> {
    texts: PemFiles,
    config: T,
    /// Parsed from `texts` once, because each readiness probe reads their dates.
    leaf: Option<Leaf>,
    issuer: Option<Leaf>,
    authorities: Vec<Leaf>,
    /// The error of the last reload, so that it is logged once and not every minute.
    last_error: Option<TlsError>,
}

impl<T> State<T> {
    fn new(texts: PemFiles, config: T) -> State<T> {
        State {
            leaf: texts.leaf(),
            issuer: texts.issuer(),
            authorities: texts.authorities(),
            texts,
            config,
            last_error: None,
        }
    }
}

/// The outcome of a reload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReloadOutcome {
    /// The files have not changed.
    Unchanged,
    /// The files have changed, and the new configuration is in use.
    Reloaded,
    /// The files are invalid, and the old configuration stays in use.
    Invalid(TlsError),
    /// The files have the same error as at the last reload.
    StillInvalid(TlsError),
}

impl<T: Clone> ReloadingCert<T> {
    /// Loads the files. `port` names the port in log lines.
    ///
    /// # Errors
    /// The files are unreadable or invalid.
    pub(super) fn read(
        port: &'static str,
        files: TlsFiles,
        build: impl Fn(&TlsFiles, &PemFiles) -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<ReloadingCert<T>, TlsError> {
        let texts = PemFiles::read(port, &files)?;
        let config = build(&files, &texts)?;
        Ok(ReloadingCert {
            port,
            files,
            build: Box::new(build),
            state: Mutex::new(State::new(texts, config)),
            mode_warning: Once::new(),
        })
    }

    /// Warns once if every user can read the key. A member refuses to start with such a key. A running
    /// member takes it, because its certificate would otherwise expire.
    fn warn_of_public_key(&self) {
        if input::file::is_public(&self.files.key) {
            let path = self.files.key.display();
            self.mode_warning.call_once(|| {
                tracing::warn!(port = self.port, "every user can read the key {path}: use chmod o-r");
            });
        }
    }

    /// The current configuration.
    pub fn get(&self) -> T {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).config.clone()
    }

    /// The certificate in use.
    pub fn leaf(&self) -> Option<Leaf> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).leaf.clone()
    }

    /// Reads the files again.
    pub(crate) fn reload(&self) -> ReloadOutcome {
        let read = PemFiles::read(self.port, &self.files).inspect(|_| self.warn_of_public_key());
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let config = match read {
            Ok(texts) if texts == state.texts => {
                state.last_error = None;
                return ReloadOutcome::Unchanged;
            }
            Ok(texts) => (self.build)(&self.files, &texts).map(|config| (texts, config)),
            Err(error) => Err(error),
        };
        match config {
            Ok((texts, config)) => {
                *state = State::new(texts, config);
                ReloadOutcome::Reloaded
            }
            Err(error) => {
                let last_error = Some(error.clone().timeless());
                if std::mem::replace(&mut state.last_error, last_error.clone()) == last_error {
                    ReloadOutcome::StillInvalid(error)
                } else {
                    ReloadOutcome::Invalid(error)
                }
            }
        }
    }
}

/// The CA that issued a port's certificate.
#[derive(Clone, Debug)]
pub struct OwnCa {
    /// The port's name in messages.
    pub port: &'static str,
    /// The identifier of the CA's key.
    pub key_id: String,
    /// Whether the port's CA file has a successor of this CA.
    pub is_old: bool,
}

/// Reloading, independent of the configuration's type.
pub trait Reload: Send + Sync {
    /// Reloads the files and logs any change. If an operator `asked` for the reload, always logs
    /// the outcome.
    fn reload_and_log(&self, asked: bool);

    /// Warns if the certificate or CA in use expires soon or has expired. After expiry, new
    /// connections fail and open ones continue.
    fn warn_of_expiry(&self);

    /// When the certificate and the CA in use expire.
    fn expiries(&self) -> Vec<Expiry>;

    /// `None` if the certificate in use has no authority key identifier.
    fn own_ca(&self) -> Option<OwnCa>;

    /// Why the last reload failed.
    fn reload_error(&self) -> Option<String>;

    /// Why a managed certificate cannot be renewed, or would not be loaded.
    fn renewal_error(&self) -> Option<String> {
        None
    }
}

impl<T: Clone + Send> Reload for ReloadingCert<T> {
    fn reload_and_log(&self, asked: bool) {
        let port = self.port;
        match self.reload() {
            ReloadOutcome::Reloaded => {
                tracing::info!(
                    port,
                    "loaded new certificates; an open connection ends only if its CA was removed"
                )
            }
            ReloadOutcome::Unchanged if asked => tracing::info!(port, "the certificates are unchanged"),
            ReloadOutcome::Invalid(error) => {
                tracing::error!(port, %error, "the certificate files are invalid; the old ones stay in use");
            }
            ReloadOutcome::StillInvalid(error) if asked => {
                tracing::error!(port, %error, "the certificate files are still invalid; the old ones stay in use");
            }
            ReloadOutcome::Unchanged | ReloadOutcome::StillInvalid(_) => {}
        }
    }

    fn expiries(&self) -> Vec<Expiry> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let last_trusted = state.authorities.iter().max_by_key(|ca| ca.until);
        // Among expired CAs the issuer wins, because it ends the readiness.
        let past = wall_seconds() - 1;
        let ca = state.issuer.iter().chain(last_trusted).min_by_key(|ca| ca.until.max(past));
        let expiry = |kind, cert: &Leaf| Expiry {
            port: self.port,
            kind,
            until: cert.until,
            lifetime: cert.until - cert.from,
            is_in_chain: kind == "leaf" || state.issuer.as_ref() == Some(cert),
        };
        state.leaf.iter().map(|leaf| expiry("leaf", leaf)).chain(ca.map(|ca| expiry("ca", ca))).collect()
    }

    fn reload_error(&self) -> Option<String> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).last_error.as_ref().map(TlsError::to_string)
    }

    fn own_ca(&self) -> Option<OwnCa> {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let leaf = state.leaf.as_ref()?;
        let is_old = leaf.has_replaced_issuer(&state.authorities);
        Some(OwnCa { port: self.port, key_id: leaf.issuer_key_id.clone()?, is_old })
    }

    fn warn_of_expiry(&self) {
        let port = self.port;
        for expiry in self.expiries() {
            let Some(ends) = expiry.warning(wall_seconds()) else { continue };
            if let ("ca", Some(ca)) = (expiry.kind, &self.files.ca) {
                let path = ca.display();
                tracing::warn!(port, %path, "the CA {ends}: create a new one with `tenure ca add`, in the folder with the current CA's key");
            } else {
                let path = self.files.cert.display();
                tracing::warn!(port, %path, "the certificate {ends}: replace it");
            }
        }
    }
}
