//! Several leases that a program holds together, or not at all.

use std::ops::Deref;
use std::time::Duration;

use api::calls::Reply;
use api::wire;
use futures_util::future::{join_all, select_all};

use crate::clock::millis;
use crate::machine::normalized;
use crate::machine::steps::{Request, Response};
use crate::namespace::Namespace;
use crate::session::unexpected;
use crate::{Error, Guard, LeaseSetError, Loss, LossReason, Session};

/// The arguments of [`Session::hold_all`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct LeaseSet {
    claim: wire::ClaimAll,
    timeout: Option<Duration>,
}

impl Namespace {
    /// Like [`LeaseSet::new`], in this namespace.
    pub fn lease_set(
        &self,
        names: impl IntoIterator<Item: Into<String>>,
        holder: impl Into<String>,
    ) -> LeaseSet {
        LeaseSet::new(names, holder).namespace(&self.0)
    }
}

impl LeaseSet {
    /// From 1 to 16 different leases with a ttl of 15 s, no value and no timeout, in the namespace
    /// of [`crate::Claim::new`].
    pub fn new(names: impl IntoIterator<Item: Into<String>>, holder: impl Into<String>) -> LeaseSet {
        let claim = wire::ClaimAll {
            namespace: crate::namespace::of_new_request(),
            names: names.into_iter().map(Into::into).collect(),
            holder: holder.into(),
            ttl_ms: Some(api::rules::TTL_DEFAULT.as_millis()),
            ..wire::ClaimAll::default()
        };
        LeaseSet { claim, timeout: None }
    }

    /// Sets the namespace of all leases.
    pub fn namespace(mut self, namespace: impl Into<String>) -> LeaseSet {
        self.claim.namespace = namespace.into();
        self
    }

    /// Sets the ttl of each grant.
    pub fn ttl(mut self, ttl: Duration) -> LeaseSet {
        self.claim.ttl_ms = Some(millis(ttl));
        self
    }

    /// Sets the value that readers of each lease see.
    pub fn value(mut self, value: Option<String>) -> LeaseSet {
        self.claim.value = value;
        self
    }

    /// Sets how long to wait in total, up to a day. Zero tries once, and `None` waits indefinitely.
    pub fn timeout(mut self, timeout: Option<Duration>) -> LeaseSet {
        self.timeout = timeout;
        self
    }
}

/// One [`Guard`] for each name of a [`LeaseSet`], in the same order.
#[derive(Debug)]
#[must_use = "guards that are dropped release their leases"]
pub struct Guards(pub(crate) Vec<Guard>);

impl Session {
    /// Waits until this session holds all the leases at once. Callers cannot deadlock each other,
    /// whatever the order of their names.
    ///
    /// The session first claims all leases in one step. If that fails, it acquires them one by one
    /// in name order. If the call fails, or the caller drops the future, the session releases the
    /// leases that it has won.
    pub async fn hold_all(&self, leases: LeaseSet) -> Result<Guards, LeaseSetError> {
        let LeaseSet { claim, timeout } = leases;
        match self.ask(Request::HoldAll { claim, timeout }, self.wait_deadline(timeout)).await? {
            Response::Bulk(grants) => {
                let guards = grants.into_iter().map(|grant| Ok(self.guard(self.grant_in(grant?, None)?)));
                guards.collect::<Result<_, _>>().map(Guards)
            }
            Response::Reply(Reply::Blocked(wire::Blocked { name, problem })) => {
                Err(LeaseSetError { error: Error::Refused(problem), name: Some(name) })
            }
            _ => Err(unexpected().into()),
        }
    }

    /// Claims all the leases in one step, or none of them. Never waits, so it ignores the timeout.
    ///
    /// If a repeated claim returns old and new tokens together, the session releases them all, and
    /// the outcome is unknown.
    pub async fn try_hold_all(&self, leases: LeaseSet) -> Result<Guards, LeaseSetError> {
        self.hold_all(leases.timeout(Some(Duration::ZERO))).await
    }
}

impl Guards {
    /// The guard of the lease `name`.
    pub fn named(&self, name: &str) -> Option<&Guard> {
        let name = normalized(name);
        self.iter().find(|guard| guard.grant().name() == name)
    }

    /// Whether the program may act as the holder of all leases now.
    pub fn is_held(&self) -> bool {
        self.iter().all(Guard::is_held)
    }

    /// Resolves when any of the leases is lost. See [`Guard::lost`].
    pub fn lost(&self) -> impl Future<Output = Loss> + Send + use<> {
        let first = select_all(self.iter().map(|guard| Box::pin(guard.lost())));
        async { first.await.0 }
    }

    /// Resolves when any of the leases is revoked or lost. See [`Guard::until_ending`].
    pub fn until_ending(&self) -> impl Future<Output = LossReason> + Send + use<> {
        let first = select_all(self.iter().map(|guard| Box::pin(guard.until_ending())));
        async { first.await.0 }
    }

    /// Releases all leases, waits for all responses, and returns the first error.
    pub async fn release(self) -> Result<(), Error> {
        join_all(self.into_iter().map(Guard::release)).await.into_iter().collect()
    }
}

impl Deref for Guards {
    type Target = [Guard];

    fn deref(&self) -> &[Guard] {
        &self.0
    }
}

impl IntoIterator for Guards {
    type Item = Guard;
    type IntoIter = std::vec::IntoIter<Guard>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}
