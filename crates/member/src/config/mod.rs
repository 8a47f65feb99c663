//! Merges the configuration file, the environment and flags into a validated [`Config`].
//!
//! ```text
//! tenure.toml ──▶ TENURE_* ──▶ flags ──▶ values ──▶ Config
//!      (each overrides those before it)    (parsed, relations checked)
//! ```
//!
//! An invalid value is never ignored. The error says where it was set and what it overrides.
//!
//! SIGHUP reloads the configuration. `log.level`, `notify`, the Juju login limits and the contents of
//! certificate files take effect at once; everything else needs a restart. An invalid file changes
//! nothing.

mod authentication;
mod backup;
mod check;
mod client_urls;
mod cluster_name;
mod error;
mod juju;
mod keys;
mod managed;
mod notify;
mod print;
mod raw;
mod rules;
mod sidecar;
mod store;
#[cfg(test)]
mod tests;
mod value;
mod voters;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use database::Url;
use os::clock::wall_seconds;

use crate::connection_limit::connections_default;
use auth::bindings::Binding;
use auth::tls::{CLIENT_TLS, PEER_TLS, TlsFiles};
use keys::misspelt_env;
use raw::RawSettings;

pub use backup::BackupSchedule;
pub use check::{check_file, check_file_with_warnings};
pub use cluster_name::ClusterName;
pub use error::{ConfigError, Origin};
pub use juju::{Juju, Throttle};
pub use keys::{DefaultValue, KEYS, Setting};
pub use managed::{MANAGED_LIFETIME_DEFAULT, MANAGED_LIFETIMES};
pub use notify::{NotifySettings, SecretUrl};
pub use print::{print_config, print_set};
pub use raw::Mistake;
pub use sidecar::Sidecar;
pub use value::FirstToken;
pub use voters::parse_voters;

pub use os::log::{LogFormat, LogLevel};

/// The default address for clients.
pub const LISTEN_DEFAULT: &str = api::ADDRESS_DEFAULT;
/// The default address for other members, if the cluster has any.
pub(crate) const PEER_LISTEN_DEFAULT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7401);
/// The file that lets a server create its cluster in PostgreSQL.
pub(crate) const PERMIT_FILE: &str = "first-start.toml";
/// How often the holders of a test server extend, and thereby learn of a revoke.
const TEST_EXTEND_AFTER: Duration = Duration::from_millis(100);
/// The default data folder with `--dev`.
const DEV_DATA: &str = "tenure-data";

/// A validated configuration. [`KEYS`] documents each setting's meaning, unit and default.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Config {
    /// Development mode: no authentication, no TLS required, and a torn log tail is truncated.
    pub dev: bool,
    /// The data folder. Empty if `store` is set.
    pub data: PathBuf,
    /// The PostgreSQL database that stores the log, or `None` for Raft.
    pub store: Option<Url>,
    /// The database in which a Raft cluster maintains the table `leaseholders`.
    pub mirror: Option<Url>,
    /// Where clients connect.
    pub listen: SocketAddr,
    /// The addresses to try, in order, if `listen` is in use.
    pub spare_listen: Vec<SocketAddr>,
    /// Where etcd's clients connect, or `None` if that API is off.
    pub etcd_listen: Option<SocketAddr>,
    /// The URLs in etcd's member list. If empty, they are derived from the members' addresses.
    pub etcd_client_urls: Vec<String>,
    /// The client port's TLS files, or `None` for plain HTTP.
    pub tls: Option<TlsFiles>,
    /// The lifetime of the certificates that this member signs for itself; `None` without `tls.managed`.
    pub managed: Option<Duration>,
    /// The name under which clients reach any member.
    pub cluster_name: Option<ClusterName>,
    /// Clients may resume TLS sessions.
    pub tls_resumption: bool,
    /// How long after a full handshake its session can be resumed.
    pub ticket_lifetime: Duration,
    /// Whether this member keeps the cluster from finishing an upgrade by itself.
    pub postpones_upgrade: bool,
    /// How long all members must have run before this one, as the leader, finishes an upgrade.
    pub upgrade_after: Duration,
    /// Predecessors of this cluster. Client certificates that name one of them are accepted.
    pub former_clusters: BTreeSet<u128>,
    /// Clients and members may connect from other machines without TLS.
    pub insecure_plain_listener: bool,
    /// The client port does not authenticate callers.
    pub insecure_no_authentication: bool,
    /// The hash of the token that `tenure init` created for the first operator.
    pub first_token: Option<FirstToken>,
    /// The roles of JWTs, and of certificates from other CAs.
    pub bindings: Vec<Binding>,
    /// The folder for the keys of the JWTs' issuers.
    pub keys_cache: PathBuf,
    /// The path of the audit log, if enabled.
    pub audit: Option<PathBuf>,
    /// The size at which the audit log is rotated.
    pub audit_bytes_max: u64,
    /// The path of the lease log (in the format of Juju's `lease.log`), if enabled.
    pub lease_log: Option<PathBuf>,
    /// Where the other members connect, or `None` if there are no others.
    pub peer_listen: Option<SocketAddr>,
    /// The peer address that a server of the PostgreSQL store publishes, if configured.
    pub peer_advertise: Option<String>,
    /// The TLS files for connections between members, or `None` for plain TCP.
    pub peer_tls: Option<TlsFiles>,
    /// The ids and peer addresses of a new cluster's initial voters. Empty for a single member.
    pub peer_voters: BTreeMap<u64, String>,
    /// Peer addresses that override the registered ones.
    pub peer_addresses: BTreeMap<u64, String>,
    /// A new member waits until it is added to a cluster.
    pub peer_join: bool,
    /// This is the member's first start, so it may create a cluster.
    pub first_start: bool,
    /// Every start before this Unix time, in seconds, may create a cluster.
    pub first_start_until: Option<i64>,
    /// Where `tenure init --store` may have left its permit for the first start.
    pub(crate) permit: Option<PathBuf>,
    /// The data folder may be on a file system that is volatile or has weak sync guarantees.
    pub allow_volatile_data: bool,
    /// A single voter may truncate a damaged log tail that it may have acknowledged.
    pub accept_torn_tail: bool,
    /// The cluster that the data folder must belong to, if configured.
    pub cluster: Option<u128>,
    /// The member that the data folder must belong to, if configured.
    pub member: Option<u64>,
    /// The log level.
    pub log_level: LogLevel,
    /// The log format.
    pub log_format: LogFormat,
    /// The maximum number of client connections.
    pub connections: usize,
    /// Whether the operator has set `connections`. Only the default has a reserve above it.
    pub has_connections_set: bool,
    /// The capacity of each request queue.
    pub commands: usize,
    /// A session is pinged after its client has been silent for this long.
    pub ping_every: Duration,
    /// A session is closed after its client has been silent for this long.
    pub dead_after: Duration,
    /// A session is closed after its client has left pending output unread for this long.
    pub stall_after: Duration,
    /// The lowest election timeout, if configured.
    pub election_timeout_min: Option<Duration>,
    /// The timeout for reading the log and the snapshot at startup.
    pub start_within: Duration,
    /// How long a graceful shutdown delivers responses before it closes the remaining connections.
    pub stop_within: Duration,
    /// The bytes of log after which a snapshot is taken.
    pub snapshot_log_bytes: u64,
    /// The approximate memory limit of the events retained for watches.
    pub watch_bytes: usize,
    /// The longest interval between the extends of a holder. Only a test server sets it.
    pub extend_after_max: Option<Duration>,
    /// The automatic backups, if enabled.
    pub backup: Option<BackupSchedule>,
    /// Where problems are sent.
    pub notify: NotifySettings,
    /// The settings of the Juju protocol.
    pub juju: Juju,
    /// The flags that this configuration was loaded with, kept for reloads.
    pub(crate) source: Flags,
}

/// The command-line flags. Values stay unparsed, so that this module validates all sources alike.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Flags {
    /// `--dev`.
    pub dev: bool,
    /// `--config FILE`. Defaults to `TENURE_CONFIG`, and then to no file.
    pub config: Option<PathBuf>,
    /// `--data DIR`.
    pub data: Option<PathBuf>,
    /// `--store URL`.
    pub store: Option<String>,
    /// `--mirror-postgres URL`.
    pub mirror_postgres: Option<String>,
    /// `--app` and its flags.
    pub sidecar: Option<Sidecar>,
    /// `--listen ADDRESS:PORT`. Port 0 picks a free port.
    pub listen: Option<String>,
    /// `--etcd-listen ADDRESS:PORT`. Port 0 picks a free port.
    pub etcd_listen: Option<String>,
    /// `--peer-listen ADDRESS:PORT`. Port 0 picks a free port.
    pub peer_listen: Option<String>,
    /// `--peer-advertise HOST:PORT`.
    pub peer_advertise: Option<String>,
    /// `--peer-voters ID=HOST:PORT,…`.
    pub peer_voters: Option<String>,
    /// `--peer-join`.
    pub peer_join: bool,
    /// `--first-start`.
    pub first_start: bool,
    /// `--first-start-until TIME`, as Unix time in seconds.
    pub first_start_until: Option<i64>,
    /// `--cluster ID`.
    pub cluster: Option<String>,
    /// `--member N`.
    pub member: Option<String>,
    /// `--insecure-plain-listener`.
    pub insecure_plain_listener: bool,
    /// `--insecure-no-authentication`.
    pub insecure_no_authentication: bool,
    /// `--allow-volatile-data`.
    pub allow_volatile_data: bool,
    /// `--accept-torn-tail`.
    pub accept_torn_tail: bool,
    /// `--juju`.
    pub juju: bool,
    /// `--load-test-any-holder`.
    pub load_test_any_holder: bool,
    /// `--log-level LEVEL`.
    pub log_level: Option<String>,
    /// `--log-format FORMAT`.
    pub log_format: Option<String>,
}

impl fmt::Debug for Flags {
    // The unparsed values are omitted, because a URL may contain a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Flags").field("dev", &self.dev).field("config", &self.config).finish_non_exhaustive()
    }
}

impl Config {
    /// Merges the configuration file (if any), the environment and `flags`.
    ///
    /// # Errors
    /// The first mistake, with its origin and a remedy.
    pub fn load(flags: &Flags) -> Result<Config, ConfigError> {
        if let Some((name, meant)) =
            misspelt_env(std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()))
        {
            return Err(ConfigError::UnknownVariable { name, meant });
        }
        Config::load_with(flags, &|name| std::env::var_os(name))
    }

    /// The configuration in one file, whatever the environment says.
    pub(crate) fn of_file(path: &std::path::Path) -> Result<Config, ConfigError> {
        Config::load_with(&Flags { config: Some(path.to_owned()), ..Flags::default() }, &|_| None)
    }

    /// The configuration of `tenure test-server`. It ignores the environment, which may name the
    /// store of a real cluster.
    ///
    /// # Errors
    /// `data` or `listen` is invalid.
    pub fn of_test_server(data: PathBuf, listen: Option<String>) -> Result<Config, ConfigError> {
        let flags = Flags {
            data: Some(data),
            listen: listen.or_else(|| Some("127.0.0.1:0".to_owned())),
            insecure_plain_listener: true,
            allow_volatile_data: true,
            first_start: true,
            log_level: Some("error".to_owned()),
            ..Flags::default()
        };
        Ok(Config { extend_after_max: Some(TEST_EXTEND_AFTER), ..Config::load_with(&flags, &|_| None)? })
    }

    /// The application whose sidecar this server is.
    pub fn sidecar(&self) -> Option<&Sidecar> {
        self.source.sidecar.as_ref()
    }

    /// Whether a flag lets this start create a cluster.
    pub(crate) fn may_bootstrap(&self) -> bool {
        self.first_start || self.dev || self.first_start_until.is_some_and(|until| wall_seconds() < until)
    }

    fn load_with(flags: &Flags, env: &dyn Fn(&str) -> Option<OsString>) -> Result<Config, ConfigError> {
        let mut raws = RawSettings::default();
        raws.add_all(flags, env);
        Config::of(raws, flags)
    }

    /// Parses the text of a configuration file, ignoring the environment.
    #[cfg(any(test, feature = "testing"))]
    pub fn of_text(text: &str) -> Result<Config, ConfigError> {
        let (mut raws, flags) =
            (RawSettings::default(), Flags { data: Some(PathBuf::from("d")), ..Flags::default() });
        raws.add_text(std::path::Path::new("tenure.toml"), text);
        raws.add_flags(&flags);
        Config::of(raws, &flags)
    }

    /// Returns the configuration, or the first mistake.
    fn of(raws: RawSettings, flags: &Flags) -> Result<Config, ConfigError> {
        let config = Config::checked(&raws, flags);
        match raws.into_mistakes().into_iter().next() {
            Some(mistake) => Err(mistake.error),
            None => Ok(config),
        }
    }

    /// Parses and validates the settings, and records mistakes in `raws`. If there are any, the
    /// result must not be used to serve.
    fn checked(raws: &RawSettings, flags: &Flags) -> Config {
        let config = Config::parse(raws, flags);
        sidecar::check(&config, raws);
        store::check(&config, raws);
        config.check(raws);
        // Checked last, so that invalid values are reported before missing ones.
        let is_missing = config.data.as_os_str().is_empty() && config.store.is_none();
        if is_missing && !raws.is_mistaken("data") && !raws.is_mistaken("store.url") {
            raws.mistake(None, ConfigError::NoData);
        }
        config
    }

    /// Parses the settings. A missing or invalid value gets its default, and an invalid one is
    /// recorded in `raws`. A missing data folder becomes an empty path.
    fn parse(raws: &RawSettings, flags: &Flags) -> Config {
        let dev = flags.dev;
        let listen = raws.get("listen", value::address);
        let store = store::url(raws, "store.url");
        let has_spares = dev && store.is_some() && listen.is_none();
        let listen = listen.unwrap_or(SocketAddr::from(([127, 0, 0, 1], api::PORT_DEFAULT)));
        let data =
            raws.get_path("data").or_else(|| (dev && store.is_none()).then(|| PathBuf::from(DEV_DATA)));
        let peer_voters = raws.get("peer.voters", voters::voters).unwrap_or_default();
        let peer_listen = raws.get("peer.listen", value::address);
        let peer_join = raws.get("peer.join", value::yes_or_no).unwrap_or(false);
        let peer_default = || (peer_join || !peer_voters.is_empty()).then_some(PEER_LISTEN_DEFAULT);
        let is_single = peer_voters.len() <= 1 && !peer_join;
        let connections = raws.get("limits.connections", value::connections);
        let bindings = authentication::list(raws);
        let managed = managed::lifetime(raws);
        Config {
            dev,
            permit: store.as_ref().and_then(|_| store::permit(raws)),
            store,
            mirror: store::url(raws, "mirror.postgres"),
            listen,
            spare_listen: if has_spares { store::spare_addresses(listen) } else { Vec::new() },
            etcd_listen: raws.get("etcd.listen", value::address),
            etcd_client_urls: raws.get("etcd.client_urls", client_urls::urls).unwrap_or_default(),
            peer_advertise: raws.get("peer.advertise", store::advertised),
            tls: rules::tls_files(raws, CLIENT_TLS)
                .map(|files| TlsFiles { binding_cas: authentication::cas(&bindings), ..files }),
            bindings,
            keys_cache: authentication::keys_cache(raws, data.as_deref()),
            managed,
            cluster_name: ClusterName::parse(raws, managed.is_some()),
            tls_resumption: raws.get("tls.resumption", value::yes_or_no).unwrap_or(true),
            postpones_upgrade: raws.get("upgrade.postpone", value::yes_or_no).unwrap_or(false),
            upgrade_after: Duration::from_mins(5),
            ticket_lifetime: raws
                .get("tls.ticket_lifetime", value::duration)
                .unwrap_or(Duration::from_hours(24)),
            former_clusters: raws.get("tls.former_clusters", value::former_clusters).unwrap_or_default(),
            peer_tls: rules::tls_files(raws, PEER_TLS),
            insecure_plain_listener: raws.get("insecure_plain_listener", value::yes_or_no).unwrap_or(false),
            insecure_no_authentication: raws
                .get("insecure_no_authentication", value::yes_or_no)
                .unwrap_or(false),
            first_token: raws.get("auth.first_token", value::first_token),
            audit: raws.get_path("audit.file"),
            lease_log: raws.get_path("audit.lease_log"),
            audit_bytes_max: raws.get("audit.bytes_max", value::bytes).unwrap_or(256 << 20),
            peer_listen: peer_listen.or_else(peer_default),
            allow_volatile_data: raws.get("allow_volatile_data", value::yes_or_no).unwrap_or(dev),
            accept_torn_tail: raws.get("accept_torn_tail", value::yes_or_no).unwrap_or(dev && is_single),
            peer_voters,
            peer_addresses: raws.get("peer.addresses", voters::addresses).unwrap_or_default(),
            peer_join,
            first_start: flags.first_start,
            first_start_until: flags.first_start_until,
            cluster: raws.get("cluster", value::cluster),
            member: raws.get("member", value::member),
            log_level: raws.get("log.level", value::level).unwrap_or(LogLevel::Info),
            log_format: raws.get("log.format", value::format).unwrap_or(LogFormat::Text),
            connections: connections.unwrap_or_else(connections_default),
            has_connections_set: connections.is_some(),
            commands: raws.get("limits.commands", value::commands).unwrap_or(lease::QUEUE_MAX),
            ping_every: raws.get("session.ping_every", value::duration).unwrap_or(Duration::from_secs(20)),
            dead_after: raws.get("session.dead_after", value::duration).unwrap_or(Duration::from_secs(40)),
            stall_after: raws.get("session.stall_after", value::duration).unwrap_or(Duration::from_secs(10)),
            election_timeout_min: raws.get("election.timeout_min", value::election_timeout),
            start_within: raws.get("start.within", value::duration).unwrap_or(Duration::from_secs(300)),
            stop_within: raws.get("stop.within", value::duration).unwrap_or(Duration::from_secs(2)),
            snapshot_log_bytes: raws.get("snapshot.log_bytes", value::bytes).unwrap_or(64 << 20),
            watch_bytes: raws.get("watch.bytes", value::bytes).map_or(48 << 20, |bytes| bytes as usize),
            extend_after_max: None,
            backup: BackupSchedule::parse(raws),
            notify: NotifySettings::parse(raws),
            juju: Juju::parse(raws),
            data: data.unwrap_or_default(),
            source: flags.clone(),
        }
    }

    /// Whether the client port authenticates callers.
    pub fn authenticates(&self) -> bool {
        self.has_credentials() && !self.dev && !self.insecure_no_authentication
    }

    fn has_credentials(&self) -> bool {
        self.tls.is_some()
            || self.first_token.is_some()
            || !self.bindings.is_empty()
            || self.sidecar().is_some()
    }

    /// Which events are kept for watches.
    pub(crate) fn window(&self) -> replica::Window {
        replica::Window { bytes: self.watch_bytes, ..replica::Window::default() }
    }

    /// Loads the configuration again, with the original flags.
    ///
    /// # Errors
    /// As [`Config::load`].
    pub fn reload(&self) -> Result<Config, ConfigError> {
        Config::load(&self.source)
    }

    /// Whether `newer` changes a setting that takes effect only after a restart.
    pub fn needs_restart(&self, newer: &Config) -> bool {
        let mut kept = Config { log_level: newer.log_level, notify: newer.notify.clone(), ..self.clone() };
        kept.juju.throttle = newer.juju.throttle.clone();
        kept != *newer
    }
}
