//! The flags that make a server a sidecar.

use std::path::PathBuf;

use super::Config;
use super::error::ConfigError;
use super::raw::RawSettings;

/// The application that a sidecar serves. Its names are valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sidecar {
    /// The application's name.
    pub app: String,
    /// The application's namespace.
    pub namespace: String,
    /// The leases that it owns, with the names under them. If empty, it owns its own name.
    pub leases: Vec<String>,
    /// Where the sidecar writes the application's access file.
    pub access_file: PathBuf,
}

/// Records each setting that does not fit a sidecar.
pub(super) fn check(config: &Config, raws: &RawSettings) {
    if config.sidecar().is_none() {
        return;
    }
    if config.store.is_none() && !raws.is_mistaken("store.url") {
        let error = ConfigError::Conflict {
            rule: "--app needs store.url".to_owned(),
            values: "it is not set".to_owned(),
            why: "a sidecar keeps its leases in PostgreSQL: set TENURE_STORE_URL, or give --store",
        };
        raws.mistake(None, error);
    }
    for (key, is_wrong) in [("listen", !config.listen.ip().is_loopback()), ("tls.cert", config.tls.is_some())]
    {
        if is_wrong {
            let error = ConfigError::Conflict {
                rule: "--app needs a client port on loopback without TLS".to_owned(),
                values: format!("{key} is set{}", raws.from(key)),
                why: "a sidecar serves only its own machine or pod: remove that setting",
            };
            raws.mistake(None, error);
        }
    }
}
