//! The requests that a [`Handle`](crate::Handle) accepts.

use lease::batches::Command;
use lease::{CredentialId, Holder, Instance, Key, Table, Ttl};

use crate::keep_alive_delay::Patience;
use crate::response::{Answer, Reading, ReplyFn, TokenMismatch, Unavailable};

/// A command to be proposed.
pub struct Proposal {
    /// The command. An extend with a ttl of zero uses the grant's own ttl.
    pub command: Command,
    /// The caller's description of the grant, if `command` names one by its token.
    pub expected_grant: Option<GrantIdentity>,
    /// Whether the successor of a transfer must be waiting. The successor of a revoke never has to.
    pub transfer_policy: TransferPolicy,
    /// The credential that authorized the command. The leader rejects the command unless that
    /// credential is in its settings and is not revoked.
    pub credential: Option<CredentialId>,
    /// The timeout for the answer. The command has no effect once the lease clock passes its
    /// arrival time + this timeout + 500 ms.
    pub deadline: Ttl,
    /// Set for a keep-alive that may wait for other commands.
    pub patience: Option<Patience>,
    /// Where the answer goes.
    pub reply: ReplyFn<Answer>,
}

impl Proposal {
    /// A proposal without a credential or an expected grant. The successor of a transfer must be
    /// waiting.
    pub fn new(command: impl Into<Command>, deadline: Ttl, reply: ReplyFn<Answer>) -> Proposal {
        let transfer_policy = TransferPolicy::Wait;
        Proposal {
            command: command.into(),
            expected_grant: None,
            transfer_policy,
            credential: None,
            deadline,
            patience: None,
            reply,
        }
    }
}

/// Whether the successor of a transfer must be waiting.
///
/// The leader ignores the instance and the confirmation timeout in the command, and takes the
/// instance from the queue. If the command's ttl is zero, the leader also uses the waiter's ttl.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TransferPolicy {
    /// The successor must be waiting for the lease.
    #[default]
    Wait,
    /// The successor need not be waiting: the grant is reserved for its first claim.
    Claim,
}

/// The lease and instance that a token belongs to, according to the caller. The leader verifies
/// them before it proposes the command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantIdentity {
    /// The lease.
    pub key: Key,
    /// The instance; `None` for an operator.
    pub instance: Option<Instance>,
    /// Set if the caller is authorized to act only for this holder.
    pub holder: Option<Holder>,
}

impl GrantIdentity {
    /// How the grant that `command` names differs from this one, if it does.
    pub fn mismatch(&self, table: &Table, command: &Command) -> Option<TokenMismatch> {
        let token = command.token()?;
        let owner = table.grant_owner(token)?;
        if !owner.is_of(&self.key) {
            return Some(TokenMismatch::OtherLease);
        }
        if self.instance.is_some_and(|instance| instance != owner.instance) {
            return Some(TokenMismatch::OtherInstance);
        }
        // An ended grant has neither a holder nor options.
        let grant = || table.grant(token).map(|(_, grant)| grant);
        if let Some(only) = &self.holder
            && grant()?.holder != *only
        {
            return Some(TokenMismatch::OtherInstance);
        }
        let is_release = matches!(command, Command::Release { .. } | Command::ReleaseWithCooldown { .. });
        lease::planted!(ReleaseWithoutInstance => return None);
        (is_release && self.instance.is_none() && grant()?.options.needs_instance)
            .then_some(TokenMismatch::NoInstance)
    }
}

/// How an acquire differs from a plain one.
#[derive(Clone, Copy, Debug, Default)]
pub struct AcquireOptions {
    /// Set if the claim's key names a pool.
    pub pool: Option<PoolRequest>,
    /// Whether a free lease is taken for its whole ttl in one entry. Ignored for a ttl above
    /// [`lease::DIRECT_TTL_MAX`].
    pub is_direct: bool,
}

/// Which slots of a pool an acquire may get, and whether it waits for one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PoolRequest {
    /// The caller's size of the pool, from 1 to [`lease::POOL_SLOTS_MAX`]. It gets no slot while
    /// the pool has another size.
    pub slots: u32,
    /// If false, the answer is [`Answer::NotGranted`] as soon as the leader finds no slot for it.
    pub waits: bool,
}

/// A request to read the table.
pub struct Read {
    /// If true, reads the local state, which may be old. Otherwise the read is linearizable, which
    /// needs a leader with a quorum.
    pub stale: bool,
    /// How long the caller waits.
    pub deadline: Ttl,
    /// Receives the table.
    pub reply: ReadFn,
}

/// Called exactly once, with the table or with an error. It runs under the table's lock and must be
/// quick.
pub type ReadFn = Box<dyn FnOnce(Result<(&Table, Reading), Unavailable>) + Send>;

/// Identifies a wait, an acquire or a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaitId(pub(crate) u64);

impl WaitId {
    /// For tests that substitute the replica.
    #[doc(hidden)]
    pub fn from_raw(id: u64) -> WaitId {
        WaitId(id)
    }
}
