//! The member's identity, status and reports. All come from local state, without waiting.

use std::sync::atomic::Ordering;

use juju::introspection::{Engine, LeasesPage};
use replica::Status;

use crate::service::Service;

/// Leases per page. The table is locked while a page is read.
const PAGE_LEASES: usize = 250;

impl Service {
    /// The cluster id and the member id.
    pub(crate) fn identity(&self) -> (u128, u64) {
        (self.cluster, self.welcome.member)
    }

    /// Whether this member has begun to stop.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// The member's status.
    pub(crate) fn status(&self) -> Status {
        self.backend.status()
    }

    /// Whether the load is so high that new connections must be paced.
    pub(crate) fn is_under_pressure(&self) -> bool {
        self.backend.is_under_pressure()
    }

    /// The data for Juju's engine report.
    pub(crate) fn engine(&self) -> Engine {
        let status = self.status();
        Engine {
            history: self.workers.observe(status.leads),
            is_stopping: self.is_stopping(),
            members: self.backend.members(),
            heard_ago: self.backend.age().heard_ago,
            cluster: self.cluster,
            api_server: Vec::new(),
            status,
        }
    }

    /// Periodic upkeep: maintains the index of legacy keys, copies namespace settings to their
    /// normalized names, and records leadership changes.
    pub(crate) fn look_at_lead(&self, status: &Status) {
        self.load_legacy_keys();
        self.backend.look(&mut |table, _| self.legacy_keys.maintain(table));
        self.copy_namespaces();
        self.workers.observe(status.leads);
    }

    /// Formats the next page of Juju's lease report. Filtering and formatting happen outside the
    /// table's lock.
    pub(crate) fn leases_page(&self, page: &mut LeasesPage) -> String {
        let (after, mut seen) = (page.after(), None);
        self.backend.look(&mut |table, at| {
            seen = Some((table.list(&lease::Filter::default(), after.as_ref(), PAGE_LEASES), at.now));
        });
        seen.map(|(views, now)| page.take(&views, views.len() < PAGE_LEASES, now)).unwrap_or_default()
    }
}
