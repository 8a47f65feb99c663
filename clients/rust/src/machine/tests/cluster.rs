//! A minimal model of the lease rules as a client sees them, on the simulation's clock.

use std::collections::BTreeMap;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Code, Problem};

use crate::Instant;

pub(super) const RIVAL: u64 = 99;
/// The confirmation timeout.
const CONFIRM_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct Cluster {
    leases: BTreeMap<String, Lease>,
    pub(super) token_last: u64,
}

#[derive(Default)]
struct Lease {
    grant: Option<Grant>,
    /// Instance and number of the last grant that ended.
    last: Option<(u64, u64)>,
    ends: BTreeMap<u64, (&'static str, Instant)>,
}

#[derive(Clone)]
struct Grant {
    token: u64,
    instance: u64,
    seq: u64,
    ttl_ms: u64,
    deadline: Instant,
    confirmed: bool,
}

impl Lease {
    fn touch(&mut self, now: Instant) {
        if let Some(grant) = self.grant.take_if(|grant| grant.deadline < now) {
            self.last = Some((grant.instance, grant.seq));
            self.ends.insert(grant.token, ("expired", grant.deadline));
        }
    }

    fn end(&mut self, now: Instant) {
        if let Some(grant) = self.grant.take() {
            self.last = Some((grant.instance, grant.seq));
            self.ends.insert(grant.token, ("released", now));
        }
    }
}

fn claim_of(acquire: &wire::Acquire) -> wire::Claim {
    wire::Claim {
        namespace: acquire.namespace.clone(),
        name: acquire.name.clone(),
        holder: acquire.holder.clone(),
        instance: acquire.instance,
        seq: acquire.seq,
        ttl_ms: acquire.ttl_ms,
        ..wire::Claim::default()
    }
}

fn after(now: Instant, ttl_ms: u64) -> Instant {
    now.after(Duration::from_millis(ttl_ms))
}

fn no(code: Code) -> Reply {
    Reply::Error(Problem::new(code, "simulated error"))
}

impl Cluster {
    /// The token that the session holds at `now`.
    pub(super) fn holds(&self, now: Instant, name: &str) -> Option<u64> {
        self.grant(now, name).filter(|grant| grant.instance != RIVAL).map(|grant| grant.token)
    }

    fn grant(&self, now: Instant, name: &str) -> Option<&Grant> {
        self.leases.get(name)?.grant.as_ref().filter(|grant| grant.deadline >= now)
    }

    /// The confirmed token that the session holds at `now`.
    pub(super) fn confirmed(&self, now: Instant, name: &str) -> Option<u64> {
        let grant = self.leases.get(name)?.grant.as_ref()?;
        self.holds(now, name).filter(|_| grant.confirmed)
    }

    /// The grant's deadline. `None` if it is no longer the current grant.
    pub(super) fn deadline(&self, name: &str, token: u64) -> Option<Instant> {
        let grant = self.leases.get(name)?.grant.as_ref().filter(|grant| grant.token == token);
        grant.map(|grant| grant.deadline)
    }

    /// Applies a call. Returns the reply and the indexes of the steps that took effect.
    pub(super) fn decide(
        &mut self,
        now: Instant,
        not_after: Instant,
        call: &Call,
        forgetful: bool,
    ) -> (Reply, Vec<usize>) {
        match call {
            Call::Bulk(steps) => {
                let mut applied = Vec::new();
                let mut replies = Vec::new();
                for (at, step) in steps.iter().enumerate() {
                    let call = match step.clone() {
                        wire::Step::Claim(claim) => Call::Claim(claim),
                        wire::Step::Extend(extend) => Call::Extend(extend),
                        wire::Step::Release(release) => Call::Release(release),
                    };
                    let (reply, done) = self.decide(now, not_after, &call, forgetful);
                    applied.extend(done.iter().map(|_| at));
                    replies.push(reply);
                }
                (Reply::Bulk(replies), applied)
            }
            Call::Claim(_) | Call::Extend(_) | Call::Release(_) | Call::Acquire(_) if now > not_after => {
                (no(Code::Late), Vec::new())
            }
            Call::Claim(claim) => with_effect(self.claim(now, claim)),
            Call::Extend(extend) => with_effect(self.extend(now, extend, forgetful)),
            Call::Release(release) => with_effect(self.release(now, release, forgetful)),
            // If the lease is held, `World` queues the acquire.
            Call::Acquire(acquire) => with_effect(self.claim(now, &claim_of(acquire))),
            Call::Get(get) => (self.get(now, &get.name), Vec::new()),
            _ => (no(Code::NotFound), Vec::new()),
        }
    }

    /// A competing client releases the lease if it holds it, and otherwise claims it.
    pub(super) fn rival(&mut self, now: Instant, name: &str) {
        if self.grant(now, name).is_some_and(|grant| grant.instance == RIVAL) {
            self.leases.entry(name.to_owned()).or_default().end(now);
            return;
        }
        let (namespace, holder) = ("default".to_owned(), "rival".to_owned());
        let claim = wire::Claim {
            namespace,
            name: name.to_owned(),
            holder,
            instance: Some(RIVAL),
            seq: Some(self.token_last + 1),
            ttl_ms: Some(2_000),
            ..wire::Claim::default()
        };
        self.claim(now, &claim);
    }

    /// Gives the waiter an unconfirmed grant if the lease is free. Also returns a grant that the
    /// waiter already holds.
    pub(super) fn succeed(&mut self, now: Instant, acquire: &wire::Acquire) -> Option<Reply> {
        let lease = self.leases.entry(acquire.name.clone()).or_default();
        lease.touch(now);
        let instance = acquire.instance.unwrap_or(0);
        match &lease.grant {
            Some(grant) if grant.instance != instance => return None,
            // An older claim of the waiter's own has won meanwhile.
            Some(_) => {}
            None => {
                let seq = lease.last.filter(|(last, _)| *last == instance).map_or(0, |(_, seq)| seq);
                self.token_last += 1;
                lease.grant = Some(Grant {
                    token: self.token_last,
                    instance,
                    seq,
                    ttl_ms: acquire.ttl_ms.unwrap_or(15_000),
                    deadline: after(now, CONFIRM_MS),
                    confirmed: false,
                });
            }
        }
        let ttl_ms = acquire.ttl_ms.unwrap_or(15_000);
        let Reply::Granted(grant) = granted(&acquire.name, ttl_ms, lease) else { return None };
        let hold_ms = CONFIRM_MS * 990 / 1_010;
        Some(Reply::Granted(wire::Grant { confirmed: false, hold_ms, extend_after_ms: 0, ..grant }))
    }

    fn claim(&mut self, now: Instant, claim: &wire::Claim) -> Reply {
        let (instance, seq) = (claim.instance.unwrap_or(0), claim.seq.unwrap_or(0));
        let ttl_ms = claim.ttl_ms.unwrap_or(15_000);
        let lease = self.leases.entry(claim.name.clone()).or_default();
        lease.touch(now);
        match &mut lease.grant {
            Some(grant) if grant.instance != instance => return no(Code::Held),
            Some(grant) if seq < grant.seq => return no(Code::Late),
            Some(grant) => {
                grant.seq = seq;
                grant.confirmed = true;
                grant.deadline = grant.deadline.max(after(now, ttl_ms));
            }
            None => {
                if lease.last.is_some_and(|(last, number)| last == instance && seq <= number) {
                    return no(Code::Late);
                }
                self.token_last += 1;
                let deadline = after(now, ttl_ms);
                let (token, confirmed) = (self.token_last, true);
                lease.grant = Some(Grant { token, instance, seq, ttl_ms, deadline, confirmed });
            }
        }
        granted(&claim.name, ttl_ms, lease)
    }

    fn extend(&mut self, now: Instant, extend: &wire::Extend, forgetful: bool) -> Reply {
        let lease = self.leases.entry(extend.name.clone()).or_default();
        lease.touch(now);
        let Some(grant) = lease.grant.as_mut().filter(|grant| grant.token == extend.token) else {
            return lost(now, lease, extend.token, forgetful);
        };
        let ttl_ms = extend.ttl_ms.unwrap_or(grant.ttl_ms);
        grant.confirmed = true;
        grant.deadline = grant.deadline.max(after(now, ttl_ms));
        granted(&extend.name, ttl_ms, lease)
    }

    fn release(&mut self, now: Instant, release: &wire::Release, forgetful: bool) -> Reply {
        let lease = self.leases.entry(release.name.clone()).or_default();
        lease.touch(now);
        match &lease.grant {
            Some(grant) if grant.token == release.token && Some(grant.instance) != release.instance => {
                no(Code::NotYours)
            }
            Some(grant) if grant.token == release.token => {
                lease.end(now);
                Reply::Released(wire::Released { token: release.token })
            }
            _ => lost(now, lease, release.token, forgetful),
        }
    }

    fn get(&mut self, now: Instant, name: &str) -> Reply {
        let lease = self.leases.entry(name.to_owned()).or_default();
        lease.touch(now);
        let held = lease.grant.as_ref().map(|grant| wire::Held {
            held_for_ms: None,
            holder: if grant.instance == RIVAL { "rival" } else { "h" }.to_owned(),
            token: grant.token,
            ttl_ms: grant.ttl_ms,
            remaining_ms: 1,
            confirmed: true,
            ending: None,
            ending_heir: None,
            value: None,
        });
        Reply::Lease(Box::new(wire::Lease {
            namespace: "default".to_owned(),
            name: name.to_owned(),
            held,
            cooldown: None,
            pins: Vec::new(),
            last_end: None,
            revision: 1,
            ..Default::default()
        }))
    }
}

fn granted(name: &str, ttl_ms: u64, lease: &Lease) -> Reply {
    let token = lease.grant.as_ref().map_or(0, |grant| grant.token);
    Reply::Granted(wire::Grant {
        namespace: "default".to_owned(),
        name: name.to_owned(),
        token,
        ttl_ms,
        hold_ms: ttl_ms * 990 / 1_010,
        extend_after_ms: ttl_ms / 3,
        confirmed: true,
        slot: None,
    })
}

fn lost(now: Instant, lease: &Lease, token: u64, forgetful: bool) -> Reply {
    let mut problem = Problem::new(Code::Lost, "simulated error");
    if let Some((why, at)) = lease.ends.get(&token).filter(|_| !forgetful) {
        let ago_ms = u64::try_from(at.until(now).as_millis()).unwrap_or(u64::MAX);
        let (holder, why) = ("h".to_owned(), (*why).to_owned());
        problem.end = Some(Box::new(wire::End { token, holder, why, reason: None, ago_ms, remained_ms: 0 }));
    }
    Reply::Error(problem)
}

fn with_effect(reply: Reply) -> (Reply, Vec<usize>) {
    let applied = matches!(reply, Reply::Granted(_) | Reply::Released(_));
    (reply, if applied { vec![0] } else { Vec::new() })
}
