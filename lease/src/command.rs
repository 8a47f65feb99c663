//! The table's input: batches of commands.

use crate::{
    Credential, CredentialId, Entity, Holder, Instance, Key, Namespace, NamespaceSettings, Reason, Seq, Time,
    Token, Ttl, Value,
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
    /// Grants a free key to the next waiter. Only the leader creates this command.
    GrantNext(GrantNext),
    /// Moves a grant's deadline forward.
    Extend {
        /// The grant's token.
        token: Token,
        /// The new deadline is at least this long from now.
        ttl: Ttl,
    },
    /// Ends a grant at its holder's request.
    Release {
        /// The grant's token.
        token: Token,
    },
    /// Ends a grant and grants the key to a successor, atomically.
    Transfer {
        /// The grant's token.
        token: Token,
        /// The new holder.
        to: Successor,
    },
    /// Ends a grant immediately, or forbids extends so that it ends at its deadline.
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

/// The leader's grant of a key to the first waiter in its queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantNext {
    /// The key.
    pub key: Key,
    /// The waiter.
    pub to: Successor,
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
}

impl Change {
    /// The namespace that this change affects, if any.
    pub(crate) fn namespace(&self) -> Option<&Namespace> {
        match self {
            Change::Namespace(namespace, _) => Some(namespace),
            Change::ClusterVersion(_) | Change::Credential(..) => None,
        }
    }
}
