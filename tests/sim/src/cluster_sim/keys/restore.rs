//! Replaces a Raft cluster by a new one from its backup, while etcd's clients keep running.
//!
//! The new cluster has one member, and starts at once, so that the old holders still believe in
//! their locks. It keeps the cluster id, which only members compare.

use std::convert::Infallible;
use std::sync::Arc;

use lease::Recovery;
use lease::batches::Command;
use replica::log::{Disk as _, MemoryDisk};
use replica::{Backup, BootstrapMode, Handle, MemberStorage, Proposal};

use crate::cluster_sim::cluster::{Cluster, address};
use crate::cluster_sim::executor::{sleep, with_rng};
use crate::cluster_sim::restarts::CLUSTER_ID;
use crate::cluster_sim::{GRANT_PAUSE, checker};
use crate::counters::Counter;
use crate::rng::SECOND;
use crate::workload::etcd_namespace;

/// The seconds since 2020 at the restore.
const EPOCH: u32 = 200_000_000;

pub(crate) async fn run(cluster: &Cluster) {
    // Start at any point of a lock's turn.
    sleep(with_rng(|it| it.millis(500, 3_000))).await;
    let handles: Vec<_> = cluster.ids().into_iter().filter_map(|id| Some(cluster.handle_of(id)?.1)).collect();
    let revision = |handle: &Handle| handle.peek(|table, _| table.keyspace(&etcd_namespace()).revision());
    let Some(source) = handles.iter().max_by_key(|handle| handle.status().applied) else { return };
    let (backup, kept) = (back_up(source), revision(source));
    sleep(with_rng(|it| if it.one_in(2) { it.millis(0, 1_500) } else { 0 })).await;

    checker::count(Counter::KeysRestored);
    checker::keys::restored(kept + 1..handles.iter().map(revision).fold(kept, i64::max) + 1);
    cluster.ids().into_iter().for_each(|id| cluster.retire(id));
    let member = cluster.add(BootstrapMode::Added);
    let disks = cluster.host(member, |host| {
        host.begun = true;
        host.disks.clone()
    });
    let Some(disks) = disks else { return };
    let (log_disk, snapshot_disk) = (Arc::new(disks.log), Arc::new(disks.snapshots));
    let home = MemberStorage { cluster: CLUSTER_ID, member, log_disk, snapshot_disk };
    let restored = backup.and_then(|backup| {
        backup
            .reached_at(address(member))
            .restore(&home, EPOCH, Recovery::Restore)
            .map_err(|it| it.to_string())
    });
    checker::record_check("a backup can be restored", restored.map(drop));
    cluster.start(member);
    // An operator who ends the pause early leaves only the restored grants to protect the locks.
    sleep(with_rng(|it| if it.one_in(2) { GRANT_PAUSE } else { SECOND / 2 })).await;
    while let Some((_, handle)) = cluster.handle_of(member)
        && handle.peek(|table, _| table.pause_left().is_some())
    {
        handle.propose(Proposal::new(Command::ResumeGrants, lease::DEADLINE_DEFAULT, Box::new(drop)));
        sleep(SECOND).await;
    }
}

fn back_up(handle: &Handle) -> Result<Backup, String> {
    let mut bytes = Vec::new();
    let Ok(()) = handle.freeze().encode(CLUSTER_ID, handle.status().member, |piece| {
        bytes.extend(piece);
        Ok::<(), Infallible>(())
    });
    let file = MemoryDisk::new().create("backup").map_err(|error| error.to_string())?;
    file.write_at(0, &bytes).map_err(|error| error.to_string())?;
    Backup::read("backup".to_owned(), file).map_err(|error| error.to_string())
}
