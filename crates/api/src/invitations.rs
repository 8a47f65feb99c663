//! Messages that invite members into a cluster with managed certificates.

use serde::{Deserialize, Serialize};

use crate::decimal;

/// A change of the invitations. All changes are idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum InvitationChange {
    /// Create an invitation. It replaces an earlier one for voters, or for the same voter's successor.
    Create {
        /// A random id: 16 hexadecimal digits.
        id: String,
        /// The SHA-256 of its secret, in hexadecimal.
        hash: String,
        /// Whom it admits.
        invitees: Invitees,
        /// Its lifetime: 1 s to 7 days.
        valid_for_ms: u64,
    },
    /// Delete an invitation. Observers that it has admitted stay observers.
    Revoke {
        /// The invitation's id.
        id: String,
    },
}

/// Whom an invitation admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Invitees {
    /// As many members as the cluster needs to have this many voters.
    Voters(u8),
    /// The successor of this voter.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    Replace(#[serde(with = "decimal")] u64),
    /// This many servers of the PostgreSQL store, or observers.
    Servers(u8),
}

/// The cluster's invitations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Invitations {
    /// Ordered by id.
    pub invitations: Vec<InvitationView>,
    /// The hexadecimal SHA-256 of the CA that signs the certificates of the client ports.
    pub ca: String,
}

/// One invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct InvitationView {
    /// Its id.
    pub id: String,
    /// Whom it admits.
    pub invitees: Invitees,
    /// How many more machines it admits.
    pub uses_left: u8,
    /// The time until it expires, or 0.
    pub expires_in_ms: u64,
}
