//! Messages that list, change and invite the cluster's members, and that raise its version.

use serde::{Deserialize, Serialize};

use crate::decimal;
use crate::reply::Stale;

/// List or change the cluster's members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeMembers {
    /// The change. If omitted, the members are only listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<MemberChange>,
    /// For listing only: read the member's local state without contacting the leader. This needs no
    /// quorum, but the result may be out of date.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// A membership change. All changes are idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum MemberChange {
    /// Add a member as an observer, which serves clients but does not vote.
    Add {
        /// The new member's id: at least 1, and never used in this cluster before.
        #[serde(with = "decimal")]
        #[cfg_attr(feature = "openapi", schema(value_type = String))]
        id: u64,
        /// The member's peer address: HOST:PORT.
        address: String,
    },
    /// Promote observers to voters. The number of voters must stay odd, and at most 7.
    Promote {
        /// The observers' ids.
        #[serde(with = "decimal::list")]
        #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
        ids: Vec<u64>,
    },
    /// Remove members. Neither the leader nor a majority of the voters can be removed.
    Remove {
        /// The members' ids.
        #[serde(with = "decimal::list")]
        #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
        ids: Vec<u64>,
    },
    /// Promote an observer and remove a voter.
    Replace {
        /// The voter.
        #[serde(with = "decimal")]
        #[cfg_attr(feature = "openapi", schema(value_type = String))]
        old: u64,
        /// The observer.
        #[serde(with = "decimal")]
        #[cfg_attr(feature = "openapi", schema(value_type = String))]
        new: u64,
    },
    /// Change a member's peer address.
    SetAddress {
        /// The member's id.
        #[serde(with = "decimal")]
        #[cfg_attr(feature = "openapi", schema(value_type = String))]
        id: u64,
        /// The new peer address: HOST:PORT.
        address: String,
    },
    /// Drain a member, for example before maintenance. It asks its clients to move, reports that it
    /// is not ready, and leads only if no other member can. It still serves clients that stay. The
    /// drain lasts until it is ended.
    Drain {
        /// The member's id.
        #[serde(with = "decimal")]
        #[cfg_attr(feature = "openapi", schema(value_type = String))]
        id: u64,
        /// Set to true to end the drain.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        end: bool,
    },
    /// Transfer leadership to another voter.
    TransferLeadership {
        /// The new leader's id. Default: the voter with the most complete log.
        #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
        #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
        to: Option<u64>,
    },
}

/// The cluster's members as the leader sees them. A stale read shows the view of the responding
/// member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Members {
    /// The members, ordered by id.
    pub members: Vec<Member>,
    /// The cluster's id: 32 hexadecimal digits.
    #[serde(default)]
    pub cluster: String,
    /// The ids of removed members, as far as the responding member knows. They cannot be reused.
    #[serde(default, with = "decimal::list")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    pub removed: Vec<u64>,
    /// The hexadecimal SHA-256 of each CA for the members' certificates. Empty if the members do
    /// not use TLS with each other.
    #[serde(default)]
    pub peer_ca: Vec<String>,
    /// The source and age of the data. Present only for a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Stale>,
}

/// One member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Member {
    /// Its id.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub id: u64,
    /// Its peer address. Empty for a standalone server.
    pub address: String,
    /// True for a voter, false for an observer.
    pub voter: bool,
    /// Whether it leads.
    pub leads: bool,
    /// Whether it is being drained.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
    /// How many log entries it lags behind the leader. Absent if the leader has not heard from it.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub lacks: Option<u64>,
    /// Milliseconds since the leader last heard from it. Absent for the leader itself, and if the
    /// leader has not heard from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ago_ms: Option<u64>,
}

/// Raise the cluster version, if every member supports the new one. Older programs cannot be
/// members afterwards. Idempotent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// The new version. A higher version is kept. Default: the newest that this member supports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u32>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// The response to an upgrade.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Upgraded {
    /// The cluster version after the upgrade.
    pub cluster_version: u32,
}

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
