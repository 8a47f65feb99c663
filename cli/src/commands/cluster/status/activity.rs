//! Adds up the members' counters, since their start or since an earlier overview.

use std::fmt;

use api::wire::{ClusterStatus, Code, MemberReport};

/// The responses that say that a lease is taken. Healthy contention causes them.
const ORDINARY_REFUSALS: [Code; 4] = [Code::Held, Code::Queued, Code::Cooldown, Code::StillHeld];

/// The counts of the whole cluster in one period.
pub(super) struct Activity<'a> {
    is_since_start: bool,
    bounds_ms: &'a [f64],
    /// Each member's reports at the end and the start of the period. The start is missing if the
    /// member was not running then.
    reports: Vec<(&'a MemberReport, Option<&'a MemberReport>)>,
}

impl<'a> Activity<'a> {
    pub(super) fn new(status: &'a ClusterStatus, previous: Option<&'a ClusterStatus>) -> Activity<'a> {
        let reports = status.members.iter().filter_map(|member| {
            let now = member.report.as_ref()?;
            let Some(previous) = previous else { return Some((now, None)) };
            // A member that was unreachable is left out, because its counts cover a longer period.
            let before = previous.members.iter().find(|it| it.id == member.id)?.report.as_ref()?;
            Some((now, Some(before).filter(|before| before.uptime_ms <= now.uptime_ms)))
        });
        Activity {
            is_since_start: previous.is_none(),
            bounds_ms: &status.latency_bounds_ms,
            reports: reports.collect(),
        }
    }

    fn count(&self, read: impl Fn(&MemberReport) -> Option<u64>) -> u64 {
        let read = |report: &MemberReport| read(report).unwrap_or_default();
        self.reports.iter().map(|(now, before)| read(now).saturating_sub(before.map_or(0, read))).sum()
    }

    /// The bucket that contains the 99th percentile of a histogram.
    fn p99(&self, name: &str) -> String {
        let total = self.count(|it| Some(it.latency.get(name)?.count));
        let Some(last) = self.bounds_ms.last().filter(|_| total > 0) else { return "-".to_owned() };
        let mut seen = 0;
        for (index, bound) in self.bounds_ms.iter().enumerate() {
            seen += self.count(|it| it.latency.get(name)?.buckets.get(index).copied());
            if seen >= total - total / 100 {
                return format!("<={bound}ms");
            }
        }
        format!(">{last}ms")
    }
}

/// Counts a member's error responses, also those with a code of a later release.
fn errors(report: &MemberReport) -> u64 {
    let is_ordinary = |code: &str| ORDINARY_REFUSALS.iter().any(|ordinary| ordinary.as_str() == code);
    report.rejections.iter().filter(|(code, _)| !is_ordinary(code)).map(|(_, count)| count).sum()
}

impl fmt::Display for Activity<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let period = if self.is_since_start { "the members started" } else { "the last update" };
        writeln!(
            f,
            "Since {period}: grants {}, extends {}, expired {}, errors {}",
            self.count(|it| Some(it.grants)),
            self.count(|it| Some(it.latency.get("extend")?.count)),
            self.count(|it| it.ends.get("expired").copied()),
            self.count(|it| Some(errors(it))),
        )?;
        let [extend, claim, commit, sync] =
            ["extend", "claim", "commit", "disk_sync"].map(|name| self.p99(name));
        write!(f, "Latency p99: extend {extend}, claim {claim}, commit {commit}, disk sync {sync}")
    }
}

#[cfg(test)]
mod tests {
    use api::wire::{LatencyHistogram, MemberStatus};

    use super::*;

    fn status(uptime_ms: u64, buckets: [u64; 3]) -> ClusterStatus {
        let extend = LatencyHistogram { count: buckets.iter().sum(), sum_ms: 0, buckets: buckets.into() };
        let report =
            MemberReport { uptime_ms, latency: [("extend".into(), extend)].into(), ..Default::default() };
        let members = vec![MemberStatus { report: Some(report), ..Default::default() }];
        ClusterStatus { latency_bounds_ms: vec![1.0, 2.5], members, ..Default::default() }
    }

    #[test]
    fn percentile_covers_only_the_period() {
        let first = status(5, [990, 10, 0]);
        assert_eq!(Activity::new(&first, None).p99("extend"), "<=1ms");
        let since_first = |later| Activity::new(&later, Some(&first)).p99("extend");
        assert_eq!(since_first(status(6, [990, 10, 0])), "-");
        assert_eq!(since_first(status(6, [991, 10, 1])), ">2.5ms");
        assert_eq!(since_first(status(1, [0, 1, 0])), "<=2.5ms", "the member has restarted");
    }
}
