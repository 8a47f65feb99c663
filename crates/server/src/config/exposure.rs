//! The checks that a server gives other users no access by accident.
//!
//! They apply only when a server starts. Other commands read a configuration without the flags that
//! its server will get.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::sys::statvfs::{FsFlags, statvfs};

use super::{Config, ConfigError};
use crate::os::systemd;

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

/// Whether every user can read the file. Kubernetes and Docker mount a container's secrets read-only
/// and with such a mode, and a container has no other users. systemd's sandbox is read-only too.
fn is_public(path: &Path) -> bool {
    let Ok(path) = path.canonicalize() else { return false };
    let has_bit = |path: &Path, bit: u32| path.metadata().is_ok_and(|found| found.mode() & bit != 0);
    let is_read_only = statvfs(&path).is_ok_and(|found| found.flags().contains(FsFlags::ST_RDONLY));
    let is_container_secret = is_read_only && !systemd::is_supervised();
    !is_container_secret
        && has_bit(&path, 0o004)
        && path.ancestors().skip(1).all(|folder| has_bit(folder, 0o001))
}
