//! Creates a complete folder for a member that replaces one of the old cluster. `tenure serve` can
//! start from it, and clients need no changes.
//!
//! ```text
//!   tenure.toml      the old settings, with the new cluster id, data folder and peer address
//!   node/server.*    copied, because clients trust this certificate
//!   ca/client.*      copied (the key if present), so clients keep their credentials
//!   ca/peer.*        new, like node/peer.*, so old members cannot reach the new cluster
//!   operator*        copied if present, like the files of bindings
//!   data/            filled by the restore or recovery, unless the store is a database
//! ```
//!
//! The folder is staged, and renamed as the last step. Files outside the old configuration's folder
//! are not copied.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use auth::identity::Secret;
use database::Url;
use toml::{Table, Value};

use super::RestoreError;
use crate::config::{Config, Flags, PEER_LISTEN_DEFAULT};
use crate::setup::init::{FILE_FIELDS, StagedFolder, binding_files, peer_authority};

/// The member to replace, and the folder of its replacement.
#[derive(Clone, Debug)]
pub struct Replacement {
    /// The old member's configuration, its `tenure.toml`.
    pub old: PathBuf,
    /// The folder to create.
    pub folder: PathBuf,
}

/// The new cluster's store, which may differ from the old one's.
pub(super) enum NewStore<'a> {
    /// Raft, with the first member's id, the peer address that the survivor listened on, and the
    /// port of `--address`.
    Raft { member: u64, listen: Option<SocketAddr>, port: Option<u16> },
    /// PostgreSQL.
    Database(&'a Url),
}

/// The replacement's folder, under construction.
pub(super) struct NewFolder {
    folder: StagedFolder,
    target: PathBuf,
    /// The old configuration's folder, the base of its relative paths.
    old: PathBuf,
    settings: Table,
    pub(super) config: Config,
}

impl Replacement {
    /// Reads the old configuration and creates the staging folder.
    pub(super) fn begin(&self) -> Result<NewFolder, RestoreError> {
        let unreadable = |cause: String| RestoreError::Old { path: self.old.clone(), cause };
        let flags = Flags { config: Some(self.old.clone()), ..Flags::default() };
        let config = Config::load(&flags).map_err(|error| unreadable(error.to_string()))?;
        let text = fs::read_to_string(&self.old).map_err(|error| unreadable(error.to_string()))?;
        let settings = toml::from_str(&text).map_err(|error| unreadable(error.message().to_owned()))?;
        Ok(NewFolder {
            folder: StagedFolder::begin(&self.folder)?,
            target: self.folder.clone(),
            old: os::files::above(&self.old).to_owned(),
            settings,
            config,
        })
    }
}

impl NewFolder {
    /// The data folder inside the staging folder.
    pub(super) fn data(&self) -> PathBuf {
        self.folder.staging().join("data")
    }

    /// Removes `auth.first_token` if that token was revoked or deleted. A backup from before cluster
    /// version 8 has no record of it, so the new cluster would install it again.
    pub(super) fn drop_ended_first_token(&mut self, backup: &replica::Backup) {
        let Some(id) = self.config.first_token.as_ref().map(|token| token.id) else { return };
        // The token of a new `tenure init` is missing from the backup too.
        let is_same_cluster = self.config.cluster.is_none_or(|cluster| cluster == backup.cluster());
        let is_over = backup.is_revoked(id) || (is_same_cluster && backup.may_have_forgotten(id));
        let Some(Value::Table(auth)) = self.settings.get_mut("auth").filter(|_| is_over) else { return };
        auth.remove("first_token");
        // Without TLS, only this setting turns authentication on. The new secret is discarded.
        if self.config.tls.is_none() {
            let unusable = Secret::draw();
            let setting = format!("{}-{}-unusable", unusable.id(), unusable.hash_hex());
            auth.insert("first_token".to_owned(), setting.into());
        }
    }

    /// Writes the remaining files and renames the folder. Returns whether it has the client CA's
    /// key.
    pub(super) fn finish(
        mut self,
        old_cluster: u128,
        cluster: u128,
        store: NewStore<'_>,
    ) -> Result<CaKeyPresence, RestoreError> {
        let has_ca = self.keep_client_side(old_cluster)?;
        self.keep_operator()?;
        self.settings.insert("cluster".to_owned(), Value::from(format!("{cluster:032x}")));
        match store {
            NewStore::Raft { member, listen, port } => {
                self.use_raft(cluster, member, self.peer_listen(listen, port))?
            }
            NewStore::Database(url) => self.use_database(cluster, url)?,
        }
        for name in binding_files(&self.settings, &FILE_FIELDS) {
            // A missing file must not prevent a restore. The start reports it.
            if let Ok(text) = fs::read_to_string(self.old.join(name)) {
                self.folder.add(name, &text)?;
            }
        }
        let text = toml::to_string(&self.settings)
            .map_err(|error| RestoreError::Old { path: self.old.clone(), cause: error.to_string() })?;
        let head = "# Created by `tenure recover` or `tenure restore` from the old member's settings. Paths are \
             relative to this file's folder.\n\n";
        self.folder.write("tenure.toml", &format!("{head}{text}"))?;
        self.folder.commit()?;
        Ok(has_ca)
    }

    fn peer_listen(&self, remembered: Option<SocketAddr>, port: Option<u16>) -> SocketAddr {
        let old = self.config.peer_listen.or(remembered);
        let listen = old.unwrap_or(SocketAddr::new(self.config.listen.ip(), PEER_LISTEN_DEFAULT.port()));
        // A Raft member keeps its listener, because a port mapping may lead to it.
        let port = port.filter(|_| old.is_none() || self.config.store.is_some());
        SocketAddr::new(listen.ip(), port.unwrap_or(listen.port()))
    }

    fn use_raft(&mut self, cluster: u128, member: u64, listen: SocketAddr) -> Result<(), RestoreError> {
        self.settings.remove("store");
        let mut peer = Table::from_iter([("listen".to_owned(), Value::from(listen.to_string()))]);
        if self.has_peer_tls() {
            let (authority, own) = peer_authority(cluster, member, self.config.managed)?;
            self.folder.write_pair("ca/peer", &authority)?;
            self.folder.write_pair("node/peer", &own)?;
            let files = [("cert", "node/peer.crt"), ("key", "node/peer.key"), ("ca", "ca/peer.crt")];
            let tls = files.map(|(key, path)| (key.to_owned(), Value::from(path)));
            peer.insert("tls".to_owned(), Value::Table(Table::from_iter(tls)));
        }
        let own = [
            ("member", Value::from(i64::try_from(member).unwrap_or(i64::MAX))),
            ("data", Value::from("data")),
            ("peer", Value::Table(peer)),
        ];
        self.settings.extend(own.map(|(key, value)| (key.to_owned(), value)));
        Ok(())
    }

    fn use_database(&mut self, cluster: u128, url: &Url) -> Result<(), RestoreError> {
        for key in ["member", "data", "mirror"] {
            self.settings.remove(key);
        }
        if let Some(Value::Table(peer)) = self.settings.get_mut("peer") {
            peer.retain(|key, _| matches!(key, "listen" | "advertise"));
        }
        let store = Table::from_iter([("url".to_owned(), Value::from(url.expose()))]);
        self.settings.insert("store".to_owned(), Value::Table(store));
        if self.config.tls.is_some() {
            // `tenure init --from` reads the cluster's id from this CA.
            self.folder.write_pair("ca/peer", &peer_authority(cluster, 1, self.config.managed)?.0)?;
        }
        Ok(())
    }

    /// Whether a new Raft member gets a peer certificate. After a move from a database, that depends
    /// on the client port, because `tenure init` needs both CAs to add a member.
    fn has_peer_tls(&self) -> bool {
        self.config.peer_tls.is_some() || (self.config.store.is_some() && self.config.tls.is_some())
    }

    /// Copies the client port's certificate, key and CA.
    fn keep_client_side(&mut self, old_cluster: u128) -> Result<CaKeyPresence, RestoreError> {
        let Some(tls) = self.config.tls.clone() else { return Ok(CaKeyPresence::NotNeeded) };
        let mut has_ca = CaKeyPresence::NotNeeded;
        let files = [
            ("cert", Some(tls.cert), "node/server.crt"),
            ("key", Some(tls.key), "node/server.key"),
            ("client_ca", tls.ca.clone(), "ca/client.crt"),
        ];
        for (key, path, name) in files {
            let Some(path) = path.filter(|path| path.starts_with(&self.old)) else { continue };
            self.copy(&path, name)?;
            self.tls().insert(key.to_owned(), Value::from(name));
        }
        if let Some(ca) = tls.ca.filter(|ca| ca.starts_with(&self.old)) {
            let key = ca.with_extension("key");
            has_ca = if key.exists() { CaKeyPresence::Yes } else { CaKeyPresence::No };
            if key.exists() {
                self.copy(&key, "ca/client.key")?;
            }
        }
        let former = self.config.former_clusters.iter().copied().chain(self.config.cluster);
        let mut former: Vec<String> = former.chain([old_cluster]).map(|id| format!("{id:032x}")).collect();
        former.sort();
        former.dedup();
        self.tls().insert("former_clusters".to_owned(), Value::from(former.join(",")));
        Ok(has_ca)
    }

    fn keep_operator(&self) -> Result<(), RestoreError> {
        let Ok(files) = fs::read_dir(self.old.join("operator")) else { return Ok(()) };
        for file in files.filter_map(Result::ok) {
            let name = file.file_name().to_string_lossy().into_owned();
            self.copy(&file.path(), &format!("operator/{name}"))?;
        }
        let absolute = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let (old, new) = (absolute(&self.old), absolute(&self.target));
        if let Ok(text) = fs::read_to_string(self.old.join("operator.env")) {
            let text = text.replace(&format!("{}/", old.display()), &format!("{}/", new.display()));
            self.folder.write("operator.env", &text)?;
        }
        Ok(())
    }

    fn tls(&mut self) -> &mut Table {
        let tls = self.settings.entry("tls").or_insert_with(|| Value::Table(Table::new()));
        if !tls.is_table() {
            *tls = Value::Table(Table::new());
        }
        match tls {
            Value::Table(table) => table,
            _ => unreachable!("just replaced by a table"),
        }
    }

    fn copy(&self, from: &Path, name: &str) -> Result<(), RestoreError> {
        let text = fs::read_to_string(from)
            .map_err(|error| RestoreError::Old { path: from.to_owned(), cause: error.to_string() })?;
        Ok(self.folder.write(name, &text)?)
    }
}

/// Whether a folder has the client CA's key, which signs the client port certificates of new
/// members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaKeyPresence {
    /// The key is in the folder.
    Yes,
    /// The key is kept elsewhere.
    No,
    /// The cluster has no TLS, or uses an external CA.
    NotNeeded,
}
