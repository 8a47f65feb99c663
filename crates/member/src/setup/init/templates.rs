//! Templates for `tenure.toml` and `operator.env`.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;

use input::duration::GoDuration;

use crate::config::ClusterName;

/// The start of the endpoints line in `operator.env`.
const ENDPOINTS: &str = "export TENURE_ENDPOINTS=";

/// The peer certificates of a Raft member.
const PEER_TLS: &str =
    "[peer.tls]\ncert = \"node/peer.crt\"\nkey = \"node/peer.key\"\nca = \"ca/peer.crt\"\n";

/// A member's configuration.
pub(super) struct ConfigTemplate<'a> {
    pub(super) cluster: u128,
    pub(super) member: u64,
    pub(super) listen: SocketAddr,
    /// The peer listener's address for a joining member, or with a database.
    pub(super) peers_at: SocketAddr,
    pub(super) begins: &'a StartMode,
    /// The hashed token of the first operator.
    pub(super) first_token: Option<&'a str>,
    pub(super) names: TlsNames<'a>,
    /// The lifetime of managed certificates.
    pub(super) managed: Option<Duration>,
}

/// The cluster's other names.
#[derive(Clone, Copy, Default)]
pub(in crate::setup) struct TlsNames<'a> {
    /// The value of `tls.former_clusters`, or empty.
    pub(in crate::setup) former: &'a str,
    pub(in crate::setup) cluster_name: Option<&'a ClusterName>,
}

/// How a member enters its cluster.
pub(in crate::setup) enum StartMode {
    /// By bootstrapping it with these voters, or alone if there are none.
    With(BTreeMap<u64, String>),
    /// By joining a cluster.
    Joiner,
    /// By connecting to the database at this URL.
    Database(String),
}

impl ConfigTemplate<'_> {
    pub(super) fn text(&self) -> String {
        let ConfigTemplate { cluster, member, listen, peers_at, begins, first_token, names, managed } = self;
        let TlsNames { former, cluster_name } = names;
        let cluster_name = cluster_name.map_or(String::new(), |name| format!("cluster_name = \"{name}\"\n"));
        let managed = managed.map_or(String::new(), |lifetime| {
            format!("managed = true\nmanaged_lifetime = \"{}\"\n", GoDuration::from(lifetime))
        });
        let auth =
            first_token.map_or(String::new(), |token| format!("\n[auth]\nfirst_token = \"{token}\"\n"));
        let former =
            if former.is_empty() { String::new() } else { format!("former_clusters = \"{former}\"\n") };
        let peer = match begins {
            StartMode::Joiner => format!("\n[peer]\nlisten = \"{peers_at}\"\njoin = true\n"),
            // Servers on one machine need different ports, whereas a firewall needs a fixed one.
            StartMode::Database(_) if listen.ip().is_loopback() => String::new(),
            StartMode::Database(_) => format!("\n[peer]\nlisten = \"{peers_at}\"\n"),
            StartMode::With(voters) => match voters.get(member) {
                Some(own) => {
                    let listen =
                        if self.managed.is_some() { bindable_peer_listen(own) } else { peer_listen(own) };
                    format!("\n[peer]\nlisten = \"{}\"\nvoters = \"{}\"\n", listen, listed(voters))
                }
                None => String::new(),
            },
        };
        let (identity, store) = match begins {
            StartMode::Database(url) => {
                (String::new(), format!("[store]\nurl = {}\n", toml::Value::from(url.as_str())))
            }
            _ => (format!("member = {member}\ndata = \"data\"\n"), PEER_TLS.to_owned()),
        };
        format!(
            "# Made by `tenure init`. `tenure serve --print-config` lists all settings.\n\
             # Paths are relative to the folder of this file, so the folder can be moved.\n\
             \n\
             cluster = \"{cluster:032x}\"\n\
             {identity}\
             listen = \"{listen}\"\n\
             \n\
             [tls]\n\
             cert = \"node/server.crt\"\n\
             key = \"node/server.key\"\n\
             client_ca = \"ca/client.crt\"\n\
             {managed}\
             {cluster_name}\
             {former}\
             {auth}\n\
             [audit]\n\
             file = \"audit.jsonl\"\n\
             {peer}\n\
             {store}"
        )
    }
}

/// Formats voters as in `peer.voters`.
pub(super) fn listed(voters: &BTreeMap<u64, String>) -> String {
    voters.iter().map(|(id, address)| format!("{id}={address}")).collect::<Vec<_>>().join(",")
}

/// The listen address for a voter that is advertised at `address`. An IP address is used unchanged,
/// `localhost` becomes 127.0.0.1, and any other DNS name means all interfaces.
fn peer_listen(address: &str) -> String {
    let Some((host, port)) = address.rsplit_once(':') else { return address.to_owned() };
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    match bare.parse::<IpAddr>() {
        Ok(_) => address.to_owned(),
        Err(_) if host == "localhost" => format!("127.0.0.1:{port}"),
        Err(_) => format!("0.0.0.0:{port}"),
    }
}

/// Like [`peer_listen`], on the member's own machine. Behind NAT, that lacks its public address.
pub(in crate::setup) fn bindable_peer_listen(address: &str) -> String {
    match address.parse::<SocketAddr>() {
        Ok(SocketAddr::V4(own)) if UdpSocket::bind((*own.ip(), 0)).is_err() => {
            format!("0.0.0.0:{}", own.port())
        }
        _ => peer_listen(address),
    }
}

/// The contents of `operator.env`.
pub(super) fn operator_env(folder: &Path, operator: &str, endpoints: &str, has_token: bool) -> String {
    // Use absolute paths, because the file may be sourced from any folder.
    let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    let path = |rest: &str| shell_quoted(&folder.join(rest).display().to_string());
    let token = if has_token {
        format!("export TENURE_TOKEN_FILE={}\n", path(&format!("operator/{operator}.token")))
    } else {
        String::new()
    };
    format!(
        "# Endpoints and credentials. After `. operator.env`, tenure needs no flags. Made by `tenure init`.\n\
         unset TENURE_ACCESS_FILE\n\
         # Separate several endpoints with commas. If one does not respond, the next is tried.\n\
         {ENDPOINTS}{endpoints}\n\
         export TENURE_CA={}\n\
         export TENURE_CERT={}\n\
         export TENURE_KEY={}\n\
         {token}",
        path("ca/client.crt"),
        path(&format!("operator/{operator}.crt")),
        path(&format!("operator/{operator}.key"))
    )
}

/// The endpoints in an existing `operator.env`, still quoted for the shell. As in a shell, the last
/// line counts.
pub(super) fn endpoints_in(env: &str) -> Option<&str> {
    env.lines().rev().find_map(|line| line.strip_prefix(ENDPOINTS))
}

/// Quotes a word for a POSIX shell, if necessary.
pub fn shell_quoted(word: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/_-.:@%+=,".contains(&byte);
    if word.bytes().all(plain) { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}
