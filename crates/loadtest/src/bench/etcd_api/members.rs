//! The members of Tenure or of etcd, as an etcd client sees them.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::bench::servers::Servers;
use crate::etcd::servers::{EtcdPort, find_leader};
use crate::{RunError, broken};

/// Timeout for an election, and for an event that is due.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// Interval between two attempts to reach a member.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The members of one round.
#[derive(Clone)]
pub(in crate::bench) struct Members {
    pub(super) ports: Vec<EtcdPort>,
    is_tenure: bool,
}

impl Members {
    pub(super) fn of(servers: &Servers) -> Result<Members, RunError> {
        match servers {
            Servers::Tenure(deployment) => Ok(Members { ports: deployment.etcd_ports()?, is_tenure: true }),
            Servers::Etcd(etcd) => Ok(Members { ports: etcd.ports(), is_tenure: false }),
            Servers::Rows { .. } => Err(broken("PostgreSQL has no etcd API")),
        }
    }

    /// How long the service promises to keep a lease with this TTL. Tenure adds a second, and
    /// allows for a rate error of 1 % in each of two clocks.
    pub(super) fn lifetime(&self, ttl: Duration) -> Duration {
        if self.is_tenure { (ttl + Duration::from_secs(1)) * 101 / 99 } else { ttl }
    }

    /// Waits until a member reports that it leads, and returns it.
    pub(super) async fn leader(&self) -> Result<&EtcdPort, RunError> {
        let poll = async {
            loop {
                if let Some(leader) = find_leader(&self.ports).await {
                    return leader;
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(TIMEOUT, poll).await.map_err(|_| broken(format!("no leader was elected within {TIMEOUT:?}")))
    }
}
