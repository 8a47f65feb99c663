//! Juju's reports. They come from local state, without waiting.

use juju::introspection::{Engine, LeasesPage};

use super::Monitor;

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
