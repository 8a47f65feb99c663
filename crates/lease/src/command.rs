//! The table's input: batches of commands.

use crate::keys::Txn;
use crate::{
    CLAIM_NAMES_MAX, Credential, CredentialId, END_COOLDOWN_SINCE, Entity, Holder, Instance, Invitation,
    JOBS_SINCE, KEYS_SINCE, Key, LATE_CLAIMS_SINCE, LOCKS_SINCE, Namespace, NamespaceSettings, RECLAIM_SINCE,
    Reason, Report, Seq, Time, Token, Ttl, Value,
};

/// The payload of one log entry, and the input of [`crate::Table::apply`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The Raft term in which the leader computed `stamp`.
    pub term: u64,
    /// The leader's lease clock when it sealed the batch.
    pub stamp: Time,
    /// The maximum number of grants and cooldowns (including those of a restore) that this batch's
    /// sweep ends.
    pub sweep: u32,
    /// The requests, in order.
    pub requests: Vec<Request>,
}

/// A command and its deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The latest lease time at which the command may take effect. Always set for client requests.
    pub not_after: Option<Time>,
    /// The command.
    pub command: Command,
}

/// An operation on the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Takes a free key. Acts as an extend if the same holder and instance already hold it.
    Claim(Claim),
    /// Takes several keys, or none of them.
    ClaimAll(ClaimAll),
    /// Grants a free key to the next waiter. Only the leader creates this command.
    GrantNext(GrantNext),
    /// Moves a grant's deadline forward.
    Extend {
        /// The grant's token.
        token: Token,
        /// The new deadline is at least this long from now.
        ttl: Ttl,
    },
    /// Extends a grant, and sets its value.
    ExtendWithValue {
        /// The grant's token.
        token: Token,
        /// The new deadline is at least this long from now.
        ttl: Ttl,
        /// The value to publish to readers.
        value: Value,
    },
    /// Ends a grant at its holder's request.
    Release {
        /// The grant's token.
        token: Token,
    },
    /// Releases a grant, and starts a cooldown that refuses all claims. If a revoke has named a
    /// successor, the successor gets the key instead.
    ReleaseWithCooldown {
        /// The grant's token.
        token: Token,
        /// The length of the cooldown.
        cooldown: Ttl,
    },
    /// Ends a grant and grants the key to a successor, atomically.
    Transfer {
        /// The grant's token.
        token: Token,
        /// The new holder.
        to: Successor,
    },
    /// Ends a grant immediately, or forbids extends so that it ends at its deadline. An immediate
    /// revoke without a successor can also end the cooldown that followed the grant.
    Revoke {
        /// The grant's token.
        token: Token,
        /// The operator's reason.
        why: Reason,
        /// When it ends.
        when: RevokeWhen,
        /// The successor, who gets the key when the grant ends.
        heir: Option<Successor>,
    },
    /// Ends a cooldown that a release started. Unlike a revoke, it never ends a grant, or a cooldown
    /// that protects a holder.
    EndCooldown {
        /// The token of the released grant.
        token: Token,
    },
    /// Keeps the key's current and future grants from expiring. Idempotent.
    Pin {
        /// The key, which need not be held.
        key: Key,
        /// The pin's owner.
        entity: Entity,
        /// The operator's reason.
        why: Reason,
    },
    /// Removes a pin. Idempotent.
    Unpin {
        /// The key.
        key: Key,
        /// The pin's owner.
        entity: Entity,
    },
    /// Changes the settings if they are still at `version`.
    Set {
        /// The version that the change was made against.
        version: u64,
        /// The changes, applied atomically.
        changes: Vec<Change>,
    },
    /// Sets the cluster version of a new cluster, without an event. Refused after the first event.
    Initialize {
        /// The version that all first members support.
        cluster_version: u32,
    },
    /// Records an attempt of the job whose lease has, or had, this grant. Idempotent.
    Report {
        /// The grant's token.
        token: Token,
        /// What the runner reports.
        report: Report,
    },
    /// Deletes the reports of a job. Idempotent.
    ForgetJob {
        /// The job's key.
        key: Key,
    },
    /// Compares and changes [keys](crate::keys), atomically.
    Txn(Txn),
    /// Removes a namespace or keyspace, unless it was used again. Idempotent.
    Reclaim(Unused),
}

impl Command {
    /// The token by which the command names a grant, if it does.
    pub fn token(&self) -> Option<Token> {
        match self {
            Command::Extend { token, .. }
            | Command::ExtendWithValue { token, .. }
            | Command::Release { token }
            | Command::ReleaseWithCooldown { token, .. }
            | Command::Transfer { token, .. }
            | Command::Report { token, .. }
            | Command::EndCooldown { token }
            | Command::Revoke { token, .. } => Some(*token),
            Command::Claim(_)
            | Command::ClaimAll(_)
            | Command::GrantNext(_)
            | Command::Pin { .. }
            | Command::Unpin { .. }
            | Command::ForgetJob { .. }
            | Command::Txn(_)
            | Command::Reclaim(_)
            | Command::Set { .. }
            | Command::Initialize { .. } => None,
        }
    }

    /// The command's claims, one for each key. Empty for other kinds of command.
    pub fn claims(&self) -> &[Claim] {
        match self {
            Command::Claim(claim) => std::slice::from_ref(claim),
            Command::ClaimAll(all) => all.claims(),
            _ => &[],
        }
    }

    /// The first `cluster_version` that supports this kind of command.
    pub fn since(&self) -> u32 {
        match self {
            Command::ClaimAll(_) | Command::ExtendWithValue { .. } | Command::ReleaseWithCooldown { .. } => {
                LOCKS_SINCE
            }
            Command::GrantNext(grant) if grant.seq > Seq(0) => LATE_CLAIMS_SINCE,
            Command::Report { report, .. } => report.since(),
            Command::ForgetJob { .. } => JOBS_SINCE,
            Command::Txn(_) => KEYS_SINCE,
            Command::EndCooldown { .. } => END_COOLDOWN_SINCE,
            Command::Reclaim(_) => RECLAIM_SINCE,
            _ => 0,
        }
    }
}

/// A namespace or keyspace of which only a history remains, with its last use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unused {
    /// A namespace without leases, pins, cooldowns and settings.
    Namespace {
        /// Its name.
        namespace: Namespace,
        /// The token of the grant that ended last.
        last: Token,
    },
    /// A keyspace without keys.
    Keyspace {
        /// Its name.
        namespace: Namespace,
        /// Its newest revision.
        revision: i64,
    },
}

/// A holder's request for a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The key.
    pub key: Key,
    /// The claimant.
    pub holder: Holder,
    /// The holder's incarnation.
    pub instance: Instance,
    /// Raised for each claim of this instance that is not a retry.
    pub seq: Seq,
    /// The requested duration.
    pub ttl: Ttl,
    /// The value to publish to readers. `None` keeps the current value.
    pub value: Option<Value>,
}

/// Claims that are granted together or not at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimAll(Vec<Claim>);

impl ClaimAll {
    /// Returns `None` unless there are 2 to [`CLAIM_NAMES_MAX`] claims, of different names in one
    /// namespace.
    pub fn new(claims: Vec<Claim>) -> Option<ClaimAll> {
        let fits = |(at, claim): (usize, &Claim)| {
            claim.key.namespace == claims[0].key.namespace
                && claims[..at].iter().all(|earlier| earlier.key != claim.key)
        };
        let is_valid = (2..=CLAIM_NAMES_MAX).contains(&claims.len()) && claims.iter().enumerate().all(fits);
        is_valid.then_some(ClaimAll(claims))
    }

    /// The claims, in the order in which they are checked and granted.
    pub fn claims(&self) -> &[Claim] {
        &self.0
    }
}

/// The leader's grant of a key to the first waiter in its queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantNext {
    /// The key.
    pub key: Key,
    /// The waiter.
    pub to: Successor,
    /// The seq of the waiter's acquire, so that a delayed attempt of it is refused after this grant.
    /// Must be zero below [`LATE_CLAIMS_SINCE`].
    pub seq: Seq,
}

/// The recipient of an unconfirmed grant. It cannot know when the grant starts, so it must confirm
/// it with an extend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Successor {
    /// The holder.
    pub holder: Holder,
    /// The holder's incarnation. Zero makes a *forced* grant, which the holder's first claim takes
    /// over.
    pub instance: Instance,
    /// The grant's duration, counted from its first extend.
    pub ttl: Ttl,
    /// The confirmation timeout.
    pub confirm: Ttl,
}

/// When a revoked grant ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RevokeWhen {
    /// At its deadline, even if pinned, or when its holder releases it. The holder's belief stays
    /// correct.
    AtDeadline,
    /// Immediately, although the holder may still believe in the grant. This is a documented
    /// exception to mutual exclusion.
    Now,
}

/// One change of the settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Raises the cluster version, which enables newer kinds of command.
    ClusterVersion(u32),
    /// Sets a namespace's limits. `None` restores the defaults.
    Namespace(Namespace, Option<NamespaceSettings>),
    /// Stores a credential. `None` deletes it.
    Credential(CredentialId, Option<Credential>),
    /// Sets the longest cooldown that a release in a namespace may start.
    ReleaseCooldownMax(Namespace, Ttl),
    /// Adds a credential to [`Settings::first_tokens`](crate::Settings::first_tokens).
    FirstToken(CredentialId),
    /// Stores an invitation. `None` deletes it.
    Invitation(CredentialId, Option<Invitation>),
}

impl Change {
    /// The namespace whose [`NamespaceSettings`] this change sets, if any.
    pub(crate) fn namespace(&self) -> Option<&Namespace> {
        match self {
            Change::Namespace(namespace, _) => Some(namespace),
            Change::ClusterVersion(_)
            | Change::Credential(..)
            | Change::ReleaseCooldownMax(..)
            | Change::Invitation(..)
            | Change::FirstToken(_) => None,
        }
    }
}
