//! Starts the projection that maintains the SQL table `leaseholders`.

use std::sync::Arc;

use database::Projection;
use member::config::Config;
use replica::Handle;
use tokio::runtime::Runtime;

use crate::service::Service;

/// Spawns the projection into the store or the mirror, if there is one. It writes only while this
/// member leads. It logs its failures and retries, because a mirror must never keep a member from
/// starting.
pub(crate) fn keep(runtime: &Runtime, config: &Config, service: Arc<Service>, handle: Handle) {
    let (cluster, _) = service.identity();
    let (store, mirror) = (config.store.clone(), config.mirror.clone());
    runtime.spawn(async move {
        // The projection follows events, and a migration renames leases without any.
        service.migration.done().await;
        drop(service);
        if let Some(url) = store {
            Projection::for_store(url, cluster, handle).run().await;
        } else if let Some(url) = mirror {
            // Without this check, a follower's wrong setting would show only after a failover.
            if let Err(error) = database::check_mirror(&url, cluster).await {
                tracing::warn!(%error, "mirror.postgres cannot be used yet; leases are not affected");
            }
            Projection::mirror(url, cluster, handle).run().await;
        }
    });
}
