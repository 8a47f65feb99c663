//! Renews a member's certificates, by default for the same hosts.

use std::path::{Path, PathBuf};

use input::pem;

use super::authority::hosts_in;
use super::{Host, InitError, Side, StagedFolder, authorities, store_in};
use crate::tls::{Leaf, Name, Role};

/// Options for renewing certificates.
#[derive(Clone, Debug)]
pub struct Renew {
    /// The folder to create, with `ca/*.crt` and `node/`.
    pub folder: PathBuf,
    /// The member, which need not be an initial voter.
    pub member: u64,
    /// The hosts at which clients reach it. If empty, those of the old certificate are used.
    pub hosts: Vec<Host>,
    /// The member's old `node/server.crt`. Defaults to the one in the folder with the CAs.
    pub old: Option<PathBuf>,
}

impl Renew {
    /// Issues the certificates with the CAs in `from`, and returns their hosts.
    ///
    /// # Errors
    /// The options are invalid, or the file system failed. Nothing is left behind.
    pub fn make(&self, from: &Path) -> Result<Vec<Host>, InitError> {
        let (clients, peers) = authorities(from)?;
        let owner = Name { cluster: peers.cluster(), role: Role::Member(self.member) };
        let hosts = if self.hosts.is_empty() {
            self.old_hosts(from, &owner, clients.cluster())?
        } else {
            self.hosts.clone()
        };
        let folder = StagedFolder::begin(&self.folder)?;
        folder.write("ca/client.crt", clients.trusted())?;
        folder.write("ca/peer.crt", peers.trusted())?;
        folder.write_pair("node/server", &clients.issue(&owner, &hosts, Side::Server)?)?;
        if store_in(from).is_none() {
            folder.write_pair("node/peer", &peers.issue(&owner, &[], Side::Both)?)?;
        }
        folder.commit()?;
        Ok(hosts)
    }

    /// The hosts in the member's old certificate. After a recovery, that certificate may still name
    /// the former cluster. `before` is that cluster's id, taken from the client CA.
    fn old_hosts(&self, from: &Path, owner: &Name, before: u128) -> Result<Vec<Host>, InitError> {
        let path = self.old.clone().unwrap_or_else(|| from.join("node/server.crt"));
        let unknown = |cause: String| InitError::OldHosts { member: self.member, path: path.clone(), cause };
        let text = input::file::read(&path).map_err(|error| unknown(error.to_string()))?;
        let chain = pem::certificates(&text).map_err(|fault| unknown(fault.to_string()))?;
        let leaf = Leaf::read(&chain[0]).map_err(unknown)?;
        let is_theirs =
            |name: Name| name.role == owner.role && [owner.cluster, before].contains(&name.cluster);
        if !leaf.name().is_some_and(is_theirs) {
            return Err(unknown(format!("it is {leaf}")));
        }
        let hosts = hosts_in(&leaf);
        if hosts.is_empty() { Err(unknown("it names no host".to_owned())) } else { Ok(hosts) }
    }
}
