//! A client's report of work that does not end.

use serde::{Deserialize, Serialize};

use crate::{decimal, namespace_default};

/// Report work that does not end. Repeat this every 20 s while it lasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ReportStuck {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The holder's name.
    pub holder: String,
    /// The token of the work's grant, which may have ended.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// Why the work is stuck.
    pub reason: StuckReason,
}

/// Why work is stuck: it still runs a second after the loss of its lease (`outlived_lease`) or a
/// minute after a stop (`ignores_stop`), or one of its repeated calls is slow (`slow_call`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum StuckReason {
    /// It still runs a second after its client has learned of the loss.
    OutlivedLease,
    /// It still runs a minute after it was asked to stop.
    IgnoresStop,
    /// One of its repeated calls has run for a minute, and longer than their interval.
    SlowCall,
}

impl StuckReason {
    /// The predicate of a sentence about the work.
    pub fn describe(self) -> &'static str {
        match self {
            StuckReason::OutlivedLease => "still runs after the loss of its lease",
            StuckReason::IgnoresStop => "has ignored a stop for over a minute",
            StuckReason::SlowCall => "has been in one call for over a minute",
        }
    }
}
