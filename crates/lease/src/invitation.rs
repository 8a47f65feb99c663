//! Invitations of new members, as stored in the replicated settings. The server decides whom they
//! admit, and the compare-and-set of the settings makes each use atomic.

use crate::{CredentialId, SecretHash};

/// An operator's permission for machines to join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The hash of its secret.
    pub hash: SecretHash,
    /// The token that created it, whose revocation ends it too. `None` for other kinds of credential.
    pub creator: Option<CredentialId>,
    /// When it stops admitting, in seconds since 1970.
    pub expires: u64,
    /// What the new members are for.
    pub purpose: InvitationPurpose,
    /// How many more machines it admits.
    pub uses_left: u8,
    /// The machines that it has admitted.
    pub joiners: Vec<Joiner>,
}

/// What the leader does with the members that an invitation admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvitationPurpose {
    /// Nothing: they are observers, or servers of the PostgreSQL store.
    Servers,
    /// Promotes them, until the cluster has this many voters.
    Voters(u8),
    /// Lets one take the place of this voter.
    Replace(u64),
}

/// A machine that has spent one use of an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Joiner {
    /// Its Ed25519 public key. Only this key may repeat the join.
    pub key: [u8; 32],
    /// Its member id.
    pub member: u64,
}
