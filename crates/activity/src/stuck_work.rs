//! The work that this member's clients report as stuck. Its grant may have ended, so a report is not
//! checked against the table, and lasts only while its client repeats it.

use std::collections::BTreeMap;
use std::sync::Mutex;

use api::calls::StuckReason;
use lease::{Holder, Key, Token};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::locked;

/// The most grants that are tracked.
const REPORTS_MAX: usize = 1_000;
/// A grant is forgotten this long after its last report. Clients repeat theirs every 20 s.
const KEPT_MS: u64 = 60_000;

/// Work that its client reports as stuck.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct StuckWork {
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The holder that runs the work.
    pub holder: String,
    /// The token of the work's grant, which may have ended.
    #[schema(example = "41")]
    pub token: String,
    /// The reason in the last report.
    pub reason: StuckReason,
    /// When the first report arrived.
    pub since_ms: u64,
}

#[derive(Debug)]
struct Report {
    holder: Holder,
    reason: StuckReason,
    first_ms: u64,
    last_ms: u64,
}

/// The reports by lease and token. The token alone would let a caller replace another lease's report.
#[derive(Debug, Default)]
pub struct StuckReports(Mutex<BTreeMap<(Key, Token), Report>>);

impl StuckReports {
    pub fn record(&self, key: Key, token: Token, holder: Holder, reason: StuckReason, now_ms: u64) {
        let mut reports = locked(&self.0);
        let grant = (key, token);
        let first_ms = reports.remove(&grant).map_or(now_ms, |earlier| earlier.first_ms);
        // The slow calls of one large pool must not hide worse reports.
        let limit = if reason == StuckReason::SlowCall { REPORTS_MAX / 2 } else { REPORTS_MAX };
        if reports.len() < limit {
            reports.insert(grant, Report { holder, reason, first_ms, last_ms: now_ms });
        }
    }

    /// Forgets the grants without a recent report.
    pub fn sweep(&self, now_ms: u64) {
        locked(&self.0).retain(|_, report| report.last_ms.abs_diff(now_ms) < KEPT_MS);
    }

    pub(super) fn list(&self, now_ms: u64) -> Vec<StuckWork> {
        self.sweep(now_ms);
        let reports = locked(&self.0);
        let listed = reports.iter().map(|((key, token), report)| StuckWork {
            namespace: key.namespace.as_str().to_owned(),
            name: key.name.as_str().to_owned(),
            holder: report.holder.as_str().to_owned(),
            token: token.to_string(),
            reason: report.reason,
            since_ms: report.first_ms,
        });
        listed.collect()
    }
}
