//! The messages of `POST /v1/join`. Both contain secrets, so neither has `Debug`.

use std::collections::BTreeMap;

use auth::https::AnyError;
use auth::identity::Secret;
use auth::tls::Role;
use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::config::Config;
use crate::setup::init::Authority;
use crate::setup::settings::{public_files, shared};

/// A machine's request to join.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// The invitation's id and secret, in the form of a token.
    secret: String,
    /// The machine's peer address.
    pub address: String,
    /// Its Ed25519 public key, in hexadecimal.
    key: String,
    /// That key's signature of `secret` followed by `address`, in hexadecimal.
    signature: String,
}

/// What a new member needs to create its folder.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct JoinResponse {
    /// Its id.
    pub member: u64,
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
    pub fn verify(&self) -> Option<(Secret, [u8; 32])> {
        let key: [u8; 32] = HEXLOWER.decode(self.key.as_bytes()).ok()?.try_into().ok()?;
        let signature = HEXLOWER.decode(self.signature.as_bytes()).ok()?;
        let message = format!("{}{}", self.secret, self.address);
        UnparsedPublicKey::new(&ED25519, key).verify(message.as_bytes(), &signature).ok()?;
        Some((self.secret.parse().ok()?, key))
    }
}

impl JoinResponse {
    /// Reads the files of a managed member. The caller sets `member`.
    pub fn read(config: &Config) -> Result<JoinResponse, AnyError> {
        let path = config.tls.as_ref().and_then(|files| files.ca.clone()).unwrap_or_default();
        let peer_path = match &config.peer_tls {
            Some(files) => files.ca.clone().unwrap_or_default(),
            None if config.store.is_some() => path.with_file_name("peer.crt"),
            None => return Err("invitations need TLS between the members: set peer.tls".into()),
        };
        let clients = Authority::at(path, &Role::ClientCa)?;
        let files = |ca: &Authority| CaFiles { certificates: ca.trusted().to_owned(), key: ca.issued().key };
        let settings = shared(config)?;
        Ok(JoinResponse {
            member: 0,
            client_ca: files(&clients),
            peer_ca: files(&Authority::at(peer_path, &Role::PeerCa)?),
            lifetime_ms: config.managed.unwrap_or_default().as_millis() as u64,
            settings: settings.to_string(),
            files: public_files(config, &settings),
        })
    }
}
