//! The checks that a server gives other users no access by accident.
//!
//! They apply only when a server starts. Other commands read a configuration without the flags that
//! its server will get.

use input::file::is_public;

use super::{Config, ConfigError};

impl Config {
    /// Whether a flag has accepted that ports authenticate no caller.
    pub(crate) fn allows_open_ports(&self) -> bool {
        self.dev || self.insecure_no_authentication || self.insecure_plain_listener
    }

    /// Checks that the client port authenticates, and that other users can read no password or key.
    pub(crate) fn check_exposure(&self) -> Result<(), ConfigError> {
        if !self.has_credentials() && !self.allows_open_ports() {
            return Err(ConfigError::NoAuthentication);
        }
        let urls = [
            ("--store", "TENURE_STORE_URL", &self.source.store, &self.store),
            ("--mirror-postgres", "TENURE_MIRROR_POSTGRES", &self.source.mirror_postgres, &self.mirror),
        ];
        for (flag, variable, given, url) in urls {
            if !self.dev && given.is_some() && url.as_ref().is_some_and(database::Url::has_password) {
                return Err(ConfigError::PasswordInFlag { flag, variable });
            }
        }
        for (setting, files) in [("tls.key", &self.tls), ("peer.tls.key", &self.peer_tls)] {
            if !self.dev && files.as_ref().is_some_and(|files| is_public(&files.key)) {
                return Err(ConfigError::PublicKeyFile { setting });
            }
        }
        Ok(())
    }
}
