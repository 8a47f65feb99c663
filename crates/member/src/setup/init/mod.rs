//! `tenure init`: creates a folder with everything that a member needs for a secure first start.
//!
//! ```text
//! DIR/                        mode 0700
//!   tenure.toml               for `tenure serve --config`; its paths are relative to DIR
//!   ca/client.crt peer.crt    the CAs for clients and for members
//!   ca/client.key peer.key    their keys, for adding members; keep them off members' machines
//!   node/server.crt .key      the client port's certificate
//!   node/peer.crt .key        the certificate for connections between members
//!   operator/NAME.crt .key    the operator's client certificate
//!   operator/NAME.token       the operator's token, valid once the cluster has bootstrapped
//!   operator/NAME.json        the operator's access file, with that token
//!   operator.env              shell variables with the endpoint and the credentials
//!   data/                     initial voters only: the identity that permits the first start
//!   first-start.toml          PostgreSQL only: permits the first start, which deletes it
//! ```
//!
//! The folder of an additional member has its own `node/` and the CA certificates, but no CA or
//! operator keys. The folder of an additional operator has `operator/`, `operator.env` and the
//! client CA's certificate.
//!
//! A folder for the PostgreSQL store has no `data/` and no `node/peer.*`. Its peer CA only records
//! the cluster's id. Several servers can start from copies of one such folder.
//!
//! With managed certificates, every member has the CA keys, and the operator has only `NAME.json`.
//!
//! Guarantees:
//! * The folder is created atomically, and existing files are never overwritten.
//! * The two CAs are independent: a certificate for one port is not accepted on the other.

mod authority;
mod binding_files;
mod error;
mod first;
mod folder;
mod host;
mod managed;
mod rotation;
mod system;
mod templates;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use auth::identity::Secret;
use auth::tls::{Name, Role, operator};

use crate::config::{PEER_LISTEN_DEFAULT, PERMIT_FILE, parse_voters};
use crate::data::first_identity;
use authority::{PemPair, Side};
use templates::{ConfigTemplate, StartMode, TlsNames};

pub(super) use authority::{Authority, hosts_in};
pub(super) use binding_files::{FILE_FIELDS, binding_files};
pub use error::InitError;
pub(super) use first::Founding;
pub(crate) use folder::StagedFolder;
pub use host::{Host, InvalidHost};
pub use managed::Renew;
pub use managed::{Renewer, endpoint_of};
pub use rotation::{Retirement, add_authorities, plan_retirement, retire_authorities, switch_authorities};
pub(super) use system::DATA as SYSTEM_DATA;
pub use system::{SYSTEM_FOLDER, SystemInstaller};
pub(super) use templates::bindable_peer_listen;
pub use templates::shell_quoted;

/// The default folder.
pub const FOLDER_DEFAULT: &str = "tenure";

/// The only file in an initial voter's data folder before its first start.
const FOUNDER: &str = "data/identity.toml";

/// Options for creating a member's folder.
#[derive(Clone, Debug)]
pub struct Init {
    /// The folder to create.
    pub folder: PathBuf,
    /// The hosts at which clients reach this member; at least one. The endpoint uses the first.
    pub hosts: Vec<Host>,
    /// The client listener's address. Defaults to loopback if all hosts are loopback, and otherwise
    /// to all interfaces.
    pub listen: Option<SocketAddr>,
}

/// A newly created member folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberFolder {
    /// Its path.
    pub folder: PathBuf,
    /// The cluster's id.
    pub cluster: u128,
    /// The member's id.
    pub member: u64,
    /// Where clients reach the member.
    pub endpoint: String,
    /// The ids and peer addresses of the initial voters. Empty for a single member.
    pub voters: BTreeMap<u64, String>,
}

/// How an additional member enters the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberKind {
    /// As an initial voter.
    New,
    /// By joining the running cluster.
    Joiner,
}

impl Init {
    /// The first host, with the default peer port.
    pub(super) fn peer_address(&self) -> Result<String, InitError> {
        Ok(format!(
            "{}:{}",
            self.hosts.first().ok_or(InitError::NoHost)?.in_url(),
            PEER_LISTEN_DEFAULT.port()
        ))
    }

    /// Writes an invited member's certificates and default configuration. `folder` has the CAs.
    pub(super) fn invited_node(
        &self,
        folder: &StagedFolder,
        member: u64,
        store: Option<&str>,
        lifetime: Duration,
    ) -> Result<MemberFolder, InitError> {
        let mut clients = open_clients(folder.staging())?;
        let mut peers = Authority::open(folder.staging(), "ca/peer", &Role::PeerCa)?;
        clients.managed = Some(lifetime);
        peers.managed = Some(lifetime);
        let mode = store.map_or(StartMode::Joiner, |url| StartMode::Database(url.to_owned()));
        self.node(folder, (peers.cluster(), member), (&clients, &peers), (mode, None), TlsNames::default())
    }

    /// Creates the folder of another member, with certificates from the CAs in `from`.
    ///
    /// # Errors
    /// As [`Init::cluster`]. Also fails if `from` lacks two CAs of one cluster, or is the folder of
    /// `member` itself. An initial voter must be listed in the configuration in `from`.
    pub fn member(&self, member: u64, from: &Path, further: MemberKind) -> Result<MemberFolder, InitError> {
        let (clients, peers) = authorities(from)?;
        let cluster = peers.cluster();
        let former = former_clusters_in(from);
        let store = store_in(from);
        if store.is_some() && further == MemberKind::Joiner {
            return Err(InitError::JoinWithDatabase { folder: from.to_owned() });
        }
        let voters = if further == MemberKind::Joiner { BTreeMap::new() } else { voters_in(from)? };
        let theirs = authority::owner(&from.join("node/peer.crt"));
        if theirs.is_some_and(|name| name.role == Role::Member(member)) {
            return Err(InitError::DuplicateMember { folder: from.to_owned(), member });
        }
        if further == MemberKind::New && voters.is_empty() && store.is_none() {
            return Err(InitError::SingleMember { folder: from.to_owned(), member });
        }
        check_voter(member, &voters)?;
        let folder = StagedFolder::begin(&self.folder)?;
        folder.write("ca/client.crt", clients.trusted())?;
        folder.write("ca/peer.crt", peers.trusted())?;
        // The first server often starts from this folder, because `from` has the CA keys.
        if let Ok(permit) = fs::read_to_string(from.join(PERMIT_FILE)) {
            folder.write(PERMIT_FILE, &permit)?;
        }
        let first = match (store, further) {
            (Some(url), _) => StartMode::Database(url),
            (None, MemberKind::Joiner) => StartMode::Joiner,
            (None, MemberKind::New) => StartMode::With(voters),
        };
        let token = if further == MemberKind::New { first_token_in(from)? } else { None };
        let names = TlsNames { former: &former, cluster_name: None };
        let made =
            self.node(&folder, (cluster, member), (&clients, &peers), (first, token.as_deref()), names)?;
        folder.commit()?;
        Ok(made)
    }

    /// Writes a member's certificates and configuration.
    fn node(
        &self,
        folder: &StagedFolder,
        (cluster, member): (u128, u64),
        (clients, peers): (&Authority, &Authority),
        (begins, first_token): (StartMode, Option<&str>),
        names: TlsNames<'_>,
    ) -> Result<MemberFolder, InitError> {
        let first = self.hosts.first().ok_or(InitError::NoHost)?;
        let owner = Name { cluster, role: Role::Member(member) };
        folder.write_pair("node/server", &clients.issue(&owner, &self.hosts, Side::Server)?)?;
        if !matches!(begins, StartMode::Database(_)) {
            folder.write_pair("node/peer", &peers.issue(&owner, &[], Side::Both)?)?;
        }
        let listen = self.listen.unwrap_or_else(|| self.listen_default());
        let peers_at = SocketAddr::new(listen.ip(), PEER_LISTEN_DEFAULT.port());
        folder.write(
            "tenure.toml",
            &ConfigTemplate {
                cluster,
                member,
                listen,
                peers_at,
                begins: &begins,
                first_token,
                names,
                managed: clients.managed,
            }
            .text(),
        )?;
        let voters = match begins {
            StartMode::With(voters) => {
                let text = first_identity(cluster, member, false).map_err(|error| InitError::Io {
                    path: self.folder.join(FOUNDER),
                    error: io::Error::other(error),
                })?;
                folder.write(FOUNDER, &text)?;
                voters
            }
            StartMode::Joiner | StartMode::Database(_) => BTreeMap::new(),
        };
        let endpoint = format!("https://{}:{}", first.in_url(), listen.port());
        Ok(MemberFolder { folder: self.folder.clone(), cluster, member, endpoint, voters })
    }

    pub(super) fn listen_default(&self) -> SocketAddr {
        let ip = match self.hosts[..] {
            [Host::Address(IpAddr::V6(first)), ..] if !first.is_loopback() => IpAddr::from([0_u16; 8]),
            _ if !self.hosts.iter().all(Host::is_this_machine) => IpAddr::from([0, 0, 0, 0]),
            // The certificate is valid for no other address than this one, such as 127.0.0.2.
            [Host::Address(address)] => address,
            _ => IpAddr::from([127, 0, 0, 1]),
        };
        SocketAddr::new(ip, api::PORT_DEFAULT)
    }
}

/// Creates the folder `target` for a new or existing operator, with a certificate from the CA in
/// `from`.
///
/// # Errors
/// As [`Init::member`].
pub fn init_operator(operator: &str, target: &Path, from: &Path) -> Result<(), InitError> {
    let operator = operator_name(operator)?;
    let clients = open_clients(from)?;
    let own = || {
        let listen: SocketAddr = config_in(from).ok()?.get("listen")?.as_str()?.parse().ok()?;
        Some(shell_quoted(&managed::endpoint_in(&from.join("node/server.crt"), listen.port())?))
    };
    let endpoints =
        operator_endpoints(from).or_else(own).unwrap_or_else(|| "https://localhost:7400".to_owned());
    let folder = StagedFolder::begin(target)?;
    folder.write("ca/client.crt", clients.trusted())?;
    write_operator(&folder, target, &clients, (&operator, None), &endpoints)?;
    folder.commit()
}

/// The endpoints in a folder's `operator.env`, still quoted for the shell.
pub fn operator_endpoints(folder: &Path) -> Option<String> {
    templates::endpoints_in(&fs::read_to_string(folder.join("operator.env")).ok()?).map(str::to_owned)
}

fn write_operator(
    folder: &StagedFolder,
    target: &Path,
    clients: &Authority,
    (operator, secret): (&str, Option<&Secret>),
    endpoints: &str,
) -> Result<(), InitError> {
    let owner = Name { cluster: clients.cluster(), role: Role::Operator(operator.to_owned()) };
    folder.write_pair(&format!("operator/{operator}"), &clients.issue(&owner, &[], Side::Client)?)?;
    if let Some(secret) = secret {
        folder.write(&format!("operator/{operator}.token"), &format!("{}\n", secret.reveal()))?;
    }
    folder.write("operator.env", &templates::operator_env(target, operator, endpoints, secret.is_some()))
}

fn operator_name(name: &str) -> Result<String, InitError> {
    operator(name).map_err(|why| InitError::Operator { name: name.to_owned(), why: why.to_string() })
}

/// Creates the peer CA of a restored cluster, and its first member's peer certificate. Clients keep
/// their CA.
///
/// # Errors
/// [`InitError::Certificate`].
pub(crate) fn peer_authority(
    cluster: u128,
    member: u64,
    managed: Option<Duration>,
) -> Result<(PemPair, PemPair), InitError> {
    let authority = Authority::new(cluster, Role::PeerCa, managed)?;
    let own = authority.issue(&Name { cluster, role: Role::Member(member) }, &[], Side::Both)?;
    Ok((authority.issued(), own))
}

/// Opens the client CA and the peer CA. The peer CA determines the cluster, because clients keep
/// the former cluster's CA after a restore or recovery.
fn authorities(from: &Path) -> Result<(Authority, Authority), InitError> {
    let (clients, peers) = (open_clients(from)?, Authority::open(from, "ca/peer", &Role::PeerCa)?);
    let is_former = || former_clusters_in(from).contains(&format!("{:032x}", clients.cluster()));
    if peers.cluster() == clients.cluster() || is_former() {
        Ok((clients, peers))
    } else {
        Err(InitError::TwoClusters { folder: from.to_owned() })
    }
}

fn open_clients(from: &Path) -> Result<Authority, InitError> {
    Authority::open(from, "ca/client", &Role::ClientCa)
}

fn check_voter(member: u64, voters: &BTreeMap<u64, String>) -> Result<(), InitError> {
    if voters.is_empty() || voters.contains_key(&member) {
        Ok(())
    } else {
        Err(InitError::NoVoter { member, voters: templates::listed(voters) })
    }
}

/// `peer.voters` from a folder's configuration, or empty.
///
/// # Errors
/// The configuration is unreadable or invalid.
pub fn voters_in(folder: &Path) -> Result<BTreeMap<u64, String>, InitError> {
    let wrong = |cause| InitError::Voters { path: folder.join("tenure.toml"), cause };
    match config_in(folder)?.get("peer").and_then(|peer| peer.get("voters")) {
        None => Ok(BTreeMap::new()),
        Some(voters) => parse_voters(voters.as_str().unwrap_or_default()).map_err(wrong),
    }
}

/// `auth.first_token` from a folder's configuration. Every initial voter needs this setting,
/// because any voter may be the one that installs the token.
fn first_token_in(folder: &Path) -> Result<Option<String>, InitError> {
    let config = config_in(folder)?;
    let token = config.get("auth").and_then(|auth| auth.get("first_token"));
    Ok(token.and_then(|token| token.as_str()).map(str::to_owned))
}

/// `tls.former_clusters` from a folder's configuration, or empty.
fn former_clusters_in(folder: &Path) -> String {
    let config = config_in(folder).ok();
    let named = config.as_ref().and_then(|config| config.get("tls")?.get("former_clusters")?.as_str());
    named.unwrap_or_default().to_owned()
}

/// Whether a folder's configuration has `tls.managed`.
fn is_managed(folder: &Path) -> bool {
    config_in(folder)
        .is_ok_and(|config| config.get("tls").and_then(|tls| tls.get("managed")) == Some(&true.into()))
}

/// `store.url` from a folder's configuration.
fn store_in(folder: &Path) -> Option<String> {
    Some(config_in(folder).ok()?.get("store")?.get("url")?.as_str()?.to_owned())
}

pub(super) fn config_in(folder: &Path) -> Result<toml::Table, InitError> {
    let path = folder.join("tenure.toml");
    let wrong = |cause: String| InitError::Voters { path: path.clone(), cause };
    let text = fs::read_to_string(&path).map_err(|error| wrong(error.to_string()))?;
    toml::from_str(&text).map_err(|error| wrong(error.message().to_owned()))
}
