//! The overview of all members, from `GET /v1/status`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::decimal;

/// The state of the cluster, as far as the responding member can see it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClusterStatus {
    /// The cluster's id: 32 hexadecimal digits.
    pub cluster: String,
    /// Where the log is stored: `raft` or `postgresql`.
    pub store: String,
    /// The responding member.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub member: u64,
    /// The leader. Absent if none is known.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub leader: Option<u64>,
    /// The highest severity among `reasons`.
    pub health: Severity,
    /// The problems of the cluster as a whole. Each member lists its own.
    pub reasons: Vec<HealthReason>,
    /// The number of held leases.
    pub held: u64,
    /// The number of waiters in all queues. Absent without a report from the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiters: Option<u64>,
    /// The inclusive upper bounds of the latency buckets.
    pub latency_bounds_ms: Vec<f64>,
    /// The members, ordered by id.
    pub members: Vec<MemberStatus>,
}

/// How urgent a problem is, in rising order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// There is no problem.
    #[default]
    Ok,
    /// The member's version cannot report its health.
    Unknown,
    /// Clients are served, but an operator should act.
    Warning,
    /// Clients are not served.
    Critical,
}

impl Severity {
    /// The severity as it appears in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Severity::Ok => "ok",
            Severity::Unknown => "unknown",
            Severity::Warning => "warning",
            Severity::Critical => "critical",
        }
    }
}

/// One problem of a member or of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HealthReason {
    /// A stable code, such as `disk_low`. Later versions may add codes.
    pub code: String,
    /// How urgent the problem is.
    pub severity: Severity,
    /// A description of the problem and its remedy, for people.
    pub message: String,
}

/// The state of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberStatus {
    /// Its id.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub id: u64,
    /// Its peer address. Empty for a standalone server.
    pub address: String,
    /// `leader`, `follower` or `observer`.
    pub role: String,
    /// Whether it is being drained.
    pub draining: bool,
    /// How many log entries it lags behind the leader, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_entries: Option<u64>,
    /// The highest severity among `reasons`.
    pub health: Severity,
    /// Its problems.
    pub reasons: Vec<HealthReason>,
    /// Its own figures. Absent if it is unreachable, or its version cannot report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<MemberReport>,
}

/// What a member reports about itself. The counters start at zero when the member starts. Each event
/// is counted by one member, so the counters of all members can be added up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberReport {
    /// The program's version.
    pub version: String,
    /// The time since the member started.
    pub uptime_ms: u64,
    /// Whether it leads.
    pub leads: bool,
    /// The newest term that it knows.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub term: u64,
    /// The index of the last log entry that it has applied.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub applied: u64,
    /// The number of held leases in its local state.
    pub held: u64,
    /// The number of waiters in all queues if it leads; otherwise 0.
    pub waiters: u64,
    /// Its open sessions, including Juju connections.
    pub sessions: u64,
    /// Its open client connections.
    pub connections: u64,
    /// The most client connections that it accepts.
    pub connections_limit: u64,
    /// The resident memory of its process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// The CPU time that its process has used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_ms: Option<u64>,
    /// The disk of its data folder. Absent if the log is in PostgreSQL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskUsage>,
    /// The time until the first of its certificates and CAs expires; negative afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_expires_in_ms: Option<i64>,
    /// The time until the first valid token expires. Tokens of units are left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_expires_in_ms: Option<i64>,
    /// The entries that it could not write to its audit log.
    pub audit_lines_lost: u64,
    /// The grants that it made as leader.
    pub grants: u64,
    /// The grants that ended while it led, by reason.
    pub ends: BTreeMap<String, u64>,
    /// Its error responses, by code.
    pub rejections: BTreeMap<String, u64>,
    /// The histograms `extend`, `claim`, `handover`, `commit` and `disk_sync`.
    pub latency: BTreeMap<String, LatencyHistogram>,
}

/// The use of a member's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DiskUsage {
    /// The space that the member can still use.
    pub free_bytes: u64,
    /// The size of the file system.
    pub size_bytes: u64,
    /// The size of the log's files, including preallocated space.
    pub log_bytes: u64,
    /// The size of the snapshot files.
    pub snapshot_bytes: u64,
}

/// The durations of one kind of operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LatencyHistogram {
    /// The number of operations.
    pub count: u64,
    /// Their total duration.
    pub sum_ms: u64,
    /// One count for each of `latency_bounds_ms`, and a last one for all longer durations. The counts
    /// are not cumulative.
    pub buckets: Vec<u64>,
}
