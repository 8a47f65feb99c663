//! A scenario with one fault: all members are partitioned from each other for over a minute. Juju
//! restarts its Raft worker after a minute without a leader. Tenure's members must recover without
//! a restart.

use super::cluster::{Cluster, Parameters, RECOVERY_TIMEOUT};
use super::executor::{self, Incarnation, now, sleep};
use super::{begin_client, check_recovery, checker, monitor};
use crate::caller::QueueUse;
use crate::rng::SECOND;
use crate::workload::Workload;

/// Duration of the partition.
const OUTAGE: u64 = 75 * SECOND;
/// Time limit of the scenario. Bootstrap gets as long as recovery.
pub(super) const END: u64 = OUTAGE + 4 * RECOVERY_TIMEOUT;
/// A member must stop serving after this long without a leader.
const BEHIND: u64 = 5 * SECOND;

pub(super) async fn run() {
    let parameters = Parameters {
        voters: 3,
        segment_bytes: 64 * 1_024,
        snapshot_log_bytes: 4_000,
        queue_use: QueueUse::Often,
        workload: Workload::Basic,
    };
    checker::voters(parameters.voters);
    let cluster = Cluster::new(parameters, None);
    let _over = super::ClusterGuard(cluster.clone());
    checker::set_waits(cluster.waits.clone());
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    (0..2).for_each(|number| {
        begin_client(number, &cluster, None);
    });
    executor::spawn_in(0, monitor::run(cluster.clone()));
    sleep(RECOVERY_TIMEOUT).await;
    if let Some(problem) = cluster.health_problem() {
        checker::record_check("the cluster bootstraps", Err(problem));
    }

    let incarnations = incarnations(&cluster);
    checker::record_disruption(now() + OUTAGE);
    let ids = cluster.ids();
    for from in &ids {
        ids.iter().filter(|to| from != *to).for_each(|to| cluster.network.cut(*from, *to));
    }
    checker::trace_event(|| "all members are partitioned".to_owned());
    sleep(BEHIND).await;
    for _ in 0..(OUTAGE - BEHIND) / SECOND {
        let serves = |id: &u64| cluster.handle_of(*id).is_some_and(|(_, handle)| handle.status().serving);
        if let Some(id) = ids.iter().find(|id| serves(id)) {
            checker::record_check("a member without a leader does not serve", Err(format!("m{id} serves")));
        }
        sleep(SECOND).await;
    }
    cluster.network.heal();
    checker::record_disruption(now());
    checker::trace_event(|| "the partition heals".to_owned());
    check_recovery(&cluster).await;
    if self::incarnations(&cluster) != incarnations {
        let checked = Err("a member restarted".to_owned());
        checker::record_check("members recover without a restart", checked);
    }
    checker::close();
    // Keep the cluster alive until the executor is cleared.
    std::future::pending::<()>().await;
}

fn incarnations(cluster: &Cluster) -> Vec<(Incarnation, bool)> {
    let incarnation = |id| (cluster.incarnation(id), executor::is_alive(cluster.incarnation(id)));
    cluster.ids().into_iter().map(incarnation).collect()
}
