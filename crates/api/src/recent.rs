//! The members' recent counters, from `GET /v1/status/recent`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::decimal;
use crate::status::LatencyHistogram;

/// The counters of the last five minutes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RecentStatus {
    /// The members that responded, ordered by id.
    pub members: Vec<MemberSamples>,
}

/// The recent counters of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MemberSamples {
    /// Its id.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub id: u64,
    /// One sample for every five seconds, oldest first.
    pub samples: Vec<CounterSample>,
}

/// A member's counters at one instant. They count from its start, as in its report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CounterSample {
    /// How long ago the sample was taken.
    pub ago_ms: u64,
    /// The member's uptime then.
    pub uptime_ms: u64,
    /// The grants that it made as leader.
    pub grants: u64,
    /// The grants that ended while it led, by reason.
    pub ends: BTreeMap<String, u64>,
    /// Its error responses, by code. Codes without any are left out.
    pub rejections: BTreeMap<String, u64>,
    /// The histograms `extend`, `commit` and `disk_sync`.
    pub latency: BTreeMap<String, LatencyHistogram>,
}
