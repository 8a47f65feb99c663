//! Arguments and results of a session's calls. Unlike the messages in [`api`], they use `Duration`.

use std::sync::Arc;
use std::time::Duration;

use crate::machine::Foreign;
use crate::session::millis;
use crate::validity::Validity;
use crate::{Bearer, Clock, Endpoint, Grant, Tls};

/// The settings of a session.
#[derive(Clone)]
pub struct Options {
    /// The members' addresses, tried in this order. A program with many sessions should rotate the
    /// list to spread the load.
    pub endpoints: Vec<Endpoint>,
    /// How long a session stays at another endpoint before it tries the first one again. The actual
    /// time is random, between this value and twice this value. Default 30 s.
    pub home_after: Duration,
    /// The CA and client certificate for `https://` endpoints. Load them once per process.
    pub tls: Option<Tls>,
    /// The bearer token, if the program does not authenticate with a certificate.
    pub token: Option<Bearer>,
    /// The program's name and version, for the servers' logs.
    pub agent: Option<String>,
    /// The timeout for calls that have none of their own. Default 5 s; the server allows at most 60
    /// s.
    pub deadline: Duration,
    /// The timeout for connecting to one endpoint. Default 2 s.
    pub connect_timeout: Duration,
    /// Called when the session connects, and when it loses its last connection. It runs on the
    /// session's task, so it must not block.
    pub on_link: Option<OnLink>,
    /// The source of holder time. By default, each session starts its own [`crate::HolderClock`].
    /// Sessions must share a clock if you compare their instants.
    pub clock: Option<Arc<dyn Clock>>,
}

impl Options {
    /// The defaults, with these endpoints.
    pub fn new(endpoints: Vec<Endpoint>) -> Options {
        Options {
            endpoints,
            home_after: Duration::from_secs(30),
            tls: None,
            token: None,
            agent: Some(concat!("tenure-client/", env!("CARGO_PKG_VERSION")).to_owned()),
            deadline: Duration::from_secs(5),
            connect_timeout: Duration::from_secs(2),
            on_link: None,
            clock: None,
        }
    }
}

impl std::fmt::Debug for Options {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Options({})", crate::session::listed(&self.endpoints))
    }
}

/// A callback for connection events.
pub type OnLink = Arc<dyn Fn(LinkNews<'_>) + Send + Sync>;

/// Binds a session to one cluster.
#[derive(Clone, Default)]
pub struct Belonging {
    /// The cluster's id, as [`Session::cluster`](crate::Session::cluster) returns it. With `None`,
    /// the session binds to the first cluster that responds.
    pub cluster: Option<String>,
    /// Called for each endpoint that is skipped because it belongs to another cluster. It runs on
    /// the session's task, so it must not block.
    pub on_foreign: Option<OnForeign>,
}

impl std::fmt::Debug for Belonging {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Belonging({:?})", self.cluster)
    }
}

/// A callback for endpoints of other clusters.
pub type OnForeign = Arc<dyn Fn(&Foreign) + Send + Sync>;

/// A change in a session's connectivity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkNews<'a> {
    /// The session has connected to a member.
    Reached {
        /// The member's endpoint.
        endpoint: &'a str,
    },
    /// The session has lost its last connection, or has failed to connect while it had none. It
    /// will retry.
    Lost {
        /// The member's endpoint.
        endpoint: &'a str,
        /// The reason, for people.
        cause: &'a str,
    },
}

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
    /// A claim in the default namespace, for 15 s, without a value.
    pub fn new(name: impl Into<String>, holder: impl Into<String>) -> Claim {
        Claim {
            namespace: api::NAMESPACE_DEFAULT.to_owned(),
            name: name.into(),
            holder: holder.into(),
            ttl: Duration::from_secs(15),
            value: None,
        }
    }

    pub(crate) fn into_call(self) -> api::Claim {
        api::Claim {
            namespace: self.namespace,
            name: self.name,
            holder: self.holder,
            ttl_ms: Some(millis(self.ttl)),
            value: self.value,
            ..api::Claim::default()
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

impl Acquire {
    /// An acquire in the default namespace, with a ttl of 15 s, no value and no timeout.
    pub fn new(name: impl Into<String>, holder: impl Into<String>) -> Acquire {
        let Claim { namespace, name, holder, ttl, value } = Claim::new(name, holder);
        Acquire { namespace, name, holder, ttl, value, timeout: None }
    }

    pub(crate) fn into_call(self) -> api::Acquire {
        api::Acquire {
            namespace: self.namespace,
            name: self.name,
            holder: self.holder,
            ttl_ms: Some(millis(self.ttl)),
            value: self.value,
            timeout_ms: self.timeout.map(millis),
            ..api::Acquire::default()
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
    pub(crate) fn transfer_call(&self, instance: u64, transfer: Transfer) -> api::Transfer {
        api::Transfer {
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            token: self.token(),
            instance,
            to: transfer.to,
            force: transfer.force,
            ttl_ms: transfer.ttl.map(millis),
            deadline_ms: None,
        }
    }

    pub(crate) fn extend_call(&self, instance: u64, ttl: Duration) -> api::Extend {
        api::Extend {
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            token: self.token(),
            instance: Some(instance),
            ttl_ms: Some(millis(ttl)),
            deadline_ms: None,
        }
    }

    pub(crate) fn release_call(&self, instance: u64) -> api::Release {
        api::Release {
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            token: self.token(),
            instance: Some(instance),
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
    pub(crate) fn into_call(self, instance: u64) -> api::Step {
        match self {
            Step::Claim(claim) => api::Step::Claim(claim.into_call()),
            Step::Extend(grant, ttl) => api::Step::Extend(grant.extend_call(instance, ttl)),
            Step::Release(grant) => api::Step::Release(grant.release_call(instance)),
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
pub enum Revoked {
    /// The grant has ended immediately. Its holder may not have noticed yet.
    Ended(api::Released),
    /// The grant can no longer be extended, and ends at its deadline.
    Ending(api::Ending),
}

/// The result of a successful step of a bulk call.
#[derive(Clone, Debug)]
pub enum Stepped {
    /// The step was a claim or an extend.
    Granted(Grant),
    /// The step was a release.
    Released,
}
