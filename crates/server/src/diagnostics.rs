//! Measurements of a member's machine, which `tenure doctor` evaluates.
//!
//! A running member measures itself (`service/diagnose.rs`), because its limits and its network may
//! differ from those of the operator's shell. Before a start, [`Diagnostics::of_config`] measures
//! the calling process instead.

use std::net::{TcpStream, ToSocketAddrs};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use api::wire::DiskUsage;
use auth::tls::{self, Expiry, Reload};
use clock::{DRIFT_MAX, Sample};
use member::config::Config;
use member::connection_limit::RESERVED_FILES;
use member::store::{DatabaseProbe, DatabaseState};
use nix::sys::resource::{Resource, getrlimit};
use os::clock::wall_seconds;
use os::system;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::metrics::file_system_usage;

/// The interval over which the two monotonic clocks are compared.
const CLOCK_INTERVAL: Duration = Duration::from_millis(200);
/// The disk test ends after this many syncs, or after [`SYNC_TEST_MAX`].
const SYNCS: usize = 50;
const SYNC_TEST_MAX: Duration = Duration::from_secs(2);
const CONNECT_WITHIN: Duration = Duration::from_secs(1);

/// The measurements of one member's machine. A value is null if it could not be measured.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Diagnostics {
    /// The member's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// Whether the log is in PostgreSQL. The member then has no data folder.
    pub uses_database: bool,
    /// The database of the store or of the mirror.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub database: Option<DatabaseState>,
    /// The hard limit on the process's open files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_files_max: Option<u64>,
    /// The number of open files that `limits.connections` requires.
    pub open_files_needed: u64,
    /// The kernel's limit on a listen backlog.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub somaxconn: Option<u64>,
    /// An upper bound on the 99th percentile of disk syncs, or of commits with PostgreSQL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync_ms: Option<u64>,
    /// The measured round trips, and the timeouts in effect. Absent unless the member runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timing: Option<api::wire::MemberTiming>,
    /// The disk of the data folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskUsage>,
    /// How much the rates of the two monotonic clocks differ, in parts per million.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_slew_ppm: Option<u64>,
    /// The certificates and CAs of both ports.
    pub certificates: Vec<CertificateState>,
    /// Whether the member is waiting to bootstrap or join its cluster. It then knows no peers.
    pub awaits_cluster: bool,
    /// The connections to and from each other member.
    pub peers: Vec<PeerState>,
    /// The member ids that two processes use at once.
    #[serde(default)]
    pub duplicate_members: Vec<String>,
}

/// The validity of a certificate or CA.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CertificateState {
    /// `client` or `peer`.
    pub port: String,
    /// `leaf` or `ca`.
    pub kind: String,
    /// The time until it expires; negative afterwards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in_ms: Option<i64>,
    /// How long before its expiry the member warns. Members that omit it warn 30 days before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notice_ms: Option<i64>,
    /// Why its files cannot be loaded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The connections between this member and another.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PeerState {
    /// The other member's id.
    pub id: String,
    /// Its peer address.
    pub address: String,
    /// Whether this member reaches it.
    pub outbound: Reachability,
    /// Whether it reaches this member.
    pub inbound: Reachability,
    /// How far its wall clock is ahead of this member's, accurate to two seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_offset_ms: Option<i64>,
    /// Whether it has reported other `auth.bindings` than this member has.
    #[serde(default)]
    pub has_other_bindings: bool,
}

/// The result of a connection test in one direction.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(tag = "state", content = "cause", rename_all = "snake_case")]
pub enum Reachability {
    /// The other side responded.
    Reachable,
    /// The other side did not respond.
    Unreachable(String),
    /// The test was not possible.
    Untested(String),
}

impl Diagnostics {
    /// Measures this machine for the member with `config`, which need not run. Leaves no file
    /// behind.
    pub fn of_config(config: &Config) -> Diagnostics {
        // The data folder may not exist before the first start.
        let folder = config.data.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
        let folder = config.store.is_none().then_some(folder);
        let mut addresses = config.peer_voters.clone();
        addresses.extend(config.peer_addresses.clone());
        let others = addresses.iter().filter(|(id, _)| Some(**id) != config.member);
        let peers = others.map(|(id, address)| PeerState {
            has_other_bindings: false,
            id: id.to_string(),
            address: address.clone(),
            outbound: match connect(address) {
                Ok(()) => Reachability::Reachable,
                Err(error) => Reachability::Unreachable(error.to_string()),
            },
            inbound: Reachability::Untested("this test needs a running member".to_owned()),
            clock_offset_ms: None,
        });
        Diagnostics {
            member: config.member.map(|id| id.to_string()),
            uses_database: config.store.is_some(),
            database: DatabaseProbe::of(config).and_then(|probe| examine(&probe)),
            sync_ms: folder.and_then(|folder| slowest_sync(folder).ok()).map(millis_rounded_up),
            disk: folder.and_then(file_system_usage),
            certificates: certificates_in(config),
            peers: peers.collect(),
            ..Diagnostics::of_process(config.connections)
        }
    }

    /// Reads this process's limits and clocks. Blocks for [`CLOCK_INTERVAL`].
    pub(crate) fn of_process(connections: usize) -> Diagnostics {
        let somaxconn = fs::read_to_string("/proc/sys/net/core/somaxconn").unwrap_or_default();
        Diagnostics {
            open_files_max: getrlimit(Resource::RLIMIT_NOFILE)
                .ok()
                .map(|(soft, hard)| system::open_files_max(hard).max(soft)),
            open_files_needed: (connections + RESERVED_FILES) as u64,
            somaxconn: somaxconn.trim().parse().ok(),
            clock_slew_ppm: clock_slew_ppm(),
            ..Diagnostics::default()
        }
    }
}

impl CertificateState {
    pub(crate) fn of(expiry: Expiry) -> CertificateState {
        let Expiry { port, kind, until, .. } = expiry;
        let notice_ms = Some(expiry.notice() * 1_000);
        let expires_in_ms = Some(until.saturating_sub(wall_seconds()).saturating_mul(1_000));
        CertificateState {
            port: port.to_owned(),
            kind: kind.to_owned(),
            expires_in_ms,
            notice_ms,
            error: None,
        }
    }
}

pub(crate) fn millis_rounded_up(duration: Duration) -> u64 {
    duration.as_micros().div_ceil(1_000) as u64
}

fn examine(probe: &DatabaseProbe) -> Option<DatabaseState> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    Some(runtime.block_on(probe.examine()))
}

fn certificates_in(config: &Config) -> Vec<CertificateState> {
    let client = config.tls.clone().map(|files| tls::client_port(files).map(|port| port.expiries()));
    let peer = config.peer_tls.clone();
    let peer =
        peer.map(|files| tls::peer_port(files, config.cluster, config.member).map(|port| port.expiries()));
    let mut states = Vec::new();
    for (port, loaded) in [("client", client), ("peer", peer)] {
        match loaded {
            Some(Ok(expiries)) => states.extend(expiries.into_iter().map(CertificateState::of)),
            Some(Err(error)) => states.push(CertificateState {
                port: port.to_owned(),
                kind: "leaf".to_owned(),
                expires_in_ms: None,
                notice_ms: None,
                error: Some(input::secret::hidden(&error.to_string()).to_string()),
            }),
            None => {}
        }
    }
    states
}

fn clock_slew_ppm() -> Option<u64> {
    // A sample is useless if the thread was preempted between its two reads.
    let sample = || (0..100).find_map(|_| Sample::monotonic().ok().filter(|it| it.spread <= DRIFT_MAX));
    let start = sample()?;
    std::thread::sleep(CLOCK_INTERVAL);
    let end = sample()?;
    let (slewed, raw) = (end.slewed.saturating_sub(start.slewed), end.raw.saturating_sub(start.raw));
    Some(slewed.abs_diff(raw).saturating_mul(1_000_000) / slewed.min(raw).max(1))
}

/// Overwrites and syncs an allocated block repeatedly, as the log does.
fn slowest_sync(folder: &Path) -> io::Result<Duration> {
    // The file has no name. A leftover file would keep a new member from using the folder.
    let file = system::unnamed_file(folder)?;
    let sync = || -> io::Result<Duration> {
        let start = Instant::now();
        file.write_all_at(&rand::random::<[u8; 4_096]>(), 0)?;
        file.sync_data()?;
        Ok(start.elapsed())
    };
    // The first sync also allocates the block, so it does not count.
    sync()?;
    let (start, mut slowest) = (Instant::now(), sync()?);
    for _ in (1..SYNCS).take_while(|_| start.elapsed() < SYNC_TEST_MAX) {
        slowest = slowest.max(sync()?);
    }
    Ok(slowest)
}

fn connect(address: &str) -> io::Result<()> {
    let mut result = Err(io::Error::other("the name has no address"));
    for address in address.to_socket_addrs()? {
        result = result.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_WITHIN).map(drop));
    }
    result
}
