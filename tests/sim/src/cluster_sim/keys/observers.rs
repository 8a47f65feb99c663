//! Clients that only look: they watch ranges, read all keys, and ask about the leases of those.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use lease::keys::KeyRange;

use super::port::{self, all_keys};
use super::watch::Watch;
use crate::cluster_sim::FAULTS;
use crate::cluster_sim::cluster::Cluster;
use crate::cluster_sim::executor::{now, sleep, with_rng};

/// One watches all keys, and the other those of the locks.
pub(super) const WATCHERS: usize = 2;

/// Watches for good. During the faults, it sometimes stays away for seconds, so that it needs the
/// history of a member that has restarted.
pub(super) async fn watch(cluster: Cluster, number: usize, position: Arc<AtomicI64>) {
    let start = loop {
        if let Some((_, revision)) = port::range(&cluster, all_keys(), false).await {
            break revision;
        }
    };
    let mut watch = Watch::new(if number == 0 { all_keys() } else { KeyRange::prefix(*b"lock/") }, start);
    loop {
        watch.page(&cluster).await;
        position.store(watch.next, Ordering::Relaxed);
        if now() < FAULTS && with_rng(|it| it.one_in(20)) {
            watch.disconnect();
            sleep(with_rng(|it| it.millis(0, 5_000))).await;
        }
    }
}

pub(super) async fn read(cluster: Cluster) {
    // The leases of the previous read, some of which have ended.
    let mut earlier = Vec::new();
    loop {
        sleep(with_rng(|it| it.millis(10, 600))).await;
        let is_stale = with_rng(|it| it.one_in(3));
        let Some((entries, _)) = port::range(&cluster, all_keys(), is_stale).await else { continue };
        let current: Vec<_> = entries.iter().filter_map(|entry| entry.lease).collect();
        let leases = [std::mem::replace(&mut earlier, current.clone()), current].concat();
        if !leases.is_empty() {
            port::look_up(&cluster, with_rng(|it| it.pick(&leases)).id).await;
        }
    }
}
