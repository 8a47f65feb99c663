//! Polls the members 50 times per simulated second. It reports leaders, disruptions and waiters for
//! free leases to the checker.

use lease::Table;
use replica::Handle;

use super::checker;
use super::cluster::{Cluster, RECOVERY_TIMEOUT};
use super::executor::{Incarnation, now, sleep};
use crate::front_end::Leases;
use crate::invariants::{WaiterKind, owed_size};
use crate::workload::{POOL, SLOTS};

/// The leader's id, incarnation and term.
type LeaderId = (u64, Incarnation, u64);

pub(crate) async fn run(cluster: Cluster) {
    let leases = Leases::new();
    let keys = || cluster.parameters.keys().map(|key| (key, &leases.keys[key]));
    let mut led: Option<LeaderId> = None;
    loop {
        sleep(checker::POLL_INTERVAL).await;
        let (mut leads, slow) = (None, cluster.network.slow());
        let mut incarnations = Vec::new();
        for member in cluster.ids() {
            let Some((incarnation, handle)) = cluster.handle_of(member) else { continue };
            let status = handle.status();
            let stays = cluster.stays(member);
            // A new server of the PostgreSQL store learns of its leader only from the next entry.
            if stays && (cluster.database.is_none() || cluster.is_settled(member)) {
                incarnations.push(incarnation);
            }
            if let Some(leader) = status.leader {
                checker::record_leader(member, status.term, leader);
            }
            if status.leads && leads.is_none_or(|(_, _, term)| term < status.term) {
                leads = Some((member, incarnation, status.term));
            }
            for (key, of) in keys() {
                let arrival = cluster.waits.oldest(&[incarnation], key);
                let arrival = arrival.filter(|_| handle.peek(|table, _| table.is_free(of)));
                let is_served = stays && status.serving && cluster.is_settled(member);
                checker::check_waiters(member, key, WaiterKind::Wait, arrival.filter(|_| is_served), slow);
                checker::check_registered_waits(
                    member,
                    key,
                    arrival.and_then(|_| cluster.waits.oldest_registered(incarnation, key)),
                );
            }
        }
        if leads.is_none() || leads != led || !cluster.has_quorum() {
            checker::record_disruption(now());
        }
        led = leads;
        let leader = leads.and_then(|(member, _, _)| cluster.handle_of(member)).map(|(_, handle)| handle);
        let at_leader =
            |test: &dyn Fn(&Table) -> bool| leader.as_ref().is_some_and(|it| it.peek(|table, _| test(table)));
        let size =
            leader.as_ref().and_then(|leader| owed_size(leader, &leases.keys[POOL])).unwrap_or(0) as usize;
        for (key, of) in keys() {
            let own = cluster.acquires.oldest(&incarnations, key);
            let is_slot = (SLOTS.start..SLOTS.start + size).contains(&key);
            let any = own
                .into_iter()
                .chain(cluster.pool_acquires.oldest(&incarnations, size).filter(|_| is_slot))
                .min();
            let has_absent =
                |leader: &Handle| leader.waiters(of, usize::MAX).0.iter().any(|waiter| !waiter.live);
            let may_be_delayed = checker::may_await() && leader.as_ref().is_some_and(has_absent);
            let of_free = any.filter(|_| !may_be_delayed && at_leader(&|table| table.is_free(of)));
            checker::check_waiters(0, key, WaiterKind::Acquire, of_free, slow);
            let of_done = own.filter(|_| at_leader(&|table| table.done(of).is_some()));
            checker::check_waiters(0, key, WaiterKind::AcquireOfDone, of_done, slow);
        }
        if let Some(leader) = leader {
            // Clients may be connected to a lagging member until the cluster has recovered.
            leader.peek(|table, _| checker::check_hold_alls(table, super::FAULTS + RECOVERY_TIMEOUT));
        }
        checker::check_overdue();
    }
}
