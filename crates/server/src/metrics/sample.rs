//! One reading of everything that a member measures.

use std::fs;
use std::sync::LazyLock;
use std::time::Duration;

use activity::ActivityReport;
use api::wire::{Code, DiskUsage, LimitUsage, MemberTiming, RoundTrip};
use auth::tls::{Expiry, OwnCa};
use juju::introspection::History;
use lease::{Credential, Jobs, Namespace, Role, Table, Ttl};
use nix::sys::resource::{Resource, getrlimit};
use nix::time::ClockId;
use replica::metrics::{Distribution, END_REASONS, Metrics};
use replica::{MemberView, Status};

use super::requests::EtcdCalls;

/// The program's version.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The source of the metrics and of a member's report.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    pub(crate) cluster: u128,
    pub(crate) store: Store,
    /// The cluster version in the applied state.
    pub(crate) cluster_version: u32,
    /// The setting `upgrade.postpone`.
    pub(crate) postpones_upgrade: bool,
    /// The time of the reading, in Unix seconds.
    pub(crate) now: i64,
    pub(crate) uptime: Duration,
    pub(crate) status: Status,
    /// This member's leadership changes.
    pub(crate) history: History,
    /// As [`replica::Age::heard_ago`].
    pub(crate) heard_ago: Option<Ttl>,
    pub(crate) replica: Metrics,
    pub(crate) extend: Distribution,
    pub(crate) claim: Distribution,
    pub(crate) rejections: Vec<(Code, u64)>,
    pub(crate) sessions: u64,
    pub(crate) connections: u64,
    pub(crate) connections_limit: u64,
    pub(crate) disk: Option<DiskUsage>,
    pub(crate) certificates: Vec<Expiry>,
    pub(crate) own_cas: Vec<OwnCa>,
    /// A member with another address in `peer.voters` than its registered one.
    pub(crate) moved_voter: Option<u64>,
    /// Whether `peer.addresses` is set.
    pub(crate) overrides_addresses: bool,
    /// The URL of the client port, if its certificate is managed.
    pub(crate) endpoint: Option<String>,
    /// The setting `tls.cluster_name`.
    pub(crate) cluster_name: Option<String>,
    /// Why a managed certificate cannot be renewed.
    pub(crate) renewal_error: Option<String>,
    /// The id of an invitation for voters, and the number that it asks for.
    pub(crate) voters_wanted: Option<(lease::CredentialId, u8)>,
    /// The jobs that have a schedule. Only a scrape reads them.
    pub(crate) job_views: Vec<api::calls::JobRecordView>,
    /// The digest of `auth.bindings`.
    pub(crate) bindings: String,
    /// Why the keys of an issuer of JWTs are not current.
    pub(crate) jwt_key_error: Option<String>,
    /// `None` unless `backup.folder` is set.
    pub(crate) backup: Option<BackupState>,
    /// Whether the cluster has [`BackupState::MARKER`].
    pub(crate) expects_backups: bool,
    /// The completed TLS handshakes of clients, by kind.
    pub(crate) handshakes: [(&'static str, u64); 2],
    /// As [`token_expiries`].
    pub(crate) tokens: Vec<(Role, i64)>,
    /// This member's shared limits. A scrape and an overview add those of the table.
    pub(crate) limits: Vec<LimitUsage>,
    /// Only in a scrape, because the table must copy the jobs to change them while they are shared.
    pub(crate) jobs: Jobs,
    /// Only in a scrape.
    pub(crate) activity: ActivityReport,
    pub(crate) keyspaces: Vec<KeyspaceUsage>,
    pub(crate) key_watches: u64,
    pub(crate) etcd_calls: EtcdCalls,
    pub(crate) audit_lines_lost: u64,
    pub(crate) process: Process,
    /// Only in a scrape: the list of problems.
    pub(crate) problems: lease::Problems,
    /// Only in a scrape: the open file descriptors.
    pub(crate) open_files: Option<u64>,
    /// Only in a scrape, if Juju's API is enabled: the logins in progress.
    pub(crate) logins: Option<u32>,
    /// Only in a scrape of Raft's leader: the progress of each member.
    pub(crate) replication: Vec<MemberView>,
}

/// The progress of a member's automatic backups.
#[derive(Clone, Debug)]
pub(crate) struct BackupState {
    /// The setting `backup.every`.
    pub(crate) every: Duration,
    /// The time of the newest backup in the folder, in Unix seconds.
    pub(crate) newest: Option<i64>,
    /// Why the last attempt failed.
    pub(crate) error: Option<String>,
}

impl BackupState {
    /// This namespace has settings once any member has had a `backup.folder`. Every version
    /// replicates such settings, so the fact outlives that member.
    pub(crate) const MARKER: &str = "tenure:backups";

    pub(crate) fn new(every: Duration) -> BackupState {
        BackupState { every, newest: None, error: None }
    }

    pub(super) fn age(&self, now: i64) -> Option<Duration> {
        Some(Duration::from_secs(u64::try_from(now - self.newest?).unwrap_or(0)))
    }
}

/// The size of one keyspace.
#[derive(Clone, Debug)]
pub(crate) struct KeyspaceUsage {
    pub(super) namespace: Namespace,
    pub(super) keys: u64,
    pub(super) bytes: u64,
}

impl KeyspaceUsage {
    /// The sizes of all keyspaces, of which there are at most [`lease::KEYSPACES_MAX`].
    pub(crate) fn all(table: &Table) -> Vec<KeyspaceUsage> {
        let all = table.keyspaces().map(|(namespace, keyspace)| KeyspaceUsage {
            namespace: namespace.clone(),
            keys: keyspace.len() as u64,
            bytes: keyspace.bytes() as u64,
        });
        all.collect()
    }
}

/// Where the log is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Store {
    Raft,
    Postgresql,
}

impl Store {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Store::Raft => "raft",
            Store::Postgresql => "postgresql",
        }
    }
}

impl Sample {
    /// The waiters in the leader's queues. A follower reports none, because the leader has its
    /// waiters too.
    pub(super) fn waiters(&self) -> u64 {
        if self.status.leads { self.status.in_line } else { 0 }
    }

    pub(crate) fn timing(&self) -> MemberTiming {
        let (timing, millis) =
            (&self.replica.timing, |time: Duration| time.as_micros().div_ceil(1_000) as u64);
        let round_trip =
            |(id, time): (&u64, &Duration)| RoundTrip { member: *id, round_trip_ms: millis(*time) };
        MemberTiming {
            member: self.status.member,
            round_trips: timing.round_trips.iter().map(round_trip).collect(),
            database_round_trip_ms: timing.database_round_trip.map(millis),
            write_ms: millis(timing.write_time),
            election_timeout_ms: millis(timing.election_timeout),
            stall_timeout_ms: millis(timing.stall_limit),
        }
    }

    /// The number of ended grants for every reason.
    pub(super) fn ends(&self) -> impl Iterator<Item = (&'static str, u64)> {
        END_REASONS.into_iter().zip(self.replica.ends)
    }
}

/// For each role, when the first of its valid tokens expires, in Unix seconds.
pub(crate) fn token_expiries<'a>(
    credentials: impl Iterator<Item = &'a Credential>,
    now: i64,
) -> Vec<(Role, i64)> {
    let mut first: Vec<(Role, i64)> = Vec::new();
    for credential in credentials.filter(|credential| !credential.revoked) {
        let until = credential.expires.and_then(|until| i64::try_from(until).ok());
        let Some(until) = until.filter(|until| *until > now) else { continue };
        match first.iter_mut().find(|(role, _)| *role == credential.role) {
            Some((_, earliest)) => *earliest = until.min(*earliest),
            None => first.push((credential.role, until)),
        }
    }
    first
}

// The resources that this process uses. `prometheus-client` has no collector for them.
//
// The files are described in [proc(5)](https://man7.org/linux/man-pages/man5/proc.5.html). A value is
// `None` if the system does not provide it.

/// `USER_HZ`, the unit of the times in `/proc`.
const TICKS_PER_SECOND: u64 = 100;

/// One reading of the process's resources.
#[derive(Clone, Debug, Default)]
pub(crate) struct Process {
    pub(super) cpu: Option<Duration>,
    pub(super) resident_bytes: Option<u64>,
    pub(super) virtual_bytes: Option<u64>,
    pub(super) threads: Option<u64>,
    pub(super) files_max: Option<u64>,
    /// In Unix seconds.
    pub(super) started_at: Option<u64>,
}

impl Process {
    pub(crate) fn read() -> Process {
        static STARTED_AT: LazyLock<Option<u64>> = LazyLock::new(started_at);
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        Process {
            cpu: ClockId::CLOCK_PROCESS_CPUTIME_ID.now().ok().map(Duration::from),
            resident_bytes: number_after(&status, "VmRSS:").map(|kib| kib * 1024),
            virtual_bytes: number_after(&status, "VmSize:").map(|kib| kib * 1024),
            threads: number_after(&status, "Threads:"),
            files_max: getrlimit(Resource::RLIMIT_NOFILE).ok().map(|(soft, _)| soft),
            started_at: *STARTED_AT,
        }
    }
}

/// The number of open file descriptors.
pub(crate) async fn open_files() -> Option<u64> {
    const FOLDER: &str = "/proc/self/fd";
    // Since Linux 6.2, the folder's size is the number of open files. Listing the folder is slow
    // with many connections.
    match fs::metadata(FOLDER).ok()?.len() {
        0 => tokio::task::spawn_blocking(|| Some(fs::read_dir(FOLDER).ok()?.count() as u64)).await.ok()?,
        count => Some(count),
    }
}

fn started_at() -> Option<u64> {
    let booted_at = number_after(&fs::read_to_string("/proc/stat").ok()?, "btime")?;
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The start time is field 22. Field 2 is the program's name, which may contain spaces.
    let ticks: u64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    Some(booted_at + ticks / TICKS_PER_SECOND)
}

/// The first number on the line that starts with `label`.
fn number_after(text: &str, label: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(label))?.split_whitespace().next()?.parse().ok()
}
