//! What Juju's API needs from the server.

use api::calls::{Call, Reply};
use api::wire::{Problem, Wait};
use lease::Role;

/// The lease service, as one connection sees it. The implementation authorizes and audits every
/// operation, exactly as it does for the other protocols. It also waits out a failover, so an error
/// from it is final.
pub trait Service: Send + Sync + 'static {
    /// An authenticated client. Only [`Service::log_in`] creates one.
    type Caller: Send + Sync;
    /// A permit for one login. The login counts as in progress until the permit is dropped.
    type LoginPermit: Send;

    /// Applies the rate limit for agents' logins. Returns `None` if the agent must try again.
    fn admit_login(&self) -> impl Future<Output = Option<Self::LoginPermit>> + Send;

    /// Authenticates a token. The login succeeds if `accepts` returns true for the token's
    /// principal. With authentication turned off, every login succeeds.
    fn log_in(
        &self,
        token: &str,
        accepts: impl Fn(Principal<'_>) -> bool + Send,
    ) -> impl Future<Output = Result<(Self::Caller, Role), LoginError>> + Send;

    /// Whether any token exists for the namespace.
    fn has_tokens(&self, namespace: &str) -> bool;

    /// Whether the caller may claim at least one of the leases. A denial is audited.
    fn may_claim(&self, caller: &Self::Caller, namespace: &str, names: [&str; 2], holder: &str) -> bool;

    /// Claims a lease, or extends it if a holder of the same name has it.
    fn claim(
        &self,
        caller: &Self::Caller,
        namespace: String,
        name: &str,
        holder: &str,
        ttl_ms: u64,
    ) -> impl Future<Output = Result<(), Problem>> + Send;

    /// Waits until a lease is free or the connection must close. Dropping the future cancels the
    /// wait.
    fn wait(&self, caller: &Self::Caller, wait: Wait) -> impl Future<Output = Reply> + Send;

    /// Executes a pin, unpin or list.
    fn call(&self, caller: &Self::Caller, call: Call) -> impl Future<Output = Reply> + Send;

    /// The addresses at which the other members serve this API, each as `HOST:PORT`.
    fn other_members(&self) -> Vec<String>;

    /// Audits a change that was rejected because the connection has too many calls in flight.
    fn audit_overload(&self, caller: &Self::Caller, change: Change, namespace: Option<&str>);
}

/// The owner of a token.
#[derive(Clone, Copy, Debug)]
pub struct Principal<'a> {
    /// The name that the token was created with.
    pub name: &'a str,
    /// The token's role.
    pub role: Role,
    /// The namespace that the token is limited to, if any.
    pub namespace: Option<&'a str>,
}

/// Why a login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoginError {
    /// The token is invalid, or its principal was not accepted.
    Rejected,
    /// The token cannot be checked now.
    Unavailable,
}

/// An operation that changes leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// A claim or an extend.
    Claim,
    /// Adding a pin.
    Pin,
    /// Removing a pin.
    Unpin,
}
