//! `tenure restore --host`: restores a managed cluster on a new machine.
//!
//! ```text
//! backup ────────────────────────────────▶ data folder or schema, with a new operator's token
//! settings beside it ─┬─▶ member's folder ─▶ /etc/tenure
//! secrets in --from ──┘
//! ```
//!
//! The folder is that of `tenure init --managed`, with the old settings. It keeps the client CA if
//! that CA's key is given. The peer CA is always new, so old members cannot reach the new cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use auth::bindings::Binding;
use auth::identity::Secret;
use auth::tls::Role;
use database::Url;
use input::duration::GoDuration;
use os::files;
use replica::{Backup, RestoreSummary};
use toml::Table;

use super::RebuildError::Usage;
use super::newest::settings_beside;
use super::{RebuildError, Restore, RestoreTarget, epoch, open, schema};
use crate::config::{ClusterName, Config, MANAGED_LIFETIME_DEFAULT};
use crate::data::Command;
use crate::setup::init::{
    Authority, FILE_FIELDS, Founding, Init, InitError, SYSTEM_DATA, SYSTEM_FOLDER, StagedFolder,
    SystemInstaller, binding_files, config_in,
};
use crate::setup::settings::{SavedSettings, merged, remove, with_own_etcd_address};

/// The folder in [`SYSTEM_FOLDER`] that has the member's files until they are installed.
const STAGED_MEMBER: &str = "restored-member";

/// The first member of a restored cluster.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Rebuild {
    /// Its folder and its client port. The port defaults to that of the old members.
    pub init: Init,
    /// Its peer address. Defaults to the first host, with the default port.
    pub address: Option<String>,
    /// A folder with the client CA's key and the database's credentials, such as a copy of an old member's.
    pub secrets: Option<PathBuf>,
    /// The database, or `None` for Raft.
    pub store: Option<Url>,
    /// Whether `store` was chosen. A cluster on PostgreSQL must not move to Raft by an omission.
    pub is_store_chosen: bool,
    /// Sets up the system service instead of `init.folder`.
    pub is_system: bool,
    /// Allows a data folder on a volatile file system.
    pub allow_volatile_data: bool,
}

/// The result of [`Restore::rebuild`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Rebuilt {
    /// What happened to the grants.
    pub restored: RestoreSummary,
    /// Whether clients keep their CA.
    pub keeps_ca: bool,
    /// Whether the backup had its settings beside it.
    pub has_settings: bool,
    /// The installed settings that give access or name other machines, one in each line.
    pub to_review: Vec<String>,
}

impl Rebuild {
    /// A Raft member in a folder, with new CAs.
    pub fn new(init: Init) -> Rebuild {
        Rebuild {
            init,
            address: None,
            secrets: None,
            store: None,
            is_store_chosen: false,
            is_system: false,
            allow_volatile_data: false,
        }
    }

    /// The settings beside the backup, or else those among the secrets.
    fn old_settings(&self, beside: Option<SavedSettings>) -> Result<SavedSettings, RebuildError> {
        let copy = self.secrets.as_ref().map(|it| it.join("tenure.toml")).filter(|it| it.exists());
        let saved = match (beside, copy) {
            (Some(saved), _) => saved,
            (None, Some(path)) => {
                SavedSettings::of(&load(&path)?).map_err(|error| Usage(error.to_string()))?
            }
            (None, None) => return Ok(SavedSettings::default()),
        };
        if saved.get("tls", "managed") != Some(&true.into()) {
            let message = "--host creates a cluster with managed certificates, but the old one had none: omit \
                 --host, and give an old member's folder as --from";
            return Err(Usage(message.to_owned()));
        }
        if let Some(url) = saved.get("store", "url").filter(|_| !self.is_store_chosen) {
            return Err(Usage(format!(
                "the old cluster used PostgreSQL, at {url}, so name the new cluster's store: --store URL with a \
                 schema that no server has used, or --store raft"
            )));
        }
        Ok(saved)
    }

    /// The old client CA. The backup's settings say which one was current, so a retired key is refused.
    fn client_ca(&self, saved: &SavedSettings) -> Result<Option<Authority>, RebuildError> {
        let Some(folder) = &self.secrets else { return Ok(None) };
        let remedy = "give a current copy of a member's folder as --from, or omit --from to create new CAs. \
             To repeat a restore, name a backup from before it";
        let key =
            ["ca/client.key", "client.key"].map(|it| folder.join(it)).into_iter().find(|it| it.exists());
        let key = key.ok_or_else(|| Usage(format!("{} has no ca/client.key: {remedy}", folder.display())))?;
        let opened = match &saved.client_ca {
            Some(certs) => {
                Authority::with_key(certs.as_bytes(), "the backup's CA".as_ref(), &key, &Role::ClientCa)
            }
            None => Authority::at(key.with_extension("crt"), &Role::ClientCa),
        };
        opened.map(Some).map_err(|error| match error {
            InitError::Authority { path, cause } => Usage(format!("{}: {cause}; {remedy}", path.display())),
            error => error.into(),
        })
    }

    /// Writes the certificates, the default settings and the operator's access file.
    fn write_member(
        &self,
        folder: &StagedFolder,
        saved: &SavedSettings,
        old: u128,
    ) -> Result<(), RebuildError> {
        let tls = |key| saved.get("tls", key).and_then(|value| value.as_str());
        let name: Option<ClusterName> = tls("cluster_name").and_then(|name| name.parse().ok());
        let mut init = self.init.clone();
        init.drop_cluster_name(name.as_ref(), self.address.as_deref()).map_err(Usage)?;
        init.listen =
            init.listen.or(saved.port.map(|port| SocketAddr::new(init.listen_default().ip(), port)));
        let lifetime = tls("managed_lifetime").and_then(|text| GoDuration::parse(text).ok()?.unsigned());
        let managed = lifetime.or(Some(MANAGED_LIFETIME_DEFAULT));
        let mut founding = Founding::new(init.alone(self.store.as_ref(), self.address.clone())?, managed)?;
        let mut former = BTreeSet::from([format!("{old:032x}")]);
        former.extend(
            tls("former_clusters").into_iter().flat_map(|ids| ids.split(',')).map(|id| id.trim().to_owned()),
        );
        if let Some(mut clients) = self.client_ca(saved)? {
            former.insert(format!("{:032x}", clients.cluster()));
            clients.managed = managed;
            founding.clients = clients;
        }
        let former = Vec::from_iter(former).join(",");
        founding.names.former = &former;
        founding.names.cluster_name = name.as_ref();
        init.found(folder, founding, "admin", &Secret::draw())?;
        Ok(())
    }

    /// Adds the old settings, and the files of their bindings.
    fn write_settings(&self, folder: &StagedFolder, saved: SavedSettings) -> Result<Table, RebuildError> {
        let mut old = saved.settings;
        remove(&mut old, "store");
        remove(&mut old, "auth.first_token");
        if self.store.is_some() {
            remove(&mut old, "mirror");
        } else if self.allow_volatile_data {
            old.insert("allow_volatile_data".to_owned(), true.into());
        }
        for name in binding_files(&old, &FILE_FIELDS) {
            let copy = || std::fs::read_to_string(self.secrets.as_ref()?.join(name)).ok();
            if let Some(text) = saved.files.get(name).cloned().or_else(copy) {
                folder.add(name, &text)?;
            }
        }
        let own = config_in(folder.staging())?;
        let old = with_own_etcd_address(old, &own);
        let settings = merged(own, old);
        let path = folder.staging().join("tenure.toml");
        let head = "# Made by `tenure restore`. Paths are relative to the folder of this file.";
        files::replace(&path, &format!("{head}\n\n{settings}"))
            .map_err(|error| InitError::Io { path, error })?;
        Ok(settings)
    }

    /// Installs the files that the settings name in [`SYSTEM_FOLDER`], such as the database's password.
    fn install_secrets(&self, installer: &mut SystemInstaller, config: &Config) -> Result<(), InitError> {
        let Some(folder) = &self.secrets else { return Ok(()) };
        for name in system_files(config).filter(|name| folder.join(name).is_file()) {
            installer.add_secret(&folder.join(name), name)?;
        }
        Ok(())
    }
}

impl Restore<Rebuild> {
    /// Restores the backup, and creates the member's whole folder.
    ///
    /// # Errors
    /// [`RebuildError`]. It is safe to repeat the call.
    pub fn rebuild(&self) -> Result<Rebuilt, RebuildError> {
        let new = &self.new;
        let backup = self.read(open(&self.file)?)?;
        let beside = settings_beside(&self.file)?;
        let has_settings = beside.is_some();
        let saved = new.old_settings(beside)?;
        let target = if new.is_system {
            Path::new(SYSTEM_FOLDER).join(STAGED_MEMBER)
        } else {
            new.init.folder.clone()
        };
        let installer = new.is_system.then(|| SystemInstaller::for_restore(&target)).transpose()?;
        let folder = StagedFolder::begin(&target).map_err(|error| match error {
            // The advice for a member's folder fits only `tenure init`.
            InitError::NotEmpty { folder, .. } => InitError::NotEmpty { folder, is_ours: false },
            error => error,
        })?;
        new.write_member(&folder, &saved, backup.cluster())?;
        let settings = new.write_settings(&folder, saved)?;
        let restored = if let Some(mut installer) = installer {
            folder.commit()?;
            new.install_secrets(&mut installer, &load(&target.join("tenure.toml"))?)?;
            self.fill_system(backup, &target, installer)?
        } else {
            let restored = self.fill(backup, folder.staging(), &folder.staging().join("data"))?;
            folder.commit()?;
            restored
        };
        Ok(Rebuilt {
            restored,
            keeps_ca: new.secrets.is_some(),
            has_settings,
            to_review: to_review(&settings),
        })
    }

    fn fill_system(
        &self,
        backup: Backup,
        folder: &Path,
        installer: SystemInstaller,
    ) -> Result<RestoreSummary, RebuildError> {
        let remove =
            |path: &Path| files::remove(path).map_err(|error| InitError::Io { path: path.to_owned(), error });
        // It has the identity for an empty cluster.
        remove(&folder.join("data"))?;
        let restored = self.fill(backup, folder, Path::new(SYSTEM_DATA))?;
        if self.new.store.is_none() {
            // The dot follows a link to another disk.
            installer.hand_over(&Path::new(SYSTEM_DATA).join("."))?;
        }
        installer.install(folder)?;
        remove(folder)?;
        Ok(restored)
    }

    /// Writes the state of the member whose configuration is in `folder`.
    fn fill(&self, mut backup: Backup, folder: &Path, data: &Path) -> Result<RestoreSummary, RebuildError> {
        let config = load(&folder.join("tenure.toml"))?;
        let cluster = config.cluster.unwrap_or_default();
        // A member installs its first token only if the cluster has no other.
        if let Some(first) = &config.first_token {
            backup = backup.with_credential(first.id, first.credential(cluster));
        }
        let epoch = epoch(SystemTime::now())?;
        if let Some(url) = &self.new.store {
            return Ok(schema::store(url, cluster, backup, epoch, self.recovery())?);
        }
        let address = config.peer_voters.get(&1).cloned();
        let target = RestoreTarget { data: data.to_owned(), address, ..RestoreTarget::configured(&config)? };
        Ok(target.take(Command::Restore, 1)?.fill(backup, epoch, self.recovery())?.restored)
    }
}

fn load(path: &Path) -> Result<Config, RebuildError> {
    Config::of_file(path).map_err(|error| Usage(format!("the settings cannot be restored: {error}")))
}

/// The files that the databases' URLs and the bindings name in [`SYSTEM_FOLDER`], relative to it.
fn system_files(config: &Config) -> impl Iterator<Item = &Path> {
    let of_urls = config.store.iter().chain(&config.mirror).flat_map(Url::files).map(|(_, path)| path);
    let paths = of_urls.chain(config.bindings.iter().flat_map(Binding::files));
    let names = paths.filter_map(|path| path.strip_prefix(SYSTEM_FOLDER).ok());
    names.filter(|name| {
        !name.starts_with(STAGED_MEMBER) && name.components().all(|part| matches!(part, Component::Normal(_)))
    })
}

/// Anyone who can write to the backups' folder can change these settings.
fn to_review(settings: &Table) -> Vec<String> {
    let get = |key: &str| {
        let nested = || key.split_once('.').and_then(|(table, name)| settings.get(table)?.get(name));
        settings.get(key).into_iter().chain(nested())
    };
    let keys = [
        "auth.bindings",
        "insecure_no_authentication",
        "insecure_plain_listener",
        "juju.load_test_any_holder",
        "etcd.client_urls",
        "mirror.postgres",
        "backup.folder",
    ];
    let mut lines = Vec::new();
    for key in keys {
        let values = get(key).flat_map(|it| it.as_array().map_or(std::slice::from_ref(it), Vec::as_slice));
        lines.extend(values.map(|value| format!("{key}: {value}")));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_below_the_system_folder_are_installed() {
        let text = r#"
            mirror.postgres = "postgres://db/app?passfile=%2Fetc%2Ftenure%2Fpg%20pass&sslcert=/etc/tenure/../a&sslkey=/b/etc/tenure/c"
            [[auth.bindings]]
            issuer = "https://issuer.example"
            audience = "tenure"
            subject = "/etc/tenure/subject"
            keys = "https://issuer.example/keys"
            keys_ca = "/etc/tenure/restored-member/ca.crt"
            keys_token_file = "/etc/tenure/issuer/token"
            role = "operator"
            name = "operator"
        "#;
        let config = Config::of_text(text).unwrap();
        assert_eq!(Vec::from_iter(system_files(&config)), ["pg pass", "issuer/token"].map(Path::new));
    }
}
