//! What the members measure about their environment, and the timeouts that follow from it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::decimal;
use crate::status::ClusterStatus;

/// The response of `GET /v1/status`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Overview {
    /// The health and the figures of the members.
    #[serde(flatten)]
    pub status: ClusterStatus,
    /// The timing of each member that reports it, ordered by id.
    #[serde(default)]
    pub timing: Vec<MemberTiming>,
    /// The shared limits, fullest first. For each name, the list has the fullest namespace or member,
    /// and others that are nearly full, up to five in all.
    #[serde(default)]
    pub limits: Vec<LimitUsage>,
    /// By member id, the hexadecimal key identifiers of the CAs that issued the member's certificates.
    #[serde(default)]
    pub issuers: BTreeMap<String, Vec<String>>,
    /// By member id, the client URLs of the reachable members with managed certificates.
    #[serde(default)]
    pub endpoints: BTreeMap<String, String>,
    /// The age of the newest backup in any member's `backup.folder`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_age_ms: Option<u64>,
    /// The first 100 problems, as in `/v1/problems`. They do not count towards `health`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problems: Option<crate::problem_list::ProblemList>,
}

/// One member's measurements, and its timeouts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberTiming {
    /// The member's id.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub member: u64,
    /// Its round trips to the other members, ordered by id.
    pub round_trips: Vec<RoundTrip>,
    /// Its round trip to the database. Absent with Raft.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_round_trip_ms: Option<u64>,
    /// The duration of its last sync, or of the last commit in the database. At most 10 s. A PostgreSQL
    /// follower estimates it.
    pub write_ms: u64,
    /// The least silence of the leader after which it starts an election.
    pub election_timeout_ms: u64,
    /// How long a write may wait before it reports its store as stalled.
    pub stall_timeout_ms: u64,
}

/// The round trip to another member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RoundTrip {
    /// The other member's id.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub member: u64,
    /// The faster of the last two round trips, rounded up.
    pub round_trip_ms: u64,
}

/// The use of one shared limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LimitUsage {
    /// What is limited, such as `leases` or `connections`. Later versions may add names.
    pub name: String,
    /// The namespace, if each has this limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The member, if each has this limit.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub member: Option<u64>,
    /// How much is in use. With the reserve for light users, it can exceed `limit`.
    pub used: u64,
    /// The limit.
    pub limit: u64,
    /// The name prefix or credential name that uses most of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub largest: Option<ApplicationUsage>,
}

/// The part of a limit that one name prefix or credential name uses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ApplicationUsage {
    /// The name prefix. For tokens and for the limits of a member, the credential name.
    pub application: String,
    /// How much it uses. A large number of names is estimated from a sample.
    pub used: u64,
}
