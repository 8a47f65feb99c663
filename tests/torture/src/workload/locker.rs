//! A client that uses pools, cooldowns, sets of leases and values. It takes them in turn and not at
//! random, so that each rule gets its facts at a steady rate.

use std::slice;
use std::time::Duration;

use api::calls::Reply;
use api::wire;
use rand::RngExt;
use tenure_client::{Acquire, Claim, Error, Grant, Guard, LeaseSet, Options, Session};

use torture::history::{Answer, Call};

use super::holder::{DEADLINE, Holder, PATIENCE, granted, millis};
use super::{NAMESPACE, leases};
use crate::answer;

/// The ttl of most grants.
const TTL: Duration = Duration::from_secs(2);
/// The ttl of a grant that is meant to expire.
const TTL_SHORT: Duration = Duration::from_secs(1);

/// A holder with another set of operations.
pub(super) struct Locker {
    pub(super) holder: Holder,
    /// The options of the holder's session, for further sessions.
    pub(super) options: Options,
    /// Selects the next operation, and makes names and values unique.
    pub(super) turn: usize,
}

impl Locker {
    pub(super) async fn run(mut self) {
        while !*self.holder.stopping.borrow() {
            self.turn += 1;
            match self.turn % 6 {
                0 => self.hold_slot().await,
                1 => self.cool_down().await,
                2 => self.hold_all().await,
                3 => self.set_values().await,
                4 => self.claim_all().await,
                _ => self.await_expiry().await,
            }
            self.holder.rest(50, 200).await;
        }
    }

    async fn hold_slot(&mut self) {
        let slots = leases::pool_size();
        let call = Call::AcquireSlot { ttl_ms: millis(TTL), slots };
        let ops = self.invoke(&[leases::POOL.to_owned()], &call, None);
        let outcome = self.holder.session.hold_slot(self.acquire(leases::POOL), slots).await;
        let guards = self.adopt(&ops, outcome.map(|guard| vec![guard]));
        self.holder.rest(200, 800).await;
        self.release(guards).await;
    }

    /// Waits for several leases.
    async fn hold_all(&mut self) {
        let names = leases::set(&mut self.holder.rng);
        let ops = self.invoke(&names, &Call::Acquire { ttl_ms: millis(TTL) }, None);
        let set =
            LeaseSet::new(names, &self.holder.name).namespace(NAMESPACE).ttl(TTL).timeout(Some(PATIENCE));
        let outcome = self.holder.session.hold_all(set).await;
        let guards = self.adopt(&ops, outcome.map(Vec::from_iter).map_err(Error::from));
        self.holder.rest(20, 300).await;
        self.release(guards).await;
    }

    /// Claims several leases in one step. A new client does so, because all its grants in the log
    /// must then belong to this call.
    async fn claim_all(&mut self) {
        let Ok(session) = Session::open(self.options.clone()) else { return };
        let (client, names) =
            (format!("{}-{}", self.holder.name, self.turn), leases::set(&mut self.holder.rng));
        let (recorder, ttl_ms) = (&self.holder.recorder, millis(DEADLINE));
        let ops = recorder.invoke_all(&client, &names, &Call::Claim { ttl_ms }, None);
        let (namespace, holder) = (NAMESPACE.to_owned(), client.clone());
        let claim = wire::ClaimAll { namespace, names, holder, ttl_ms: Some(ttl_ms), ..Default::default() };
        // `try_hold_all` would continue with acquires if its grants arrived too late.
        let grants = match session.execute(api::calls::Call::ClaimAll(claim), DEADLINE).await {
            Ok(Reply::Grants(grants)) => grants,
            Ok(Reply::Blocked(blocked)) => {
                return recorder.fails(&ops, &answer::failed(&Error::Refused(blocked.problem)));
            }
            Ok(_) => return recorder.fails(&ops, &Answer::Unknown),
            Err(error) => return recorder.fails(&ops, &answer::failed(&error)),
        };
        recorder.grants(&ops, grants.iter().map(|grant| (grant.name.as_str(), grant.token)));
        // All releases are recorded first, because the session may release a grant that has lapsed.
        let invoke = |grant: &wire::Grant| {
            recorder.invoke(&client, &grant.name, None, Call::Release { token: grant.token, cooldown_ms: 0 })
        };
        let ops: Vec<u64> = grants.iter().map(invoke).collect();
        for (op, wire::Grant { namespace, name, token, .. }) in ops.into_iter().zip(grants) {
            let instance = Some(session.instance());
            let release =
                wire::Release { namespace, name, token, instance, cooldown_ms: None, deadline_ms: None };
            let outcome = session.execute(api::calls::Call::Release(release), DEADLINE).await;
            recorder.returns(op, answer::of(&outcome, |_| Answer::Done));
        }
    }

    /// Releases a lease with a cooldown, and at once tries to get it back.
    async fn cool_down(&mut self) {
        let lease = leases::periodic(&mut self.holder.rng);
        let Some(grant) = self.claim(&lease, TTL).await else { return };
        self.holder.rest(20, 100).await;
        let (token, cooldown_ms) = (grant.token(), self.holder.rng.random_range(300..=1_000));
        let Holder { name, session, sampler, recorder, .. } = &self.holder;
        sampler.give_up(name, token);
        let op = recorder.invoke(name, &lease, None, Call::Release { token, cooldown_ms });
        let outcome = session.release_with_cooldown(&grant, Duration::from_millis(cooldown_ms)).await;
        recorder.returns(op, answer::of(&outcome, |()| Answer::Done));
        self.claim(&lease, TTL_SHORT).await;
    }

    /// Acquires a lease with a value, and changes the value. Reads the lease before and after each
    /// of these steps.
    async fn set_values(&mut self) {
        let lease = leases::valued(&mut self.holder.rng);
        let [first, second] = ["a", "b"].map(|step| format!("{} {}{step}", self.holder.name, self.turn));
        self.holder.look(&lease).await;
        let ops = self.invoke(slice::from_ref(&lease), &Call::Acquire { ttl_ms: millis(TTL) }, Some(&first));
        let outcome = self.holder.session.hold(Acquire { value: Some(first), ..self.acquire(&lease) }).await;
        let guards = self.adopt(&ops, outcome.map(|guard| vec![guard]));
        let Some(guard) = guards.first() else { return };
        self.holder.look(&lease).await;
        let call = Call::Extend { token: guard.token(), ttl_ms: millis(guard.grant().ttl()) };
        let ops = self.invoke(slice::from_ref(&lease), &call, Some(&second));
        match guard.set_value(second).await {
            Ok(()) => self.holder.recorder.grants(&ops, [(lease.as_str(), guard.token())]),
            // The library also answers `lost` if only the belief has ended, and not the grant.
            Err(_) => self.holder.recorder.fails(&ops, &Answer::Unknown),
        }
        self.holder.look(&lease).await;
        self.holder.rest(20, 200).await;
        self.release(guards).await;
    }

    /// Claims a lease of its own, and waits until it has expired.
    async fn await_expiry(&mut self) {
        let lease = self.holder.name.clone();
        if self.claim(&lease, TTL_SHORT).await.is_some() {
            self.holder.wait(&lease, None).await;
        }
    }

    /// Claims a lease that the session does not extend.
    async fn claim(&self, lease: &str, ttl: Duration) -> Option<Grant> {
        let Holder { name, session, sampler, recorder, .. } = &self.holder;
        let op = recorder.invoke(name, lease, None, Call::Claim { ttl_ms: millis(ttl) });
        let outcome =
            session.claim(Claim { namespace: NAMESPACE.to_owned(), ttl, ..Claim::new(lease, name) }).await;
        recorder.returns(op, answer::of(&outcome, granted));
        outcome.ok().inspect(|grant| sampler.add(name, lease, grant, false))
    }

    fn acquire(&self, lease: &str) -> Acquire {
        let (namespace, timeout) = (NAMESPACE.to_owned(), Some(PATIENCE));
        Acquire { namespace, ttl: TTL, timeout, ..Acquire::new(lease, &self.holder.name) }
    }

    fn invoke(&self, leases: &[String], call: &Call, value: Option<&str>) -> Vec<u64> {
        self.holder.recorder.invoke_all(&self.holder.name, leases, call, value)
    }

    /// Records a call's outcome, and starts sampling its guards. Returns no guard if it failed.
    fn adopt(&self, ops: &[u64], outcome: Result<Vec<Guard>, Error>) -> Vec<Guard> {
        let Holder { name, sampler, recorder, .. } = &self.holder;
        let guards =
            outcome.inspect_err(|error| recorder.fails(ops, &answer::failed(error))).unwrap_or_default();
        recorder.grants(ops, guards.iter().map(|guard| (guard.grant().name(), guard.token())));
        guards.iter().for_each(|guard| sampler.add(name, guard.grant().name(), guard.grant(), true));
        guards
    }

    async fn release(&self, guards: Vec<Guard>) {
        for grant in guards.into_iter().map(Guard::into_grant) {
            self.holder.sampler.give_up(&self.holder.name, grant.token());
            self.holder.release(grant.name(), &grant).await;
        }
    }
}
