//! A program that uses pools, sets and cooldowns, one task at a time. It turns random
//! choices into inputs for the client's real state machine.
//!
//! ```text
//!   idle ──▶ request leases ──▶ hold, set values ──▶ release or die ──▶ idle
//! ```

use std::ops::Range;
use std::time::Duration;

use api::calls::Call;
use api::wire;
use tenure_client::machine::steps::{Input, Request, Response};
use tenure_client::machine::{Instance, OpId};
use tenure_client::{Error, Instant};

use crate::caller::{Caller, QueueUse};
use crate::rng::Rng;
use crate::workload::{JOB, NAMES, PERIOD, PLAIN, POOL, SLOTS};

/// The deadline of a call, beyond any time that it may wait in a queue.
const DEADLINE: Duration = Duration::from_secs(2);

pub(crate) struct LockUser {
    holder: String,
    /// The session's instance.
    instance: u64,
    keys: Range<usize>,
    ttl_ms: u64,
    rng: Rng,
    last_op: u64,
    task: Task,
}

enum Task {
    Idle,
    Request(OpId),
    Work { grants: Vec<HeldGrant>, since: Instant },
}

/// A grant, with its own instance if it is a pool's slot.
type HeldGrant = (wire::Grant, Option<Instance>);

impl LockUser {
    pub(crate) fn new(holder: &str, instance: u64, keys: Range<usize>, ttl_ms: u64) -> LockUser {
        LockUser {
            holder: holder.to_owned(),
            instance,
            keys,
            ttl_ms,
            rng: Rng::new(instance),
            last_op: 0,
            task: Task::Idle,
        }
    }

    /// Takes the next step of the current task.
    pub(crate) fn act(&mut self, now: Instant) -> Vec<Input> {
        match std::mem::replace(&mut self.task, Task::Idle) {
            Task::Idle => {
                let (request, within) = self.pick_request();
                let input = self.ask(request, now.after(within));
                self.task = Task::Request(OpId(self.last_op));
                vec![input]
            }
            Task::Request(op) if self.rng.one_in(20) => vec![Input::Abandon { op }],
            task @ Task::Request(_) => {
                self.task = task;
                Vec::new()
            }
            Task::Work { grants, since } => {
                let mut calls = Vec::new();
                if self.rng.one_in(2) {
                    calls.extend(grants.iter().map(|grant| self.finish(grant, since.until(now))));
                } else {
                    calls.extend(grants.first().map(|grant| self.set_value(grant)));
                    self.task = Task::Work { grants, since };
                }
                calls.into_iter().map(|call| self.ask(Request::Call(call), now.after(DEADLINE))).collect()
            }
        }
    }

    /// Handles the outcome of a call.
    pub(crate) fn done(&mut self, now: Instant, op: OpId, result: Result<Response, Error>) -> Vec<Input> {
        if !matches!(self.task, Task::Request(pending) if pending == op) {
            return Vec::new();
        }
        let grants = grants_of(result);
        // Some tasks die: their lease is neither extended nor released.
        if grants.is_empty() || (grants.len() == 1 && self.rng.one_in(8)) {
            self.task = Task::Idle;
            return Vec::new();
        }
        self.task = Task::Work { grants: grants.clone(), since: now };
        let keep = |(wire::Grant { namespace, name, token, .. }, instance)| Input::Keep {
            namespace,
            name,
            token,
            instance,
        };
        grants.into_iter().map(keep).collect()
    }

    fn ask(&mut self, ask: Request, ends: Instant) -> Input {
        self.last_op += 1;
        Input::Ask { op: OpId(self.last_op), ask, ends: Some(ends) }
    }

    /// Picks a request and its deadline.
    fn pick_request(&mut self) -> (Request, Duration) {
        let key = self.rng.within(&self.keys);
        // Ordinary requests compete for the same leases.
        if self.rng.one_in(4) {
            let caller = Caller { name: NAMES[key], holder: &self.holder, instance: self.instance };
            let (call, within) = caller.request_lease(&mut self.rng, self.ttl_ms, QueueUse::Often);
            return (Request::Call(call), Duration::from_nanos(within));
        }
        let (namespace, holder, ttl_ms) =
            (api::NAMESPACE_DEFAULT.to_owned(), self.holder.clone(), Some(self.ttl_ms));
        let timeout_ms = self.rng.pick(&[0, 300, 2_000, 4_000]);
        let timeout = Duration::from_millis(timeout_ms);
        let request = if PLAIN.contains(&key) {
            let mut unused = NAMES[PLAIN].to_vec();
            let names = (0..self.rng.between(2, 3))
                .map(|_| unused.remove(self.rng.index(unused.len())).to_owned())
                .collect();
            let claim = wire::ClaimAll { namespace, names, holder, ttl_ms, ..Default::default() };
            if self.rng.one_in(4) {
                Request::Call(Call::ClaimAll(claim))
            } else {
                Request::HoldAll { claim, timeout: Some(timeout) }
            }
        } else {
            let slots = SLOTS.contains(&key).then(|| (key - SLOTS.start + 1) as u32);
            let name = NAMES[if slots.is_some() { POOL } else { JOB }].to_owned();
            Request::Call(Call::Acquire(wire::Acquire {
                namespace,
                name,
                holder,
                ttl_ms,
                slots,
                direct: Some(true),
                timeout_ms: Some(timeout_ms),
                ..Default::default()
            }))
        };
        (request, timeout + DEADLINE)
    }

    fn set_value(&mut self, (grant, instance): &HeldGrant) -> Call {
        let wire::Grant { namespace, name, token, .. } = grant.clone();
        let (instance, value) =
            (Some(instance.map_or(self.instance, |it| it.0)), Some(self.rng.below(3).to_string()));
        Call::Extend(wire::Extend {
            namespace,
            name,
            token,
            instance,
            ttl_ms: Some(self.ttl_ms),
            value,
            ..Default::default()
        })
    }

    /// Releases or transfers a grant. A successful job starts the cooldown of its period.
    fn finish(&mut self, (grant, instance): &HeldGrant, ran_for: Duration) -> Call {
        let wire::Grant { namespace, name, token, .. } = grant.clone();
        let instance = instance.map_or(self.instance, |it| it.0);
        let caller = Caller { name: &name, holder: &self.holder, instance };
        if self.rng.one_in(2)
            && let Some((call, _)) = caller.release_or_transfer(&mut self.rng, token, &["h0", "h1", "h2"])
        {
            return call;
        }
        let cooldown_ms = if name == NAMES[JOB] {
            Some((PERIOD * 9 / 10).saturating_sub(ran_for).max(PERIOD / 10).as_millis() as u64)
        } else {
            self.rng.one_in(8).then(|| self.rng.between(1, 800))
        };
        Call::Release(wire::Release {
            namespace,
            name,
            token,
            instance: Some(instance),
            cooldown_ms,
            ..Default::default()
        })
    }
}

fn grants_of(result: Result<Response, Error>) -> Vec<HeldGrant> {
    match result {
        Ok(Response::Granted { grant, instance, .. }) => vec![(grant, instance)],
        Ok(Response::Bulk(results)) => results.into_iter().flat_map(grants_of).collect(),
        _ => Vec::new(),
    }
}
