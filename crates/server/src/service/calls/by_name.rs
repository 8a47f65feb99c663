//! Claims by holders that are identified only by name. All connections and incarnations of such a
//! holder share one instance, so a repeated claim extends the existing grant.
//!
//! ```text
//!  local table ─▶ held by this name and instance ─▶ extend, which has priority over claims
//!                 otherwise ─▶ claim, with a seq above the holder's last one
//! ```
//!
//! The local table may be stale. It is used only to choose between claim and extend, and the leader
//! decides the outcome. An extend of an ended grant fails as `lost`, and a claim with an old seq as
//! `late`. Neither has an effect, so the caller can select again after a read barrier.

use api::calls::Call;
use api::wire::{Claim, Extend};
use auth::identity::{Caller, Operation, Scope, authorize};
use lease::{Holder, Instance, LeaseView, Table};

use crate::service::{Service, parse};

/// The instance of all holders that are identified by name. Other instances are random 64-bit
/// numbers.
pub(crate) const BY_NAME: u64 = juju::JUJU_INSTANCE;

/// A claim without an instance or seq.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NamedClaim {
    /// The lease's namespace.
    pub(crate) namespace: String,
    /// The lease's name.
    pub(crate) name: String,
    /// The holder's name.
    pub(crate) holder: String,
    /// The requested ttl.
    pub(crate) ttl_ms: u64,
}

impl Service {
    /// Translates the claim into a claim or extend call, based on local state. Does not submit that
    /// call.
    pub(crate) fn by_name(&self, caller: &Caller, claim: &NamedClaim) -> Call {
        match self.own_grant(caller, claim) {
            Some(OwnGrant::Held { token }) => Call::Extend(Extend {
                namespace: claim.namespace.clone(),
                name: claim.name.clone(),
                token,
                instance: Some(BY_NAME),
                ttl_ms: Some(claim.ttl_ms),
                ..Extend::default()
            }),
            Some(OwnGrant::Ended { seq }) => Call::Claim(claim.with_seq(seq.saturating_add(1))),
            None => Call::Claim(claim.with_seq(1)),
        }
    }

    /// The holder's grant in the local table. Reads nothing for an unauthorized caller, so that its
    /// denial does not depend on the lease.
    fn own_grant(&self, caller: &Caller, claim: &NamedClaim) -> Option<OwnGrant> {
        let NamedClaim { namespace, name, holder, .. } = claim;
        let scope = Scope::Lease { namespace, name, holder: Some(holder) };
        authorize(&caller.principal, Operation::Claim, scope).ok()?;
        let key = parse::key(namespace, name).ok()?;
        let holder = parse::holder(holder).ok()?;
        let mut seen = None;
        self.backend.peek(&mut |table, _| {
            seen = table.get(&key).and_then(|lease| OwnGrant::of(table, &lease, &holder))
        });
        seen
    }
}

impl NamedClaim {
    fn with_seq(&self, seq: u64) -> Claim {
        Claim {
            namespace: self.namespace.clone(),
            name: self.name.clone(),
            holder: self.holder.clone(),
            instance: Some(BY_NAME),
            seq: Some(seq),
            ttl_ms: Some(self.ttl_ms),
            ..Claim::default()
        }
    }
}

/// The current or last grant of the claiming holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OwnGrant {
    /// The holder has the lease.
    Held { token: u64 },
    /// The holder had a grant, and the table still knows its end. `seq` is the highest known.
    Ended { seq: u64 },
}

impl OwnGrant {
    fn of(table: &Table, lease: &LeaseView, holder: &Holder) -> Option<OwnGrant> {
        if let Some(grant) =
            lease.grant.as_ref().filter(|it| it.holder == *holder && it.instance.0 == BY_NAME)
        {
            return Some(OwnGrant::Held { token: grant.token.as_u64() });
        }
        let seq = table.ended_seq(&lease.key, holder, Instance(BY_NAME))?;
        Some(OwnGrant::Ended { seq: seq.0 })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use api::calls::Reply;
    use auth::identity::{Principal, Source};
    use lease::Ttl;

    use super::*;
    use crate::service::fake::Fake;

    struct Bench {
        fake: Arc<Fake>,
        service: Service,
        caller: Arc<Caller>,
    }

    impl Bench {
        fn new() -> Bench {
            let fake = Arc::new(Fake::new());
            let service = Service::new(Arc::clone(&fake) as _, 7, 1);
            Bench { fake, service, caller: Caller::anyone() }
        }

        fn call(&self, holder: &str) -> Call {
            self.service.by_name(&self.caller, &claim(holder))
        }

        fn ask(&self, call: Call) -> Reply {
            let (sender, answer) = std::sync::mpsc::channel();
            self.service.submit(&self.caller, call, sender);
            answer.recv().unwrap().reply(&mut || 0)
        }
    }

    fn claim(holder: &str) -> NamedClaim {
        NamedClaim { namespace: "n".into(), name: "mysql".into(), holder: holder.into(), ttl_ms: 5_000 }
    }

    fn seq(call: &Call) -> Option<u64> {
        let Call::Claim(claim) = call else { return None };
        assert_eq!(claim.instance, Some(BY_NAME));
        claim.seq
    }

    #[test]
    fn held_lease_is_extended_and_ended_lease_is_claimed() {
        let bench = Bench::new();
        let call = bench.call("mysql/0");
        assert_eq!(seq(&call), Some(1));
        let Reply::Granted(grant) = bench.ask(call) else { panic!("the lease is free") };
        let again = bench.call("mysql/0");
        let Call::Extend(extend) = &again else { panic!("{again:?} is not an extend") };
        assert_eq!((extend.token, extend.instance, extend.ttl_ms), (grant.token, Some(BY_NAME), Some(5_000)));
        assert!(matches!(bench.ask(again), Reply::Granted(same) if same.token == grant.token));
        assert_eq!(seq(&bench.call("mysql/1")), Some(1), "another's");
        // After each expiry, the next claim uses a higher seq.
        let mut newest = grant.token;
        for expected in 2..5 {
            bench.fake.pass(Ttl::from_millis(5_001));
            let ends = Call::Release(api::wire::Release {
                namespace: "n".into(),
                name: "mysql".into(),
                token: newest,
                ..api::wire::Release::default()
            });
            assert!(matches!(bench.ask(ends), Reply::Error(_)), "it has expired");
            let call = bench.call("mysql/0");
            assert_eq!(seq(&call), Some(expected));
            let Reply::Granted(grant) = bench.ask(call) else { panic!("the lease is free") };
            assert!(grant.token > newest);
            newest = grant.token;
        }
    }

    #[test]
    fn holders_can_take_turns() {
        let bench = Bench::new();
        for holder in ["mysql/0", "mysql/1"].repeat(3) {
            let reply = bench.ask(bench.call(holder));
            assert!(matches!(reply, Reply::Granted(_)), "{holder}: {reply:?}");
            bench.fake.pass(Ttl::from_millis(5_001));
        }
    }

    #[test]
    fn grant_of_another_instance_is_not_extended() {
        let bench = Bench::new();
        let theirs = Claim { instance: Some(9), seq: Some(1), ..claim("mysql/0").with_seq(1) };
        assert!(matches!(bench.ask(Call::Claim(theirs)), Reply::Granted(_)));
        let call = bench.call("mysql/0");
        assert_eq!(seq(&call), Some(1));
        assert!(matches!(bench.ask(call), Reply::Error(problem) if problem.by_you == Some(true)));
    }

    #[test]
    fn unauthorized_caller_learns_nothing_about_the_lease() {
        let bench = Bench::new();
        assert!(matches!(bench.ask(bench.call("mysql/0")), Reply::Granted(_)));
        let other = Caller::new(
            Arc::new(Principal::unit("mysql/1", "n", Source::Certificate { until: u64::MAX })),
            None,
        );
        let call = bench.service.by_name(&other, &claim("mysql/0"));
        assert_eq!(seq(&call), Some(1), "as if it were free");
    }
}
