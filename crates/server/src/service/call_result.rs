//! The result of a call, before it is converted to a reply.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::calls::Reply;
use api::wire::{LeaseKeys, Problem, Stale};
use auth::identity::Caller;
use lease::{Credential, CredentialId, End, GrantView, Key, LeaseView, Refusal, Revision, Token, Ttl};
use replica::{Answer, Patience, Reading, Unavailable, WaitOutcome, WatchError};

use super::backend::MembershipResult;

/// The result of a call. The protocol's task converts it with [`CallResult::reply`].
pub(crate) enum CallResult {
    /// A reply that needs no conversion.
    Reply(Reply),
    /// The replica's response to a command or an acquire.
    Answered {
        /// The request.
        request: LeaseRequest,
        /// The response.
        answer: Answer,
    },
    /// The replica's response to a claim of several leases.
    ClaimedAll {
        /// The leases' namespace.
        namespace: String,
        /// Their names, as the caller spelled them.
        names: Vec<String>,
        /// The response.
        answer: Answer,
    },
    /// One lease was read.
    Lease {
        /// The lease's key.
        key: Key,
        /// The lease; `None` if it is in neither the table nor the history.
        view: Option<Box<LeaseView>>,
        /// The keys of its grant, if it has any and the caller may see them.
        keys: Option<Box<LeaseKeys>>,
        /// The longest cooldown of a release in its namespace.
        release_cooldown_max: Ttl,
        /// The size with which its pool, or the pool of its name, is in use.
        pool_size: Option<u32>,
        /// The rest of the pause of new grants.
        pause_left: Option<Ttl>,
        /// The state that was read.
        at: Reading,
    },
    /// Leases were listed.
    Page {
        /// Up to `limit + 1` leases. The extra one indicates a next page.
        views: Vec<LeaseView>,
        /// The page size.
        limit: usize,
        /// The state that was read.
        at: Reading,
    },
    /// Leases were counted.
    Counted {
        /// How many are held.
        held: u64,
        /// The state that was read.
        at: Reading,
    },
    /// Ended grants were read from the history.
    Ends {
        /// The newest first.
        ends: Vec<(Key, End)>,
        /// How long each of those grants lasted, if that is known.
        holds: Vec<Option<Ttl>>,
        /// The state that was read.
        at: Reading,
    },
    /// A token was looked up.
    Checked {
        /// The request.
        request: LeaseRequest,
        /// The current grant, or why the token does not match it.
        found: Result<Box<GrantView>, CheckFailure>,
        /// The state that was read.
        at: Reading,
    },
    /// The result of a stale read, with the member that served it and the age of that member's
    /// state.
    Stale(Stale, Box<CallResult>),
    /// The members were listed or changed.
    Members(MembershipResult, ClusterInfo),
    /// The credentials were listed or changed.
    Tokens(Arc<BTreeMap<CredentialId, Credential>>),
    /// A watch started or failed to start.
    Watching(Result<Revision, WatchError>),
    /// A wait ended.
    Waited(WaitOutcome),
    /// A read failed.
    Unavailable(Unavailable),
    /// The results of all steps of a bulk call, in order.
    Bulk(Vec<CallResult>),
}

impl CallResult {
    /// An error result.
    pub(crate) fn refused(problem: Problem) -> CallResult {
        CallResult::Reply(Reply::Error(problem))
    }
}

/// Why a token does not match the current grant of a lease.
pub(crate) enum CheckFailure {
    /// The token belongs or belonged to another lease.
    OtherLease(Token),
    /// The token's grant has ended or never existed.
    Refused(Refusal),
}

/// The parts of a request that its reply needs.
pub(crate) struct LeaseRequest {
    /// The lease's namespace.
    pub(crate) namespace: String,
    /// The lease's name.
    pub(crate) name: String,
    /// The requested action.
    pub(crate) action: LeaseAction,
    /// Whether some leases are hidden from the caller. If so, the reply mentions no other lease.
    pub(crate) is_restricted: bool,
    /// Set for an extend that may wait for others.
    pub(crate) keep_alive_delay: Option<Patience>,
    /// About how many leases are held. `None` if the time of the next extend is not to be aligned.
    pub(crate) held: Option<u64>,
}

impl LeaseRequest {
    /// A request of a caller who may see all leases.
    pub(super) fn of(namespace: String, name: String, action: LeaseAction) -> LeaseRequest {
        LeaseRequest { namespace, name, action, is_restricted: false, keep_alive_delay: None, held: None }
    }

    /// How long the request waited for others, with its client's consent.
    pub(super) fn waited(&self) -> Ttl {
        self.keep_alive_delay.as_ref().map_or(Ttl::ZERO, Patience::waited)
    }

    /// Restricts the reply to what `caller` may see.
    pub(super) fn seen_by(self, caller: &Caller) -> LeaseRequest {
        LeaseRequest { is_restricted: caller.principal.is_restricted(), ..self }
    }
}

/// An action on a lease.
#[derive(Clone, Copy)]
pub(crate) enum LeaseAction {
    /// Claim the lease.
    Claim,
    /// Extend this grant.
    Extend(Token),
    /// Release this grant.
    Release(Token),
    /// Transfer this grant.
    Transfer(Token),
    /// Revoke this grant.
    Revoke(Token),
    /// Check whether this grant is current.
    Check(Token),
    /// Add a pin.
    Pin,
    /// Remove a pin.
    Unpin,
    /// Report an attempt under this grant.
    Report(Token),
    /// Change or delete a job's record.
    ChangeJob,
    /// End the pause of new grants. It names no lease.
    ResumeGrants,
}

impl LeaseAction {
    /// The token that identifies the grant, if the action has one.
    pub(crate) fn token(self) -> Option<Token> {
        match self {
            LeaseAction::Extend(token)
            | LeaseAction::Release(token)
            | LeaseAction::Transfer(token)
            | LeaseAction::Revoke(token)
            | LeaseAction::Report(token)
            | LeaseAction::Check(token) => Some(token),
            LeaseAction::Claim
            | LeaseAction::Pin
            | LeaseAction::Unpin
            | LeaseAction::ChangeJob
            | LeaseAction::ResumeGrants => None,
        }
    }
}

/// Facts about the cluster that accompany a member list.
pub(crate) struct ClusterInfo {
    pub(super) cluster: String,
    pub(super) removed: Vec<u64>,
    pub(super) peer_ca: Vec<String>,
}
