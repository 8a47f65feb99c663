//! Reads from the members' metrics how many TLS handshakes were resumed.

use std::time::Duration;

use crate::bench::Figure;
use crate::bench::servers::Servers;
use crate::{RunError, on_one_thread};

/// The timeout for one member's metrics.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The completed handshakes of all members.
#[derive(Clone, Copy, Default)]
pub(super) struct Handshakes {
    full: u64,
    resumed: u64,
}

impl Handshakes {
    /// Adds up the members' counters. A member without the metric counts as zero.
    pub(super) fn read(servers: &Servers) -> Result<Handshakes, RunError> {
        let mut total = Handshakes::default();
        let Servers::Tenure(deployment) = servers else { return Ok(total) };
        for endpoint in &deployment.connector.endpoints {
            let metrics = on_one_thread(deployment.connector.page(endpoint, "/metrics", TIMEOUT))?;
            let count = |kind| {
                let series = format!("tenure_tls_handshakes_total{{kind=\"{kind}\"}} ");
                metrics.lines().find_map(|line| line.strip_prefix(&series)?.parse::<u64>().ok())
            };
            total.full += count("full").unwrap_or(0);
            total.resumed += count("resumed").unwrap_or(0);
        }
        Ok(total)
    }

    /// The resumed share of the handshakes since `before`, or `None` if there were none.
    pub(super) fn resumed_share_since(self, before: Handshakes) -> Option<Figure> {
        let resumed = self.resumed.saturating_sub(before.resumed);
        let all = resumed + self.full.saturating_sub(before.full);
        (all > 0).then(|| Figure::Number(resumed as f64 / all as f64))
    }
}
