//! Repeats the hello until the cluster has the newest version that this client can use.

use std::time::Duration;

use api::rules::CLUSTER_VERSION_KNOWN;
use api::wire::Welcome;

use super::{Machine, Timer};
use crate::Instant;

const INTERVAL: Duration = Duration::from_secs(30);
/// The interval at version 0, which a member also reports before it serves.
const START_INTERVAL: Duration = Duration::from_secs(1);
/// After this many requests, the cluster's version probably is 0, and stays so until an upgrade.
const START_REQUESTS_MAX: u32 = 120;

impl Machine {
    /// Sets the cluster version for a session that sends no hello, and so cannot learn it.
    pub fn assume_cluster_version(&mut self, version: u32) {
        self.clusters.version = version;
    }

    pub(crate) fn cluster_version(&self) -> u32 {
        self.clusters.version
    }

    pub(super) fn learn_version(&mut self, now: Instant, welcome: &Welcome) {
        // A member without this field must restart before an upgrade, which ends its connections.
        if let Some(version) = welcome.cluster_version
            && self.cluster() == Some(&welcome.cluster)
        {
            // A member that lags reports an older version.
            self.clusters.version = self.clusters.version.max(version);
            self.schedule_hello(now);
        }
    }

    pub(super) fn version_due(&mut self, now: Instant) {
        // The next connection begins with a hello anyway.
        let Some(link) = self.link() else { return };
        self.greet(link);
        self.clusters.version_requests = self.clusters.version_requests.saturating_add(1);
        self.schedule_hello(now);
    }

    fn schedule_hello(&mut self, now: Instant) {
        let is_starting = self.clusters.version == 0 && self.clusters.version_requests < START_REQUESTS_MAX;
        let at = now.after(if is_starting { START_INTERVAL } else { INTERVAL });
        self.timers.set(Timer::Version, (self.clusters.version < CLUSTER_VERSION_KNOWN).then_some(at));
    }
}
