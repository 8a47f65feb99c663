//! The settings that move from one machine to another: to a joiner, or with a backup to a restore.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use auth::https::AnyError;
use os::files;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::init::{FILE_FIELDS, binding_files};
use crate::config::{Config, KEYS};

/// The file with a backup's settings has the backup's name, and this extension.
pub const SAVED_EXTENSION: &str = "toml";

/// The settings and tables that describe one machine, or that are set from the effective values.
const LOCAL: [&str; 14] = [
    "member",
    "data",
    "listen",
    "peer",
    "juju.listen",
    "backup",
    "audit.file",
    "audit.lease_log",
    "auth.keys_cache",
    "accept_torn_tail",
    "allow_volatile_data",
    "store",
    "mirror",
    "upgrade",
];

/// What a restore needs besides a backup and the secrets. Later versions may add fields.
#[derive(Default, Serialize, Deserialize)]
pub struct SavedSettings {
    /// The members' client port.
    pub(super) port: Option<u16>,
    /// The certificates in `tls.client_ca`.
    pub(super) client_ca: Option<String>,
    /// The digest of the backup's bearer tokens, if it is known.
    pub tokens: Option<String>,
    pub(super) settings: Table,
    /// As [`public_files`].
    #[serde(default)]
    pub(super) files: BTreeMap<String, String>,
}

impl SavedSettings {
    /// The text of the file beside a backup. It has no secret.
    pub fn text(config: &Config, tokens: Option<String>) -> Result<String, AnyError> {
        let head = "# The settings of the member that wrote this backup, for `tenure restore --host`.";
        Ok(format!("{head}\n\n{}", toml::to_string(&SavedSettings { tokens, ..SavedSettings::of(config)? })?))
    }

    pub(super) fn of(config: &Config) -> Result<SavedSettings, AnyError> {
        let mut settings = shared(config)?;
        for secret in ["auth.first_token", "notify.url", "notify.heartbeat_url"] {
            remove(&mut settings, secret);
        }
        keep_known(&mut settings, "");
        if let Some(backup) = &config.backup {
            settings.insert("backup".to_owned(), backup.settings().into());
        }
        if let Some(file) = file_of(config) {
            make_bindings_relative(&mut settings, &std::path::absolute(files::above(&file))?);
        }
        Ok(SavedSettings {
            port: Some(config.listen.port()),
            client_ca: config.tls.as_ref().and_then(|tls| public_part(tls.ca.as_ref()?)),
            tokens: None,
            files: public_files(config, &settings),
            settings,
        })
    }

    pub(super) fn get(&self, table: &str, key: &str) -> Option<&Value> {
        self.settings.get(table)?.get(key)
    }
}

fn file_of(config: &Config) -> Option<PathBuf> {
    config.source.config.clone().or_else(|| std::env::var_os("TENURE_CONFIG").map(PathBuf::from))
}

/// The settings that all members should have, from the current content of this member's file.
pub(super) fn shared(config: &Config) -> Result<Table, AnyError> {
    let mut settings = Table::new();
    if let Some(path) = file_of(config) {
        // The parser's error would quote a line, which may have a password.
        let read = || input::text::read(&input::file::read(&path).ok()?).ok()?.parse().ok();
        settings = read().ok_or_else(|| {
            format!("{} is unreadable or invalid: run `tenure config check`", path.display())
        })?;
    }
    for key in LOCAL {
        remove(&mut settings, key);
    }
    for (table, name, url) in [("store", "url", &config.store), ("mirror", "postgres", &config.mirror)] {
        // `Display` omits the password.
        let entry = url.as_ref().map(|url| Table::from_iter([(name.to_owned(), url.to_string().into())]));
        settings.extend(entry.map(|entry| (table.to_owned(), entry.into())));
    }
    if let Some(backup) = config.backup.as_ref().filter(|it| it.is_inherited) {
        settings.insert("backup".to_owned(), backup.settings().into());
    }
    Ok(settings)
}

/// Removes a setting or a table.
pub(super) fn remove(settings: &mut Table, key: &str) {
    // TOML also allows a dotted key in quotes.
    settings.retain(|name, _| name != key && !name.starts_with(&format!("{key}.")));
    if let Some((table, name)) = key.split_once('.')
        && let Some(Value::Table(table)) = settings.get_mut(table)
    {
        table.remove(name);
    }
}

/// Removes the keys that were misspelt since the member's start. Their values could be passwords.
fn keep_known(table: &mut Table, prefix: &str) {
    table.retain(|name, value| {
        let key = format!("{prefix}{name}");
        let Value::Table(inner) = value else { return KEYS.iter().any(|known| known.key == key) };
        keep_known(inner, &format!("{key}."));
        !inner.is_empty()
    });
}

/// The certificates and key sets that the bindings name, by relative path.
pub(super) fn public_files(config: &Config, settings: &Table) -> BTreeMap<String, String> {
    let read = |name: &str| Some((name.to_owned(), public_part(&file_of(config)?.with_file_name(name))?));
    binding_files(settings, &["ca", "keys", "keys_ca"]).into_iter().filter_map(read).collect()
}

fn public_part(path: &Path) -> Option<String> {
    let bytes = input::file::read(path).ok()?;
    // A CA's file may have its key too.
    if let Ok(certificates) = input::pem::certificate_texts(&bytes) {
        return Some(certificates.concat());
    }
    // So may a key set.
    let mut set: serde_json::Value = serde_json::from_str(input::text::read(&bytes).ok()?).ok()?;
    for key in set.get_mut("keys")?.as_array_mut()?.iter_mut().filter_map(|key| key.as_object_mut()) {
        key.retain(|name, _| !["d", "p", "q", "dp", "dq", "qi", "oth", "k"].contains(&name.as_str()));
    }
    Some(set.to_string())
}

fn make_bindings_relative(settings: &mut Table, folder: &Path) {
    let bindings = settings.get_mut("auth").and_then(|auth| auth.get_mut("bindings")?.as_array_mut());
    for binding in bindings.into_iter().flatten() {
        for field in FILE_FIELDS {
            if let Some(Value::String(path)) = binding.get_mut(field)
                && let Ok(relative) = Path::new(path).strip_prefix(folder)
            {
                *path = relative.display().to_string();
            }
        }
    }
}

/// Adds the settings that `own` lacks. An earlier member's peer settings would not fit the new one.
pub(super) fn merged(mut own: Table, mut inherited: Table) -> Table {
    inherited.remove("peer");
    for (key, value) in inherited {
        match (own.get_mut(&key), value) {
            (Some(Value::Table(table)), Value::Table(other)) if key == "tls" => {
                *table = merged(table.clone(), other)
            }
            (Some(Value::Table(table)), Value::Table(other)) => table.extend(other),
            (Some(_), _) => {}
            (None, value) => drop(own.insert(key, value)),
        }
    }
    own
}

/// Moves the etcd port from an address of another machine to that of this member's client port.
pub(super) fn with_own_etcd_address(mut shared: Table, own: &Table) -> Table {
    let parse = |value: &Value| value.as_str()?.parse::<SocketAddr>().ok();
    if let Some(value) = shared.get_mut("etcd").and_then(|etcd| etcd.get_mut("listen"))
        && let Some((etcd, listen)) = parse(value).zip(own.get("listen").and_then(parse))
        && etcd.ip().is_loopback() == listen.ip().is_loopback()
    {
        *value = SocketAddr::new(listen.ip(), etcd.port()).to_string().into();
    }
    shared
}
