//! A scenario with only the events that must not reorder a queue: clean stops, leadership transfers
//! and closed requests. `ticket_order` judges it.

use std::collections::BTreeSet;

use lease::DEADLINE_DEFAULT;
use replica::{MemberChange, Status};

use super::checker::{self, POLL_INTERVAL};
use super::cluster::{Cluster, Parameters, RECOVERY_TIMEOUT};
use super::database::SimDatabase;
use super::executor::{self, now, sleep, spawn_in, with_rng};
use super::{ClusterGuard, ENTRIES_KEPT, Store, clients, faults, monitor};
use crate::caller::QueueUse;
use crate::clock::Rate;
use crate::counters::Counter;
use crate::rng::SECOND;
use crate::workload::{SLOTS, Workload};

const CLIENTS: usize = 8;
/// How long the events go on.
const EVENTS: u64 = 40 * SECOND;
pub(super) const END: u64 = EVENTS + 2 * RECOVERY_TIMEOUT;

pub(super) async fn run(store: Store) {
    ENTRIES_KEPT.set(1_000);
    let parameters = Parameters {
        voters: 3,
        segment_bytes: 64 * 1_024,
        snapshot_log_bytes: 20_000,
        queue_use: QueueUse::Often,
        workload: Workload::Locks,
    };
    checker::voters(parameters.voters);
    let database = (store == Store::Postgres).then(|| {
        checker::postgres::begin();
        SimDatabase::new(false)
    });
    let cluster = Cluster::new(parameters, database);
    let _over = ClusterGuard(cluster.clone());
    checker::set_waits(cluster.waits.clone());
    for id in cluster.ids() {
        // A member whose clocks disagree gives up its leadership at any time.
        cluster.host(id, |host| host.strays = false);
        cluster.start(id);
    }
    let keys =
        with_rng(|it| if it.one_in(3) { 0..1 } else { SLOTS.start..it.between(1, 2) as usize + SLOTS.start });
    for number in 0..CLIENTS {
        let client = clients::run(number, with_rng(Rate::any), cluster.clone(), Some(keys.clone()));
        spawn_in(cluster.new_incarnation(), client);
    }
    spawn_in(0, monitor::run(cluster.clone()));
    spawn_in(0, poll_order(cluster.clone()));
    while now() < EVENTS {
        sleep(with_rng(|it| it.millis(50, 1_000))).await;
        inject_one(&cluster);
    }
    // This front end ignores cancellations, so abandoned acquires can fill the queue of the only
    // lease. Require a healthy cluster, but no confirmed grant.
    sleep(RECOVERY_TIMEOUT).await;
    checker::record_check("the cluster heals", cluster.lasting_health_problem().await.map_or(Ok(()), Err));
    checker::close();
    std::future::pending::<()>().await;
}

fn inject_one(cluster: &Cluster) {
    let is_complete = cluster.ids().into_iter().all(|id| cluster.handle_of(id).is_some());
    let is_ready = is_complete && checker::with_order(|order| order.is_settled());
    match (with_rng(|it| it.below(6)), cluster.leader().filter(|_| is_ready)) {
        (0..2, Some(_)) => {
            let (member, _) = faults::pick_target(cluster);
            checker::record_clean_stop();
            cluster.sessions.stop(cluster.incarnation(member));
            cluster.stop_server(member);
        }
        (2, Some(leader)) => {
            let Some((_, handle)) = cluster.handle_of(leader) else { return };
            checker::count(Counter::LeadershipTransferred);
            checker::record_disruption(now());
            checker::with_order(|order| order.unsettle(now()));
            handle.change_members(MemberChange::Lead(None), DEADLINE_DEFAULT, Box::new(drop));
        }
        _ => {
            checker::count(Counter::ConnectionBroken);
            (0..CLIENTS)
                .filter(|_| with_rng(|it| it.one_in(2)))
                .for_each(|client| cluster.sessions.close(client));
        }
    }
}

/// Lets the check of the order advance. The cluster is settled while all running members serve
/// under the same leader as at the last poll.
async fn poll_order(cluster: Cluster) {
    let mut before = BTreeSet::new();
    loop {
        sleep(POLL_INTERVAL).await;
        let view = |(incarnation, handle): (executor::Incarnation, replica::Handle)| {
            let Status { term, leader, serving, .. } = handle.status();
            leader.filter(|_| serving && !cluster.sessions.is_stopping(incarnation)).zip(Some(term))
        };
        let views: BTreeSet<_> =
            cluster.ids().into_iter().filter_map(|id| cluster.handle_of(id)).map(view).collect();
        let is_settled =
            views == before && views.len() == 1 && !views.contains(&None) && cluster.leader().is_some();
        before = views;
        checker::with_order(|order| {
            if !is_settled {
                order.unsettle(now());
            }
            order.poll(now());
        });
    }
}
