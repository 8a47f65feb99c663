//! The messages of `POST /v1/join`. Both contain secrets, so neither has `Debug`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use serde::{Deserialize, Serialize};
use toml::{Table, Value};
use utoipa::ToSchema;

use crate::config::Config;
use crate::https::AnyError;
use crate::identity::Secret;
use crate::setup::init::{Authority, binding_files};
use crate::tls::Role;

/// The settings and tables that describe one machine, or that are set from the effective values.
const LOCAL_SETTINGS: [&str; 12] = [
    "member",
    "data",
    "listen",
    "peer",
    "backup",
    "audit.file",
    "audit.lease_log",
    "auth.keys_cache",
    "accept_torn_tail",
    "allow_volatile_data",
    "store",
    "mirror",
];

/// A machine's request to join.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JoinRequest {
    /// The invitation's id and secret, in the form of a token.
    secret: String,
    /// The machine's peer address.
    pub(crate) address: String,
    /// Its Ed25519 public key, in hexadecimal.
    key: String,
    /// That key's signature of `secret` followed by `address`, in hexadecimal.
    signature: String,
}

/// What a new member needs to create its folder.
#[derive(Serialize, Deserialize, ToSchema)]
pub(crate) struct JoinResponse {
    /// Its id.
    pub(crate) member: u64,
    /// The CA of clients and client ports.
    pub(super) client_ca: CaFiles,
    /// The CA of members.
    pub(super) peer_ca: CaFiles,
    /// The lifetime of its certificates.
    pub(super) lifetime_ms: u64,
    /// The settings that members share, in TOML.
    pub(super) settings: String,
    /// The public files that their bindings name, by relative path.
    pub(super) files: BTreeMap<String, String>,
}

/// One CA, in PEM.
#[derive(Serialize, Deserialize, ToSchema)]
pub(super) struct CaFiles {
    /// Its certificate, and during a rotation the other CA's.
    pub(super) certificates: String,
    /// Its private key.
    pub(super) key: String,
}

impl JoinRequest {
    pub(super) fn new(secret: &Secret, address: &str, key: &Ed25519KeyPair) -> JoinRequest {
        JoinRequest {
            secret: secret.reveal(),
            address: address.to_owned(),
            key: HEXLOWER.encode(key.public_key().as_ref()),
            signature: HEXLOWER.encode(key.sign((secret.reveal() + address).as_bytes()).as_ref()),
        }
    }

    /// The secret and the public key, if the signature is valid.
    pub(crate) fn verify(&self) -> Option<(Secret, [u8; 32])> {
        let key: [u8; 32] = HEXLOWER.decode(self.key.as_bytes()).ok()?.try_into().ok()?;
        let signature = HEXLOWER.decode(self.signature.as_bytes()).ok()?;
        let message = format!("{}{}", self.secret, self.address);
        UnparsedPublicKey::new(&ED25519, key).verify(message.as_bytes(), &signature).ok()?;
        Some((self.secret.parse().ok()?, key))
    }
}

impl JoinResponse {
    /// Reads the files of a managed member. The caller sets `member`.
    pub(crate) fn read(config: &Config) -> Result<JoinResponse, AnyError> {
        let path = config.tls.as_ref().and_then(|files| files.ca.clone()).unwrap_or_default();
        let peer_path = match &config.peer_tls {
            Some(files) => files.ca.clone().unwrap_or_default(),
            None if config.store.is_some() => path.with_file_name("peer.crt"),
            None => return Err("invitations need TLS between the members: set peer.tls".into()),
        };
        let clients = Authority::at(path, &Role::ClientCa)?;
        let files = |ca: &Authority| CaFiles { certificates: ca.trusted().to_owned(), key: ca.issued().key };
        let file =
            config.source.config.clone().or_else(|| std::env::var_os("TENURE_CONFIG").map(PathBuf::from));
        let settings = shared_settings(config, file.as_deref())?;
        Ok(JoinResponse {
            member: 0,
            client_ca: files(&clients),
            peer_ca: files(&Authority::at(peer_path, &Role::PeerCa)?),
            lifetime_ms: config.managed.unwrap_or_default().as_millis() as u64,
            settings: settings.to_string(),
            files: file.map(|file| public_files(&settings, &file)).unwrap_or_default(),
        })
    }
}

fn public_files(settings: &Table, config_file: &Path) -> BTreeMap<String, String> {
    let read = |name: &str| {
        let bytes = input::file::read(&config_file.with_file_name(name)).ok()?;
        // A CA's file may have its key too.
        let text = match input::pem::certificate_texts(&bytes) {
            Ok(certificates) => certificates.concat(),
            Err(_) => {
                input::text::read(&bytes).ok().filter(|text| text.trim_start().starts_with('{'))?.to_owned()
            }
        };
        Some((name.to_owned(), text))
    };
    binding_files(settings, &["ca", "keys", "keys_ca"]).into_iter().filter_map(read).collect()
}

fn shared_settings(config: &Config, file: Option<&Path>) -> Result<Table, AnyError> {
    let mut settings = Table::new();
    if let Some(path) = file {
        // The parser's error would quote a line, which may have a password.
        let read = || input::text::read(&input::file::read(path).ok()?).ok()?.parse().ok();
        settings = read().ok_or_else(|| {
            format!("{} is unreadable or invalid: run `tenure config check`", path.display())
        })?;
    }
    for key in LOCAL_SETTINGS {
        // TOML also allows a dotted key in quotes.
        settings.retain(|name, _| name != key && !name.starts_with(&format!("{key}.")));
        if let Some((table, name)) = key.split_once('.')
            && let Some(Value::Table(table)) = settings.get_mut(table)
        {
            table.remove(name);
        }
    }
    for (table, name, url) in [("store", "url", &config.store), ("mirror", "postgres", &config.mirror)] {
        // `Display` omits the password.
        let entry = url.as_ref().map(|url| Table::from_iter([(name.to_owned(), url.to_string().into())]));
        settings.extend(entry.map(|entry| (table.to_owned(), entry.into())));
    }
    Ok(settings)
}
