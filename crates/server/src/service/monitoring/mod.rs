//! What a member reports about itself and its peers: status, diagnostics and Juju's reports.

mod diagnose;
mod introspect;
pub(super) mod key_exchange;
mod limits;
mod recent;
mod status;

use std::sync::Arc;
use std::time::Instant;

use replica::Status;
use tokio::sync::Mutex;

use super::Service;
use crate::metrics::{LeadershipTracker, RecentCounters, Resources};
use crate::os::clock::wall_seconds;
use crate::store::DatabaseProbe;

/// Observes a service, which does not depend on it. The protocols authorize its callers.
pub(crate) struct Monitor {
    service: Arc<Service>,
    leadership: LeadershipTracker,
    recent: RecentCounters,
    started: Instant,
    /// Held while a scrape is encoded, so that concurrent scrapes use only one processor.
    scrape: Arc<Mutex<()>>,
    /// The disk, connections and certificates that the metrics describe.
    resources: Resources,
    /// `None` if the member has neither a store nor a mirror in PostgreSQL.
    database: Option<DatabaseProbe>,
}

impl Monitor {
    pub(crate) fn new(
        service: Arc<Service>,
        resources: Resources,
        database: Option<DatabaseProbe>,
    ) -> Monitor {
        Monitor {
            service,
            leadership: LeadershipTracker::new(),
            recent: RecentCounters::default(),
            started: Instant::now(),
            scrape: Arc::default(),
            resources,
            database,
        }
    }

    /// A port that refuses new connections, because its certificate has expired.
    pub(crate) fn expired_port(&self) -> Option<&'static str> {
        let mut expiries = self.resources.certificates.iter().flat_map(|port| port.expiries());
        expiries.find(|it| it.kind == "leaf" && it.until < wall_seconds()).map(|it| it.port)
    }

    /// Periodic upkeep: records leadership changes and counters.
    pub(crate) fn run_upkeep(&self, status: &Status) {
        self.leadership.observe(status.leads);
        self.recent.record(self.started.elapsed(), || self.counters());
    }
}
