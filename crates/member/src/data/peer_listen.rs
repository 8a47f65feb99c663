//! The file `peer-listen`, which stores the most recent address of the peer listener.
//!
//! The other members store this member's address permanently, but a flag is easily forgotten at the
//! next start. So an address given with `--peer-listen` stays in effect until another is given.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use os::files;

use super::DataError;
use crate::config::Config;

/// The file's name.
pub(super) const FILE: &str = "peer-listen";

/// The address stored in a data folder, if it is readable.
pub(crate) fn peer_listen_of(root: &Path) -> Option<SocketAddr> {
    fs::read_to_string(root.join(FILE)).ok()?.trim().parse().ok()
}

/// The stored address, if the security settings of `config` allow listening there.
pub(crate) fn remembered(config: &Config) -> Option<SocketAddr> {
    let is_secured = !config.dev && (config.peer_tls.is_some() || config.insecure_plain_listener);
    let is_allowed = |ip: IpAddr| is_secured || (ip.is_loopback() && config.allows_open_ports());
    peer_listen_of(&config.data).filter(|address| is_allowed(address.ip()))
}

/// Stores the address.
pub(super) fn keep(root: &Path, address: SocketAddr) -> Result<(), DataError> {
    let path = root.join(FILE);
    if peer_listen_of(root) == Some(address) {
        Ok(())
    } else {
        files::replace(&path, &format!("{address}\n")).map_err(|error| DataError::io("writing", &path, error))
    }
}
