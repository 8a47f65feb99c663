//! Clients that wait for several leases never wait for each other in a cycle. Such a request
//! completes once no other client holds any of its leases.

use std::collections::BTreeMap;

use lease::{Key, Table};

use super::CheckResult;
use crate::rng::SECOND;
use crate::workload::index;

/// Time allowed on a fast network: a claim, and an acquire with its confirmation for each lease.
const BOUND: u64 = SECOND;

/// The pending request for several leases of each client.
#[derive(Default)]
pub(crate) struct NoDeadlock(BTreeMap<usize, HoldAll>);

struct HoldAll {
    op: u64,
    instance: u64,
    keys: Vec<usize>,
    /// The leases for which it has sent acquires, in order. It waits for the last one.
    acquires: Vec<usize>,
    began: u64,
    /// Whether the client has sent a frame since. It may still be waiting to reconnect.
    is_connected: bool,
    /// When one of its leases was last seen to be unavailable.
    blocked_at: u64,
}

impl NoDeadlock {
    pub(super) fn begins(&mut self, client: usize, instance: u64, op: u64, names: &[String], now: u64) {
        let keys = names.iter().map(|name| index(name)).collect();
        self.0.insert(
            client,
            HoldAll {
                op,
                instance,
                keys,
                acquires: Vec::new(),
                began: now,
                is_connected: false,
                blocked_at: now,
            },
        );
    }

    pub(super) fn sends(&mut self, client: usize) {
        if let Some(request) = self.0.get_mut(&client) {
            request.is_connected = true;
        }
    }

    pub(super) fn ends(&mut self, client: usize, op: u64) {
        self.0.retain(|of, request| (*of, request.op) != (client, op));
    }

    /// Records that `client` sends an acquire of `key`. `holds` says whether a client holds a
    /// lease.
    pub(super) fn acquires(
        &mut self,
        client: usize,
        key: usize,
        holds: impl Fn(usize, usize) -> bool,
    ) -> CheckResult {
        let Some(HoldAll { acquires, .. }) = self.0.get_mut(&client) else { return Ok(()) };
        // A repeated lease means a retry, or a new start after a loss.
        acquires.truncate(acquires.iter().take_while(|earlier| **earlier != key).count());
        acquires.push(key);
        let blocker = |waiter: &usize| {
            let wanted = self.0[waiter].acquires.last()?;
            let keeps = |request: &HoldAll| {
                request.acquires.split_last().is_some_and(|(_, kept)| kept.contains(wanted))
            };
            self.0
                .iter()
                .find(|(other, request)| keeps(request) && holds(**other, *wanted))
                .map(|(other, _)| *other)
        };
        let chain: Vec<usize> = std::iter::successors(blocker(&client), blocker).take(self.0.len()).collect();
        if chain.contains(&client) {
            Err(format!("client {client} waits for the clients {chain:?}"))
        } else {
            Ok(())
        }
    }

    /// Checks the requests that began after `calm_since`, against the leader's table.
    pub(crate) fn check_overdue(
        &mut self,
        table: &Table,
        keys: &[Key],
        now: u64,
        calm_since: u64,
    ) -> CheckResult {
        for (client, request) in self.0.iter_mut().filter(|(_, request)| request.began > calm_since) {
            let is_available = |key: &Key| {
                let grant = table.get(key).and_then(|lease| lease.grant);
                table.is_free(key)
                    || grant.is_some_and(|it| it.instance.0 == request.instance && it.ending.is_none())
            };
            if !request.is_connected || !request.keys.iter().all(|key| is_available(&keys[*key])) {
                request.blocked_at = now;
            } else if request.blocked_at + BOUND < now {
                return Err(format!(
                    "call {} of client {client} still waits, but its leases are available",
                    request.op
                ));
            }
        }
        Ok(())
    }
}
