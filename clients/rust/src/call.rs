//! Arguments and results of a session's calls. Unlike the messages in [`api`], they use `Duration`.

use std::sync::Arc;
use std::time::Duration;

use api::wire;

use crate::Grant;
use crate::clock::millis;
use crate::namespace::Namespace;
use crate::validity::Validity;

/// The arguments of a claim. The server validates them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The holder's name.
    pub holder: String,
    /// How long the grant lasts after the claim and after each extend. Rounded down to
    /// milliseconds.
    pub ttl: Duration,
    /// A value that readers of the lease see.
    pub value: Option<String>,
}

impl Claim {
    /// A claim for 15 s, without a value, in the namespace of [`crate::Namespace::from_env`]. If the
    /// environment names no valid namespace, the call that takes the claim fails with the cause.
    pub fn new(name: impl Into<String>, holder: impl Into<String>) -> Claim {
        Claim {
            namespace: crate::namespace::of_new_request(),
            name: name.into(),
            holder: holder.into(),
            ttl: Duration::from_secs(15),
            value: None,
        }
    }

    pub(crate) fn into_call(self) -> wire::Claim {
        wire::Claim {
            namespace: self.namespace,
            name: self.name,
            holder: self.holder,
            ttl_ms: Some(millis(self.ttl)),
            value: self.value,
            ..wire::Claim::default()
        }
    }
}

/// The arguments of an acquire, which is a claim that waits in the lease's queue. The server
/// validates them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquire {
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The holder's name.
    pub holder: String,
    /// How long the grant lasts after its confirmation and after each extend. Rounded down to
    /// milliseconds.
    pub ttl: Duration,
    /// A value that readers of the lease see.
    pub value: Option<String>,
    /// How long to wait in the queue, up to a day. `None` waits indefinitely.
    pub timeout: Option<Duration>,
}

impl Namespace {
    /// Like [`Claim::new`], in this namespace.
    pub fn claim(&self, name: impl Into<String>, holder: impl Into<String>) -> Claim {
        Claim { namespace: self.0.clone(), ..Claim::new(name, holder) }
    }

    /// Like [`Acquire::new`], in this namespace.
    pub fn acquire(&self, name: impl Into<String>, holder: impl Into<String>) -> Acquire {
        Acquire { namespace: self.0.clone(), ..Acquire::new(name, holder) }
    }
}

impl Acquire {
    /// An acquire with a ttl of 15 s, no value and no timeout, in the namespace of [`Claim::new`].
    pub fn new(name: impl Into<String>, holder: impl Into<String>) -> Acquire {
        let Claim { namespace, name, holder, ttl, value } = Claim::new(name, holder);
        Acquire { namespace, name, holder, ttl, value, timeout: None }
    }

    pub(crate) fn into_call(self, is_direct: bool) -> wire::Acquire {
        wire::Acquire {
            direct: is_direct.then_some(true),
            namespace: self.namespace,
            name: self.name,
            holder: self.holder,
            ttl_ms: Some(millis(self.ttl)),
            value: self.value,
            timeout_ms: self.timeout.map(millis),
            ..wire::Acquire::default()
        }
    }
}

/// The arguments of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The new holder. Its first instance in the queue gets the grant.
    pub to: String,
    /// Transfer even if the new holder is not waiting. It must then claim the lease within 2 s.
    pub force: bool,
    /// The new grant's ttl. Default: the ttl that the waiter requested, or else that of the current
    /// grant.
    pub ttl: Option<Duration>,
}

impl Transfer {
    /// A transfer to `holder`, which must be waiting in the queue.
    pub fn to(holder: impl Into<String>) -> Transfer {
        Transfer { to: holder.into(), force: false, ttl: None }
    }
}

impl Grant {
    pub(crate) fn transfer_call(&self, instance: u64, transfer: Transfer) -> wire::Transfer {
        wire::Transfer {
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            token: self.token(),
            instance: self.instance_or(instance),
            to: transfer.to,
            force: transfer.force,
            ttl_ms: transfer.ttl.map(millis),
            deadline_ms: None,
        }
    }

    pub(crate) fn extend_call(&self, instance: u64, ttl: Duration) -> wire::Extend {
        wire::Extend {
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            token: self.token(),
            instance: Some(self.instance_or(instance)),
            ttl_ms: Some(millis(ttl)),
            value: None,
            deadline_ms: None,
            patience_ms: None,
        }
    }

    pub(crate) fn release_call(&self, instance: u64) -> wire::Release {
        wire::Release {
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            token: self.token(),
            instance: Some(self.instance_or(instance)),
            cooldown_ms: None,
            deadline_ms: None,
        }
    }
}

/// One step of [`crate::Session::bulk`].
#[derive(Clone, Debug)]
pub enum Step {
    /// As [`crate::Session::claim`].
    Claim(Claim),
    /// As [`crate::Session::extend`].
    Extend(Grant, Duration),
    /// As [`crate::Session::release`].
    Release(Grant),
}

impl Step {
    pub(crate) fn into_call(self, instance: u64) -> wire::Step {
        match self {
            Step::Claim(claim) => wire::Step::Claim(claim.into_call()),
            Step::Extend(grant, ttl) => wire::Step::Extend(grant.extend_call(instance, ttl)),
            Step::Release(grant) => wire::Step::Release(grant.release_call(instance)),
        }
    }

    pub(crate) fn validity(&self) -> Option<Arc<Validity>> {
        match self {
            Step::Claim(_) => None,
            Step::Extend(grant, _) | Step::Release(grant) => Some(grant.validity.clone()),
        }
    }
}

/// The result of a revoke.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Revocation {
    /// The grant has ended immediately. Its holder may not have noticed yet.
    Ended(wire::Released),
    /// The grant can no longer be extended, and ends at its deadline.
    Ending(wire::Ending),
}

/// The result of a successful step of a bulk call.
#[derive(Clone, Debug)]
pub enum StepOutput {
    /// The step was a claim or an extend.
    Granted(Grant),
    /// The step was a release.
    Released,
}
