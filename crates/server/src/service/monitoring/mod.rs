//! What a member reports about itself and its peers: status, problems, diagnostics and Juju's reports.

mod diagnose;
pub(super) mod key_exchange;
mod status;
pub(super) mod watch;

use std::sync::Arc;
use std::time::Instant;

use api::wire::{CounterSample, MemberSamples, Problem, RecentStatus};
use auth::tls::Expiry;
use futures_util::future::join_all;
use juju::introspection::{Engine, LeasesPage};
use member::store::DatabaseProbe;
use os::clock::wall_seconds;
use replica::Status;
use replica::metrics::END_REASONS;
use tokio::sync::Mutex;

use super::Service;
use super::peer_query::{PeerQuery, admit};
use crate::metrics::{LeadershipTracker, RecentCounters, Resources, histogram};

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

    /// The URL with the cluster's name, if it has one.
    pub(crate) fn cluster_endpoint(&self) -> Option<String> {
        self.resources.cluster_endpoint.clone()
    }

    /// A port whose new connections fail, because its certificate or the issuing CA has expired.
    pub(crate) fn expired_port(&self) -> Option<Expiry> {
        let mut expiries = self.resources.certificates.iter().flat_map(|port| port.expiries());
        // Members ignore the dates of their CA, so its expiry must not end the readiness of all of them.
        expiries.find(|it| {
            (it.kind == "leaf" || (it.is_in_chain && it.port == "client")) && it.until < wall_seconds()
        })
    }

    /// Periodic upkeep: records leadership changes and counters.
    pub(crate) fn run_upkeep(&self, status: &Status) {
        self.leadership.observe(status.leads);
        self.recent.record(self.started.elapsed(), || self.counters());
    }
}

/// Leases per page. The table is locked while a page is read.
const PAGE_LEASES: usize = 250;

impl Monitor {
    /// The data for Juju's engine report.
    pub(crate) fn engine(&self) -> Engine {
        let status = self.service.status();
        Engine {
            history: self.leadership.observe(status.leads),
            is_stopping: self.service.is_stopping(),
            members: self.service.backend.members(),
            heard_ago: self.service.backend.age().heard_ago,
            cluster: self.service.cluster,
            api_server: Vec::new(),
            status,
        }
    }

    /// Formats the next page of Juju's lease report. Filtering and formatting happen outside the
    /// table's lock.
    pub(crate) fn leases_page(&self, page: &mut LeasesPage) -> String {
        let (after, mut seen) = (page.after(), None);
        self.service.backend.peek(&mut |table, at| {
            seen = Some((table.list(&lease::Filter::default(), after.as_ref(), PAGE_LEASES), at.now));
        });
        seen.map(|(views, now)| page.take(&views, views.len() < PAGE_LEASES, now)).unwrap_or_default()
    }
}

impl Monitor {
    /// This member's counters now, without their times.
    fn counters(&self) -> CounterSample {
        let replica = self.service.backend.metrics();
        let rejections = self.service.requests.rejections().into_iter().filter(|(_, count)| *count > 0);
        let extend = self.service.requests.extend.read();
        let latency = [("extend", extend), ("commit", replica.commit), ("disk_sync", replica.disk_sync)];
        CounterSample {
            grants: replica.grants,
            ends: END_REASONS.into_iter().map(str::to_owned).zip(replica.ends).collect(),
            rejections: rejections.map(|(code, count)| (code.to_string(), count)).collect(),
            latency: latency.map(|(name, durations)| (name.to_owned(), histogram(&durations))).into(),
            ..CounterSample::default()
        }
    }

    /// This member's recent counters.
    pub(crate) fn local_samples(&self) -> Vec<CounterSample> {
        self.recent.read(self.started.elapsed())
    }

    /// The recent counters of all members that respond. This needs no leader.
    ///
    /// # Errors
    /// `overloaded`.
    pub(crate) async fn recent_status(&self) -> Result<RecentStatus, Problem> {
        let _permit = admit(&self.service.peers.overviews)?;
        let me = self.service.welcome.member;
        let others =
            self.service.backend.members().into_iter().filter(|view| view.id != me).map(|view| async move {
                let samples = self.service.peers.query(view.id, &PeerQuery::Samples).await.ok()?;
                Some(MemberSamples { id: view.id, samples })
            });
        let mut members: Vec<_> = join_all(others).await.into_iter().flatten().collect();
        members.push(MemberSamples { id: me, samples: self.local_samples() });
        members.sort_by_key(|member| member.id);
        Ok(RecentStatus { members })
    }
}
