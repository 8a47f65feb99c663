//! What etcd's API needs from the member that serves it. The crate `server` implements it.
//!
//! This crate reads and watches through the replica's [`Handle`], after [`Service::authorize`]. It
//! proposes only through [`Service::propose`], so that no write bypasses rights, quotas or the audit
//! log.

use std::future::Future;
use std::sync::Arc;

use axum::http::request::Parts;
use lease::batches::Command;
use lease::{Holder, Namespace, Ttl};
use replica::shares::Account;
use replica::{Answer, GrantIdentity, Handle, Patience, Unavailable};

/// The member behind the etcd port.
pub trait Service: Send + Sync + 'static {
    /// An authenticated client.
    type Caller: Caller;

    /// The member's replica.
    fn handle(&self) -> &Handle;

    /// Whether clients need a credential.
    fn authenticates(&self) -> bool;

    /// Identifies the client of `request` by `token`, or else by its certificate. If
    /// [`Service::authenticates`] is false, the token is ignored.
    fn authenticate(
        &self,
        request: &Parts,
        token: Option<&str>,
    ) -> impl Future<Output = Result<Self::Caller, AccessError>> + Send;

    /// Moves the caller to the keyspace that it has stated.
    ///
    /// # Errors
    /// [`AccessError::InvalidKeyspace`] or [`AccessError::OtherKeyspace`].
    fn select_keyspace(&self, caller: Self::Caller, keyspace: &str) -> Result<Self::Caller, AccessError>;

    /// Checks that the caller's credential is still valid, and has `right` on its keyspace.
    ///
    /// # Errors
    /// [`AccessError::Invalid`] or [`AccessError::Denied`].
    fn authorize(&self, caller: &Self::Caller, right: Right) -> Result<(), AccessError>;

    /// Authorizes [`Right::WriteKeys`], applies the quotas, and proposes the command once. The
    /// proposal is sent before this returns, and is audited even if the future is dropped.
    fn propose(
        &self,
        caller: &Self::Caller,
        write: Write,
    ) -> impl Future<Output = Result<Answer, AccessError>> + Send + 'static + use<Self>;

    /// Completes when the caller's streams and waiting calls must end: with
    /// [`AccessError::Invalid`] if its credential is revoked or has expired, and with
    /// [`AccessError::Unavailable`] if the member is draining or stopping, or if its contact is worse
    /// than `tolerated`.
    fn interrupted(
        &self,
        caller: &Self::Caller,
        tolerated: Contact,
    ) -> impl Future<Output = AccessError> + Send + 'static + use<Self>;

    /// Completes when the member begins to stop.
    fn stopping(&self) -> impl Future<Output = ()> + Send + 'static + use<Self>;

    /// The member's contact with a leader.
    fn contact(&self) -> Contact;

    /// The low 64 bits of the cluster id, and the member id.
    fn identity(&self) -> (u64, u64);

    /// The members, from local state. `request` tells under which name the client knows this one.
    fn members(&self, request: &Parts) -> Vec<Member>;

    /// Whether the member is ready for calls.
    fn is_ready(&self) -> bool;

    /// Counts a finished call. `method` is from a fixed set of names, and `code` is its gRPC status code.
    fn count_call(&self, method: &'static str, code: i32);
}

/// An authenticated client. Clones are cheap.
pub trait Caller: Clone + Send + Sync + 'static {
    /// The namespace of its keyspace and leases.
    fn namespace(&self) -> &Namespace;

    /// Whether its password leads to no keyspace, so that its user name must state one.
    fn must_state_keyspace(&self) -> bool {
        false
    }

    /// The holder of the leases that it is granted.
    fn holder(&self) -> &Holder;

    /// The account that its reads and watches count against, if any.
    fn account(&self) -> Option<&Arc<Account>> {
        None
    }
}

/// A member's contact with a leader, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Contact {
    /// The member has a leader, or waits for an ordinary election.
    Normal,
    /// The member is cut off or behind. That may be brief.
    Stalled,
    /// The stall has lasted so long that etcd would end the streams that require a leader.
    Lost,
}

/// A right on the caller's keyspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// Read and watch keys, and look up leases.
    ReadKeys,
    /// Write keys, and grant, keep alive or revoke leases.
    WriteKeys,
}

/// A command to propose, within the caller's namespace.
#[derive(Clone, Debug)]
pub struct Write {
    /// A `Txn`, `Claim`, `Extend` or `Release`.
    pub command: Command,
    /// The lease and instance of an `Extend` or a `Release`.
    pub expected_grant: Option<GrantIdentity>,
    /// The timeout for the answer.
    pub deadline: Ttl,
    /// Lets a keep-alive wait for others, for at most [`lease::patience_for`] its ttl.
    pub patience: Option<Patience>,
}

/// Why the member does not serve a caller. Nothing was done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessError {
    /// The request has neither a token nor a usable certificate.
    Missing,
    /// The credential is certainly invalid: unknown, revoked or expired.
    Invalid,
    /// The caller's role lacks the right.
    Denied,
    /// The stated keyspace is not a valid name. The message says why.
    InvalidKeyspace(String),
    /// The credential belongs to another keyspace than the stated one. The message names both.
    OtherKeyspace(String),
    /// The member cannot verify the credential or cannot serve now, or a quota is used up
    /// (`Overloaded`).
    Unavailable(Unavailable),
}

/// One member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its id.
    pub id: u64,
    /// Where clients reach its etcd port. May be empty.
    pub client_urls: Vec<String>,
    /// Whether it has a vote.
    pub is_voter: bool,
}
