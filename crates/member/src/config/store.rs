//! The settings of the PostgreSQL store and of the mirror, and their conflicts with those of Raft.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use database::Url;

use super::error::{ConfigError, Origin};
use super::raw::RawSettings;
use super::value::RawValue;
use super::{Config, PEER_TLS, PERMIT_FILE};

/// The number of further ports that a development server tries.
const SPARE_PORTS: u16 = 15;

const NO_BOOTSTRAP: &str =
    "servers find each other through the database, so none bootstraps or joins: remove one of the two";

/// The URL in `key`. Its paths are relative to the folder of the file that sets it, like other paths.
pub(super) fn url(raws: &RawSettings, key: &'static str) -> Option<Url> {
    let url = raws.get(key, |raw| {
        Url::parse(raw.words().unwrap_or_default()).map_err(|error| format!("a valid URL: {error}"))
    })?;
    let folder = match raws.effective(key) {
        Some((_, Origin::File { path, .. })) => os::files::above(path),
        _ => Path::new("."),
    };
    Some(url.relative_to(&std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned())))
}

/// The place of the permit for a first start: next to the file that names the cluster.
pub(super) fn permit(raws: &RawSettings) -> Option<PathBuf> {
    match raws.effective("cluster") {
        Some((_, Origin::File { path, .. })) => Some(path.with_file_name(PERMIT_FILE)),
        _ => None,
    }
}

/// Parses `peer.advertise`.
pub(super) fn advertised(raw: &RawValue) -> Result<String, String> {
    let is_wildcard = |words: &str| words.parse::<SocketAddr>().is_ok_and(|it| it.ip().is_unspecified());
    match raw.words() {
        Some(words) if replica::is_address(words) && !is_wildcard(words) => Ok(words.to_owned()),
        _ => Err("a HOST:PORT that the other servers can connect to, such as \"a.example:7401\"".to_owned()),
    }
}

/// The addresses after `first` for further development servers. Odd ports are left to Raft's peers.
pub(super) fn spare_addresses(first: SocketAddr) -> Vec<SocketAddr> {
    (1..=SPARE_PORTS).map(|n| SocketAddr::new(first.ip(), first.port() + 2 * n)).collect()
}

/// Records each setting that belongs to the other store.
pub(super) fn check(config: &Config, raws: &RawSettings) {
    if config.store.is_some() {
        reject_raft_settings(config, raws);
    } else if let Some((_, origin)) = raws.effective("peer.advertise")
        && !raws.is_mistaken("store.url")
    {
        let error = ConfigError::Conflict {
            rule: "peer.advertise needs store.url".to_owned(),
            values: format!("peer.advertise is set ({origin}), and store.url is not"),
            why: "a Raft member's address is set by peer.voters or `tenure members set-address`",
        };
        raws.mistake(Some(origin.clone()), error);
    }
}

fn reject_raft_settings(config: &Config, raws: &RawSettings) {
    let set = |key| (key, raws.effective(key).map(|(_, origin)| origin.clone()));
    let conflicts = [
        (set("data"), "a server that uses PostgreSQL has no data folder: remove one of the two"),
        (set("member"), "a server that uses PostgreSQL gets a new id at each start: remove `member`"),
        (set("peer.voters"), NO_BOOTSTRAP),
        (set("peer.addresses"), "servers that use PostgreSQL register at each start: remove peer.addresses"),
        (("peer.join", set("peer.join").1.filter(|_| config.peer_join)), NO_BOOTSTRAP),
        (set(PEER_TLS[0]), "servers that use PostgreSQL make their own peer certificates: remove peer.tls"),
        (
            set("mirror.postgres"),
            "a cluster in PostgreSQL always writes the table leaseholders, so it needs no \
             mirror: remove mirror.postgres",
        ),
    ];
    for ((key, origin), why) in conflicts {
        let Some(origin) = origin else { continue };
        let error = ConfigError::Conflict {
            rule: format!("{key} and store.url exclude each other"),
            values: format!("{key} is set ({origin}), and store.url is set{}", raws.from("store.url")),
            why,
        };
        raws.mistake(Some(origin), error);
    }
}
