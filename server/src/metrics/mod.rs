//! The member's metrics in Prometheus's text format. They are read from its status on request.
//!
//! Metrics that Juju also has use Juju's names, and the others start with `tenure_`. No label
//! contains a lease or holder name, so the number of series is constant.

mod leadership;

use std::fmt;

use juju::introspection::History;
use replica::Status;

pub(crate) use leadership::LeadershipTracker;

/// The sources of all metrics.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) status: Status,
    /// This member's leadership changes.
    pub(crate) history: History,
    /// Juju logins in progress, if Juju's API is enabled.
    pub(crate) logins: Option<u32>,
}

/// The Prometheus metric type.
#[derive(Clone, Copy)]
enum Kind {
    Counter,
    Gauge,
}

impl Metrics {
    fn series(&self) -> Vec<(&'static str, Kind, f64, &'static str)> {
        let Metrics { status, history, logins } = self;
        let whole = |count: u64| count as f64;
        let seconds = |ttl: lease::Ttl| ttl.as_nanos() as f64 / 1e9;
        let yes = |is: bool| f64::from(u8::from(is));
        let follows = history.changes - history.leads;
        let mut all = vec![
            (
                "juju_raft_state_follower",
                Kind::Counter,
                whole(follows + 1),
                "Times this member became a follower, including at startup.",
            ),
            (
                "juju_raft_state_leader",
                Kind::Counter,
                whole(history.leads),
                "Times this member became the leader.",
            ),
            ("tenure_acquires", Kind::Gauge, whole(status.acquires), "Pending acquires."),
            ("tenure_commands_queued", Kind::Gauge, whole(status.queued), "Commands waiting for a batch."),
            (
                "tenure_lease_clock_skipped_seconds",
                Kind::Counter,
                seconds(status.lease_clock_skipped),
                "Lease time that was not counted, because of stalls.",
            ),
            ("tenure_leases_held", Kind::Gauge, whole(status.held), "Leases that are held."),
            (
                "tenure_raft_applied_index",
                Kind::Counter,
                whole(status.applied),
                "Index of the last entry that this member applied.",
            ),
            (
                "tenure_raft_last_index",
                Kind::Gauge,
                whole(status.last),
                "Index of the last entry in this member's log.",
            ),
            ("tenure_raft_leads", Kind::Gauge, yes(status.leads), "Whether this member leads."),
            ("tenure_raft_term", Kind::Counter, whole(status.term), "The term."),
            (
                "tenure_reads",
                Kind::Counter,
                whole(status.reads),
                "Linearizable reads, each of which needed confirmation from the leader.",
            ),
            ("tenure_serving", Kind::Gauge, yes(status.serving), "Whether this member serves requests."),
            (
                "tenure_unsynced_seconds",
                Kind::Gauge,
                seconds(status.unsynced_for),
                "Age of the oldest unsynced log record.",
            ),
            ("tenure_waits", Kind::Gauge, whole(status.waits), "Pending waits."),
            ("tenure_watches", Kind::Gauge, whole(status.watches), "Active watches."),
        ];
        if let Some(logins) = logins {
            let help = "Logins of Juju agents in progress.";
            all.insert(0, ("juju_apiserver_active_login_attempts", Kind::Gauge, f64::from(*logins), help));
        }
        all
    }
}

impl fmt::Display for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.series().iter().try_for_each(|(name, kind, value, help)| {
            let kind = match kind {
                Kind::Counter => "counter",
                Kind::Gauge => "gauge",
            };
            writeln!(f, "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}")
        })
    }
}

#[cfg(test)]
mod tests {
    use lease::Ttl;
    use replica::Status;

    use super::{LeadershipTracker, Metrics};

    #[test]
    fn metrics_match_the_golden_file() {
        let workers = LeadershipTracker::new();
        workers.observe(true);
        workers.observe(false);
        let history = workers.observe(true);
        let status = Status {
            term: 3,
            applied: 1_000_000,
            last: 1_000_002,
            leads: true,
            serving: true,
            held: 16_000,
            reads: 41,
            unsynced_for: Ttl::from_millis(4),
            lease_clock_skipped: Ttl::from_millis(1_500),
            ..Status::default()
        };
        let metrics = Metrics { status, history, logins: Some(7) };
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/metrics/golden.txt");
        if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
            std::fs::write(path, metrics.to_string()).unwrap();
        }
        assert_eq!(metrics.to_string(), std::fs::read_to_string(path).unwrap());
        assert!(!Metrics { logins: None, ..metrics }.to_string().contains("apiserver"));
    }
}
