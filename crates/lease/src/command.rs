//! The payloads of commands.

use crate::{
    CLAIM_NAMES_MAX, Credential, CredentialId, Holder, Instance, Invitation, Key, Namespace,
    NamespaceSettings, Seq, Token, Ttl, Value,
};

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
    /// What a new grant records.
    pub options: GrantOptions,
}

/// What a grant records about the request that won it. Grants of older cluster versions have the
/// default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GrantOptions {
    /// The size of the pool as whose slot the lease is granted. Without one, it fits any size.
    pub pool_size: Option<u32>,
    /// Whether a release must name the holder's instance. A program would not notice the release of
    /// its grant by somebody else, and would work beside the next holder.
    pub needs_instance: bool,
}

impl GrantOptions {
    /// The options of a program's grant of a single lease.
    pub const OF_PROGRAM: GrantOptions = GrantOptions { pool_size: None, needs_instance: true };
}

/// Claims that are granted together or not at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimAll(pub(crate) Vec<Claim>);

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
    /// Must be zero below [`crate::LATE_CLAIMS_SINCE`].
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
    /// What its grant records.
    pub options: GrantOptions,
}

/// A new key for a lease, and new spellings for the texts in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rename {
    /// The stored key.
    pub from: Key,
    /// The new key. It may be the same.
    pub to: Key,
    /// The old and the new spelling of holders, and of the owners of pins.
    pub spellings: Vec<(Holder, Holder)>,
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
