//! H9, pools.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::evidence::{Belief, Op, pool_slot};
use super::{Evidence, Finding, MS, Part};
use crate::history::{Call, Change, Nanos};

/// **H9.** A caller gets a slot of the pool that it named, and within the size that it gave. Clients
/// that gave different sizes never believe at once. With H1, this limits the number of believers.
/// Outside fault periods, no caller keeps waiting beside a free slot, unless the pool is also in use
/// with another size.
///
/// Needs the log and calls. A grant that another client has ended at once is exempt.
pub(crate) fn pools(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    // The largest size that each client gave for each pool, and the index of that call.
    let mut sizes: BTreeMap<(&str, &str), (u32, usize)> = BTreeMap::new();
    let uses = uses(evidence);
    one_size(evidence, &mut finding);
    for op in &evidence.ops {
        let Call::AcquireSlot { slots, .. } = op.invoke.call else { continue };
        let largest = sizes.entry((&op.invoke.client, &op.invoke.lease)).or_insert((slots, op.invoked));
        *largest = (*largest).max((slots, op.invoked));
        within_size(op, slots, &mut finding);
        served(evidence, op, slots, &uses, &mut finding);
    }
    // The log also has the grants that no response reported.
    for grant in evidence.grants.values() {
        let Some((pool, slot)) = pool_slot(grant.lease) else { continue };
        if let Some((slots, invoked)) = sizes.get(&(grant.holder, pool)).filter(|(slots, _)| slot >= *slots) {
            let message =
                format!("{} was granted {}, but its pool has {slots} slots", grant.holder, grant.lease);
            finding.broken(*invoked, evidence.log[grant.granted].index, message);
        }
    }
    finding
}

/// A time in which a client waits for a slot, or holds one.
struct Use<'a> {
    pool: &'a str,
    slots: u32,
    during: RangeInclusive<Nanos>,
}

fn size_of(op: &Op<'_>) -> Option<u32> {
    if let Call::AcquireSlot { slots, .. } = op.invoke.call { Some(slots) } else { None }
}

/// All calls to pools, and the grants that they may have won.
fn uses<'a>(evidence: &Evidence<'a>) -> Vec<Use<'a>> {
    let mut uses = Vec::new();
    for op in &evidence.ops {
        let Some(slots) = size_of(op) else { continue };
        let from = evidence.at(op.invoked);
        let ended = op.returned().or_else(|| evidence.gone.get(op.invoke.client.as_str()).copied());
        uses.push(Use {
            pool: &op.invoke.lease,
            slots,
            during: from..=ended.map_or(Nanos::MAX, |it| evidence.at(it)),
        });
    }
    for grant in evidence.grants.values() {
        let Some((pool, _)) = pool_slot(grant.lease) else { continue };
        let from = evidence.seen_at(grant.granted);
        let calls = evidence
            .ops
            .iter()
            .filter(|op| op.invoke.client == grant.holder && evidence.at(op.invoked) <= from);
        let Some(slots) = calls.filter_map(size_of).next_back() else { continue };
        uses.push(Use {
            pool,
            slots,
            during: from..=grant.ended.map_or(Nanos::MAX, |(it, _)| evidence.seen_at(it)),
        });
    }
    uses
}

fn one_size(evidence: &Evidence<'_>, finding: &mut Finding) {
    let won: BTreeMap<u64, (&str, u32)> = evidence
        .ops
        .iter()
        .filter_map(|op| Some((op.granted()?, (op.invoke.lease.as_str(), size_of(op)?))))
        .collect();
    // For each pool and size, the belief that lasts longest among those that have begun.
    let mut longest: BTreeMap<(&str, u32), &Belief<'_>> = BTreeMap::new();
    for belief in evidence.beliefs.iter().filter(|belief| !evidence.cut.contains(&belief.token)) {
        let Some(&(pool, slots)) = won.get(&belief.token) else { continue };
        for ((_, other), earlier) in longest.iter().filter(|((of, size), _)| *of == pool && *size != slots) {
            if belief.from < earlier.to {
                let message = format!(
                    "{} believed in {} of {slots} slots, while {} believed in {} of {other}",
                    belief.client, belief.lease, earlier.client, earlier.lease
                );
                finding.broken(earlier.began, belief.began, message);
            }
        }
        let known = longest.entry((pool, slots)).or_insert(belief);
        if known.to < belief.to {
            *known = belief;
        }
    }
}

fn within_size(op: &Op<'_>, slots: u32, finding: &mut Finding) {
    let (Some(_), Some(returned)) = (op.granted(), op.returned()) else { return };
    let (client, pool) = (&op.invoke.client, &op.invoke.lease);
    finding.count_for(client);
    if !pool_slot(op.lease).is_some_and(|(of, slot)| of == pool && slot < slots) {
        let message = format!("{client} asked for one of {slots} slots of {pool}, and got {}", op.lease);
        finding.broken(op.invoked, returned, message);
    }
}

fn served(evidence: &Evidence<'_>, op: &Op<'_>, slots: u32, uses: &[Use<'_>], finding: &mut Finding) {
    let Some(returned) = op.returned() else { return };
    let (from, to) = (evidence.at(op.invoked), evidence.at(returned));
    let is_rival = |it: &Use<'_>| {
        it.pool == op.invoke.lease
            && it.slots != slots
            && *it.during.start() <= to
            && from <= *it.during.end()
    };
    if evidence.faults.within(from, to) || uses.iter().any(is_rival) {
        return finding.excuse();
    }
    finding.count_in(Part::Delay);
    let slots: Vec<String> = (0..slots).map(|slot| format!("{}/{slot}", op.invoke.lease)).collect();
    // A caller stops waiting at its first grant. The call goes on to confirm it.
    let is_own = |i: &&usize| match &evidence.log[**i].event.change {
        Change::Granted { holder, .. } => *holder == op.invoke.client,
        _ => false,
    };
    let grants = slots.iter().filter_map(|slot| split_at(evidence, slot, from).1.iter().find(is_own));
    let to = grants.map(|i| evidence.seen_at(*i)).fold(to, Nanos::min);
    for slot in &slots {
        let idle = longest_free(evidence, slot, from, to);
        if idle > evidence.limits.notified {
            let (idle_ms, limit_ms) = (idle / MS, evidence.limits.notified / MS);
            let client = &op.invoke.client;
            let message =
                format!("{client} waited while {slot} was free for {idle_ms} ms; the limit is {limit_ms} ms");
            finding.broken(op.invoked, returned, message);
        }
    }
}

/// The changes of a lease that were seen up to a time, and those seen after it.
fn split_at<'a>(evidence: &'a Evidence<'_>, lease: &str, at: Nanos) -> (&'a [usize], &'a [usize]) {
    let changes = evidence.leases.get(lease).map_or(&[][..], Vec::as_slice);
    changes.split_at(changes.partition_point(|i| evidence.seen_at(*i) <= at))
}

/// The longest time between `from` and `to` for which the watches showed the lease as free.
fn longest_free(evidence: &Evidence<'_>, lease: &str, from: Nanos, to: Nanos) -> Nanos {
    let (before, after) = split_at(evidence, lease, from);
    let is_free_after = |i: &usize| evidence.held_after(*i).is_none();
    let mut free_since = before.last().is_none_or(is_free_after).then_some(from);
    let mut longest = 0;
    for i in after.iter().take_while(|i| evidence.seen_at(**i) < to) {
        let seen = evidence.seen_at(*i);
        longest = longest.max(free_since.map_or(0, |since| seen.saturating_sub(since)));
        free_since = is_free_after(i).then_some(seen);
    }
    longest.max(free_since.map_or(0, |since| to.saturating_sub(since)))
}
