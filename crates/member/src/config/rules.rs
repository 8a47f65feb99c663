//! Rules that relate several settings. A rule is skipped if one of its settings is itself invalid.

use std::net::SocketAddr;

use auth::tls::TlsFiles;
use input::file::is_public;

use super::error::ConfigError;
use super::raw::RawSettings;
use super::{CLIENT_TLS, Config, PEER_TLS};

type Rule = fn(&Config, &RawSettings) -> Result<(), ConfigError>;

/// Each rule, with the keys that it involves. A violation is reported at the location of the first
/// key that has a value.
const RULES: [(&[&str], Rule); 11] = [
    (&["session.dead_after", "session.ping_every"], pings),
    (&["audit.lease_log", "audit.file"], logs),
    (&["peer.voters", "cluster", "member"], voters),
    (&["peer.join", "cluster", "member", "peer.voters"], join),
    (&["juju.agent_login_min_pause", "juju.agent_login_max_pause"], |config, raws| {
        config.juju.check_pauses(raws)
    }),
    (&["juju.load_test_any_holder"], |config, raws| config.juju.check_load_test(raws, config.dev)),
    (&["juju.listen", "juju.enabled"], |config, raws| config.juju.check_listen(raws, config.dev)),
    (&["listen", CLIENT_TLS[0], CLIENT_TLS[1], CLIENT_TLS[2], "insecure_plain_listener"], |config, _| {
        reach(config, "listen", config.listen, config.tls.is_some())
    }),
    (
        &["etcd.listen", CLIENT_TLS[0], CLIENT_TLS[1], CLIENT_TLS[2], "insecure_plain_listener"],
        |config, _| {
            config.etcd_listen.map_or(Ok(()), |at| reach(config, "etcd.listen", at, config.tls.is_some()))
        },
    ),
    (&["etcd.listen", "listen", "peer.listen"], etcd_port),
    (&["peer.listen", PEER_TLS[0], PEER_TLS[1], PEER_TLS[2], "insecure_plain_listener"], |config, _| {
        let has_tls = config.peer_tls.is_some() || config.store.is_some();
        config.peer_listen.map_or(Ok(()), |at| reach(config, "peer.listen", at, has_tls))
    }),
];

impl Config {
    /// Records every violated rule.
    pub(super) fn check(&self, raws: &RawSettings) {
        for (keys, rule) in RULES {
            if keys.iter().any(|key| raws.is_mistaken(key)) {
                continue;
            }
            if let Err(error) = rule(self, raws) {
                let at = keys.iter().find_map(|key| raws.effective(key)).map(|(_, origin)| origin.clone());
                raws.mistake(at, error);
            }
        }
    }
}

fn pings(config: &Config, raws: &RawSettings) -> Result<(), ConfigError> {
    if config.dead_after >= 2 * config.ping_every {
        return Ok(());
    }
    Err(ConfigError::Conflict {
        rule: "session.dead_after must be at least twice session.ping_every".to_owned(),
        values: format!(
            "session.dead_after is {:?}{} and session.ping_every is {:?}{}",
            config.dead_after,
            raws.from("session.dead_after"),
            config.ping_every,
            raws.from("session.ping_every"),
        ),
        why: "a client needs time to answer a ping before it is considered dead",
    })
}

fn logs(config: &Config, raws: &RawSettings) -> Result<(), ConfigError> {
    let Some(path) = config.audit.as_deref().filter(|path| config.lease_log.as_deref() == Some(*path)) else {
        return Ok(());
    };
    Err(ConfigError::Conflict {
        rule: "audit.lease_log must differ from audit.file".to_owned(),
        values: format!(
            "both are {}: see audit.file{} and audit.lease_log{}",
            path.display(),
            raws.from("audit.file"),
            raws.from("audit.lease_log")
        ),
        why: "rotating one log would also rotate the other log's lines",
    })
}

/// Checks that the etcd port has an address of its own. The failed bind would blame another process.
fn etcd_port(config: &Config, raws: &RawSettings) -> Result<(), ConfigError> {
    let Some(etcd) = config.etcd_listen.filter(|etcd| etcd.port() != 0) else { return Ok(()) };
    let others = [("listen", Some(config.listen)), ("peer.listen", config.peer_listen)];
    let covers = |a: SocketAddr, b: SocketAddr| a.ip().is_unspecified() && a.is_ipv4() == b.is_ipv4();
    let clashes = |other: &SocketAddr| {
        other.port() == etcd.port() && (*other == etcd || covers(*other, etcd) || covers(etcd, *other))
    };
    let clash = others.into_iter().find_map(|(key, address)| Some((key, address.filter(clashes)?)));
    let Some((key, other)) = clash else { return Ok(()) };
    Err(ConfigError::Conflict {
        rule: format!("etcd.listen must differ from {key}"),
        values: format!(
            "they are {etcd} and {other}: see etcd.listen{} and {key}{}",
            raws.from("etcd.listen"),
            raws.from(key)
        ),
        why: "etcd's API needs a port of its own, usually 2379",
    })
}

/// Checks that a non-loopback listener has TLS, or is explicitly allowed without it.
fn reach(config: &Config, key: &'static str, listen: SocketAddr, has_tls: bool) -> Result<(), ConfigError> {
    if listen.ip().is_loopback() {
        return Ok(());
    }
    match (config.dev, config.insecure_plain_listener, has_tls) {
        // For a container. `--dev` ignores credentials, so it must not open a member that has some.
        (true, true, _) if key != "peer.listen" && !config.has_credentials() => Ok(()),
        (true, _, _) => Err(ConfigError::DevBeyondLoopback { key, listen }),
        (false, false, false) => Err(ConfigError::PlainBeyondLoopback { key, listen }),
        (false, _, _) => Ok(()),
    }
}

/// Checks that an initial voter knows its cluster and its own id.
fn voters(config: &Config, raws: &RawSettings) -> Result<(), ConfigError> {
    if config.peer_voters.is_empty() {
        return Ok(());
    }
    let voters: Vec<String> = config.peer_voters.keys().map(u64::to_string).collect();
    let values = |of: &str, is: String| {
        let voters = voters.join(", ");
        format!("peer.voters are {voters}{}, and {of} is {is}{}", raws.from("peer.voters"), raws.from(of))
    };
    let broken = |rule: &str, values, why| Err(ConfigError::Conflict { rule: rule.to_owned(), values, why });
    if config.cluster.is_none() {
        return broken(
            "peer.voters needs cluster",
            values("cluster", "not set".to_owned()),
            "give all voters the same cluster, 32 random hexadecimal digits; otherwise each would \
             generate its own id",
        );
    }
    match config.member {
        Some(member) if config.peer_voters.contains_key(&member) => Ok(()),
        member => broken(
            "peer.voters must include member",
            values("member", member.map_or("not set".to_owned(), |member| member.to_string())),
            "each initial voter must know its own id",
        ),
    }
}

/// Checks that a joining member knows its cluster and its own id, and is not an initial voter.
fn join(config: &Config, raws: &RawSettings) -> Result<(), ConfigError> {
    let missing = match () {
        () if !config.peer_join => return Ok(()),
        () if config.cluster.is_none() => "cluster",
        () if config.member.is_none() => "member",
        () if !config.peer_voters.is_empty() => {
            return Err(ConfigError::Conflict {
                rule: "peer.join and peer.voters exclude each other".to_owned(),
                values: format!(
                    "peer.join is true{}, and peer.voters is set{}",
                    raws.from("peer.join"),
                    raws.from("peer.voters")
                ),
                why: "a member either bootstraps or joins a cluster: remove one of the settings",
            });
        }
        () => return Ok(()),
    };
    Err(ConfigError::Conflict {
        rule: format!("peer.join needs {missing}"),
        values: format!("peer.join is true{}, and {missing} is not set", raws.from("peer.join")),
        why: "a new member needs its cluster's id, and a member id that has never been used",
    })
}

/// Returns the TLS files of one port, or records a mistake if they are incomplete. A certificate
/// and its key require each other, and CAs require both. The peer port also requires CAs, because
/// members always authenticate each other.
pub(super) fn tls_files(raws: &RawSettings, [cert, key, ca]: [&'static str; 3]) -> Option<TlsFiles> {
    let (cert_path, key_path, ca_path) = (raws.get_path(cert), raws.get_path(key), raws.get_path(ca));
    if [cert, key, ca].iter().any(|key| raws.is_mistaken(key)) {
        return None;
    }
    let (missing, set) = match (cert_path, key_path, ca_path) {
        (Some(_), Some(_), None) if ca == PEER_TLS[2] => (ca, cert),
        (Some(cert), Some(key), ca) => return Some(TlsFiles { cert, key, ca, binding_cas: Vec::new() }),
        (None, None, None) => return None,
        (Some(_), None, _) => (key, cert),
        (None, Some(_), _) => (cert, key),
        (None, None, Some(_)) => (cert, ca),
    };
    let at = raws.effective(set).map(|(_, origin)| origin.clone());
    raws.mistake(at, ConfigError::Incomplete { missing, set, origin: raws.from(set) });
    None
}

// The checks that a server gives other users no access by accident.
//
// They apply only when a server starts. Other commands read a configuration without the flags that
// its server will get.

impl Config {
    /// Whether a flag has accepted that ports authenticate no caller.
    pub(crate) fn allows_open_ports(&self) -> bool {
        self.dev || self.insecure_no_authentication || self.insecure_plain_listener
    }

    /// Checks that the client port authenticates, and that other users can read no password or key.
    pub fn check_exposure(&self) -> Result<(), ConfigError> {
        if !self.has_credentials() && !self.allows_open_ports() {
            return Err(ConfigError::NoAuthentication);
        }
        let urls = [
            ("--store", "TENURE_STORE_URL", &self.source.store, &self.store),
            ("--mirror-postgres", "TENURE_MIRROR_POSTGRES", &self.source.mirror_postgres, &self.mirror),
        ];
        for (flag, variable, given, url) in urls {
            if !self.dev && given.is_some() && url.as_ref().is_some_and(database::Url::has_password) {
                return Err(ConfigError::PasswordInFlag { flag, variable });
            }
        }
        for (setting, files) in [("tls.key", &self.tls), ("peer.tls.key", &self.peer_tls)] {
            if !self.dev && files.as_ref().is_some_and(|files| is_public(&files.key)) {
                return Err(ConfigError::PublicKeyFile { setting });
            }
        }
        Ok(())
    }
}
