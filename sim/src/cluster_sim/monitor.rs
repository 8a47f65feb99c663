//! Polls the members 50 times per simulated second. It reports leaders, disruptions and waiters for
//! free leases to the checker.

use lease::Key;

use super::checker;
use super::cluster::Cluster;
use super::executor::{Incarnation, now, sleep};
use crate::front_end::{Leases, NAMES};
use crate::invariants::WaiterKind;

/// The leader's id, incarnation and term.
type LeaderId = (u64, Incarnation, u64);

pub(crate) async fn run(cluster: Cluster) {
    let leases = Leases::new();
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
            for (key, of) in leases.keys.iter().enumerate() {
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
        for key in 0..NAMES.len() {
            let arrival = cluster.acquires.oldest(&incarnations, key);
            let arrival = arrival.filter(|_| is_free(&cluster, leads, &leases.keys[key]));
            checker::check_waiters(0, key, WaiterKind::Acquire, arrival, slow);
        }
        checker::check_overdue();
    }
}

/// Whether the lease is free in the leader's table.
fn is_free(cluster: &Cluster, leads: Option<LeaderId>, key: &Key) -> bool {
    let leader = leads.and_then(|(member, _, _)| cluster.handle_of(member));
    leader.is_some_and(|(_, handle)| handle.peek(|table, _| table.is_free(key)))
}
