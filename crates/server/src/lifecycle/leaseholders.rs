//! Starts the projection that maintains the SQL table `leaseholders`.

use database::Projection;
use replica::Handle;
use tokio::runtime::Runtime;

use crate::config::Config;

/// Spawns the projection into the store or the mirror, if there is one. It writes only while this
/// member leads. It logs its failures and retries, because a mirror must never keep a member from
/// starting.
pub(crate) fn keep(runtime: &Runtime, config: &Config, cluster: u128, handle: Handle) {
    if let Some(url) = config.store.clone() {
        runtime.spawn(Projection::for_store(url, cluster, handle).run());
    } else if let Some(url) = config.mirror.clone() {
        runtime.spawn(async move {
            // Without this check, a follower's wrong setting would show only after a failover.
            if let Err(error) = database::check_mirror(&url, cluster).await {
                tracing::warn!(%error, "mirror.postgres cannot be used yet; leases are not affected");
            }
            Projection::mirror(url, cluster, handle).run().await;
        });
    }
}
