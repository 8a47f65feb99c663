//! `tenure join --invitation-file`: joins a managed cluster, and creates the member's whole folder.
//!
//! ```text
//! check this machine ─▶ save a key ─▶ request ─▶ write the folder ─▶ delete the key
//! ```
//!
//! The cluster binds a use of the invitation to that key. While the key exists, the command can be
//! repeated, and gets the same member id.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use auth::tls::fingerprints;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use data_encoding::HEXLOWER;
use os::files;
use toml::Table;

use super::callback::Callback;
use super::{InvitationText, JoinError, JoinRequest, JoinResponse, request, runtime};
use crate::data::first_identity;
use crate::setup::init::{
    FILE_FIELDS, Host, Init, InitError, SYSTEM_DATA, SYSTEM_FOLDER, StagedFolder, SystemInstaller,
    bindable_peer_listen, binding_files, config_in,
};
use crate::setup::settings::{merged, with_own_etcd_address};

/// Options for joining with an invitation.
#[derive(Clone, Debug)]
pub struct InvitedJoin {
    /// The invitation.
    pub invitation: InvitationText,
    /// The new folder, and the member's client port.
    pub init: Init,
    /// The peer address. Defaults to the first host, with the default port.
    pub address: Option<String>,
    /// How long to keep trying.
    pub patience: Duration,
}

impl InvitedJoin {
    /// Joins, and creates the folder.
    ///
    /// # Errors
    /// [`JoinError`]. It is safe to repeat the call.
    pub fn into_folder(self) -> Result<(), JoinError> {
        let key_file = self.key_file();
        // The first run may have been interrupted just after its rename.
        if !(key_file.exists() && self.has_ca(&self.init.folder)) {
            self.join(None, false)?;
        }
        Ok(remove(&key_file)?)
    }

    /// Joins, and sets up the system service instead of `init.folder`. After the loss of its disk, a
    /// machine of the same cluster keeps its settings. If the service `starts` at once, the cluster
    /// first checks that it can reach this machine.
    ///
    /// # Errors
    /// As [`InvitedJoin::into_folder`].
    pub fn into_system(mut self, starts: bool) -> Result<(), JoinError> {
        let system = Path::new(SYSTEM_FOLDER);
        self.init.folder = system.join("new-member");
        let resumes = self.key_file().exists();
        let installer = SystemInstaller::for_join(resumes)?;
        let file = system.join("tenure.toml");
        let old =
            file.exists().then(|| config_in(system)).transpose()?.filter(|settings| !settings.is_empty());
        let is_used = old.is_some() || ["ca", "node"].iter().any(|name| system.join(name).exists());
        // A server of the PostgreSQL store has no data that it could have lost.
        let has_lost_disk =
            self.has_ca(system) && old.as_ref().is_none_or(|settings| !settings.contains_key("store"));
        // An interrupted installation may have left no CA, but never another cluster's.
        let is_unfinished =
            resumes && (self.has_ca(system) || fingerprints(&system.join("ca/client.crt")).is_err());
        if is_used && !has_lost_disk && !is_unfinished {
            return Err(InitError::SystemInUse { path: system.to_owned() }.into());
        }
        let old_data = old.as_ref().and_then(|settings| settings.get("data")?.as_str());
        if let Some(data) = old_data.filter(|data| Path::new(data) != Path::new(SYSTEM_DATA)) {
            // Only the default folder was checked, so this member may still have its data.
            return Err(InitError::SystemInUse { path: system.join(data) }.into());
        }
        let saved = system.join("tenure.toml.old");
        if old.is_some() && !resumes {
            fs::copy(&file, &saved).map_err(failure_at(&saved))?;
        }
        self.init.listen = self.init.listen.or_else(|| old.as_ref()?.get("listen")?.as_str()?.parse().ok());
        remove(&self.init.folder)?;
        self.join(old, starts)?;
        installer.install(&self.init.folder)?;
        remove(&self.init.folder)?;
        Ok(remove(&self.key_file())?)
    }

    /// Its name has the CA, so that a key of an attempt with another cluster counts for nothing.
    fn key_file(&self) -> PathBuf {
        let name = self.init.folder.file_name().unwrap_or_default().to_string_lossy();
        self.init.folder.with_file_name(format!(".{name}.join-{:.16}", self.invitation.ca.to_string()))
    }

    fn has_ca(&self, folder: &Path) -> bool {
        fingerprints(&folder.join("ca/client.crt")).is_ok_and(|all| all.contains(&self.invitation.ca))
    }

    /// `settings` are this machine's earlier ones, which take the place of the cluster's.
    fn join(&self, settings: Option<Table>, wants_callback: bool) -> Result<(), JoinError> {
        let address = self.address.clone().unwrap_or(self.init.peer_address()?);
        let is_remote = |address: &String| Host::of_remote(address).is_some();
        if !replica::is_address(&address) {
            return Err(JoinError::Address { address });
        }
        if !is_remote(&address) && self.invitation.addresses.iter().all(is_remote) {
            return Err(JoinError::Loopback { address });
        }
        let folder = StagedFolder::begin(&self.init.folder).map_err(|error| match error {
            // The advice for a member's folder fits only `tenure init`.
            InitError::NotEmpty { folder, .. } => InitError::NotEmpty { folder, is_ours: false },
            error => error,
        })?;
        let key = key_in(&self.key_file()).map_err(failure_at(&self.key_file()))?;
        let request = JoinRequest::new(&self.invitation.secret, &address, &key);
        let callback = wants_callback.then(|| Callback {
            listen: bindable_peer_listen(&address),
            key: key.public_key().as_ref().to_vec(),
        });
        let response = runtime()?.block_on(request::send(
            &self.invitation,
            &request,
            callback.as_ref(),
            self.patience,
        ))?;
        self.write(&folder, &response, settings, &address)?;
        Ok(folder.commit()?)
    }

    fn write(
        &self,
        folder: &StagedFolder,
        response: &JoinResponse,
        settings: Option<Table>,
        address: &str,
    ) -> Result<(), InitError> {
        for (name, ca) in [("client", &response.client_ca), ("peer", &response.peer_ca)] {
            folder.write(&format!("ca/{name}.crt"), &ca.certificates)?;
            folder.write(&format!("ca/{name}.key"), &ca.key)?;
        }
        let path = folder.staging().join("tenure.toml");
        let shared: Table = response.settings.parse().map_err(io::Error::other).map_err(failure_at(&path))?;
        let store = shared.get("store").and_then(|store| store.get("url")?.as_str());
        let made = self.init.invited_node(
            folder,
            response.member,
            store,
            Duration::from_millis(response.lifetime_ms),
        )?;
        let mut own = config_in(folder.staging())?;
        // After a restore, the new cluster has the old CA, but settings of its own.
        let settings = settings.filter(|old| old.get("cluster") == own.get("cluster"));
        if store.is_none() {
            // With this file instead of `peer.join`, a start without the disk fails.
            let identity = first_identity(made.cluster, made.member, true).map_err(io::Error::other);
            folder.write("data/identity.toml", &identity.map_err(failure_at(&path))?)?;
        }
        if store.is_none() || self.address.is_some() {
            let mut peer = Table::from_iter([("listen".to_owned(), bindable_peer_listen(address).into())]);
            peer.extend(
                own.get("peer").and_then(|old| old.get("tls")).map(|tls| ("tls".to_owned(), tls.clone())),
            );
            peer.extend(store.map(|_| ("advertise".to_owned(), address.into())));
            own.insert("peer".to_owned(), peer.into());
        }
        for name in binding_files(&shared, &FILE_FIELDS) {
            if let Some(text) = response.files.get(name).filter(|_| settings.is_none()) {
                folder.add(name, text)?;
            }
        }
        let inherited = settings.unwrap_or_else(|| with_own_etcd_address(shared, &own));
        let head = "# Made by `tenure join`. Paths are relative to the folder of this file.";
        files::replace(&path, &format!("{head}\n\n{}", merged(own, inherited))).map_err(failure_at(&path))
    }
}

/// Reads the key of an earlier attempt, or durably saves a new one.
fn key_in(path: &Path) -> io::Result<Ed25519KeyPair> {
    if !path.exists() {
        files::replace(path, &HEXLOWER.encode(&rand::random::<[u8; 32]>()))?;
    }
    let seed = HEXLOWER.decode(&fs::read(path)?).unwrap_or_default();
    Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|_| io::Error::other("it is damaged, so delete it"))
}

fn remove(path: &Path) -> Result<(), InitError> {
    files::remove(path).map_err(failure_at(path))
}

fn failure_at(path: &Path) -> impl FnOnce(io::Error) -> InitError {
    move |error| InitError::Io { path: path.to_owned(), error }
}
