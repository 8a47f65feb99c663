//! Responses.

use serde::{Deserialize, Serialize};

use crate::decimal;

/// The response to a successful claim, acquire or extend.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Grant {
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The slot's number. Present only in the response to an acquire with `slots`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slot: Option<u32>,
    /// The fencing token, which identifies this grant. It is higher than that of every earlier
    /// grant, and extends do not change it.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// How long the grant lasts from its last claim or extend, in milliseconds.
    pub ttl_ms: u64,
    /// How long the caller may act as the holder, in milliseconds. Count on the caller's clock,
    /// from just before the request was sent.
    pub hold_ms: u64,
    /// When to extend, in milliseconds counted like `hold_ms`: a third of the ttl, with jitter.
    pub extend_after_ms: u64,
    /// If false, the holder must extend the grant before acting on it.
    pub confirmed: bool,
}

/// The response to a release: the grant has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Released {
    /// The token of the grant that ended.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
}

/// The response to a revoke: the grant can no longer be extended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Ending {
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// When it ends at the latest, in milliseconds from now.
    pub remaining_ms: u64,
}

/// The response to a wait: the lease is free.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Free {
    /// The revision at which the lease was free.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
}

/// One lease, as returned by get and list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Lease {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The current grant. Absent if the lease is free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<Held>,
    /// The cooldown, if one is in effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cooldown: Option<Cooldown>,
    /// The pins that keep its grant from expiring.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pins: Vec<Pinned>,
    /// How its last grant ended, if the history still contains it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_end: Option<End>,
    /// The longest cooldown that a release of it may start, in milliseconds. Present only in the
    /// response to get, if its namespace allows less than 366 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_cooldown_ms_max: Option<u64>,
    /// The size with which the pool of this name, or this slot's pool, is in use. Present only in
    /// the response to get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool_size: Option<u32>,
    /// How much longer the cluster makes no new grant, after a possible loss of data. Present only
    /// in the response to get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grants_paused_ms: Option<u64>,
    /// The keys that etcd's clients have attached to its grant. Present only in the response to get,
    /// if there are any and the caller may read keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<LeaseKeys>,
    /// The revision of this read.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
    /// The source and age of the data. Present only for a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Stale>,
}

/// The keys that end with a grant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LeaseKeys {
    /// The number of keys.
    pub count: u64,
    /// The first 16, in order. Quotes, backslashes and bytes other than printable ASCII are escaped
    /// with a backslash.
    pub first: Vec<String>,
}

/// The source and age of a stale read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Stale {
    /// The member that answered from its local state.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "2"))]
    pub member: u64,
    /// Milliseconds since that member last heard from the leader, or from a quorum if it is the
    /// leader. Changes since then, or shortly before, may be missing. Absent if it has had no such
    /// contact since it started; the age is then unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ago_ms: Option<u64>,
}

/// A current grant, as readers see it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Held {
    /// The holder.
    pub holder: String,
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// Its ttl in milliseconds.
    pub ttl_ms: u64,
    /// Milliseconds since it was granted, on the lease clock. It can be absent after an upgrade:
    /// see docs/reference/upgrade.md.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_for_ms: Option<u64>,
    /// How long until its deadline, in milliseconds, as far as the member that answers knows.
    pub remaining_ms: u64,
    /// Whether its holder has confirmed it.
    pub confirmed: bool,
    /// The operator's reason, if the grant was revoked and ends at its deadline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending: Option<String>,
    /// The successor, if a revoke named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending_heir: Option<String>,
    /// The value that the holder has set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

/// A period after the end of a grant during which at most one holder may claim.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Cooldown {
    /// The holder that may claim. If absent, all claims are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admitted: Option<String>,
    /// The remaining time in milliseconds.
    pub remaining_ms: u64,
}

/// A pin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Pinned {
    /// The pin's owner.
    pub entity: String,
    /// The operator's reason.
    pub why: String,
}

/// How a grant ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct End {
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The holder.
    pub holder: String,
    /// How: `expired`, `unconfirmed`, `released`, `transferred`, `revoked` or `restored`.
    pub why: String,
    /// The operator's reason, if the grant was revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Milliseconds since the end, on the lease clock. That clock stops while no lease is held.
    pub ago_ms: u64,
    /// How close the grant came to expiring: the milliseconds that remained at its last extend.
    pub remained_ms: u64,
}

/// A page of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Page {
    /// The leases, ordered by namespace and name.
    pub leases: Vec<Lease>,
    /// The cursor to pass as `after` for the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The revision of this read. To follow changes, watch after the first page's revision.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
    /// The source and age of the data. Present only for a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Stale>,
}

/// The response to a count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Counted {
    /// The number of leases that are held.
    pub held: u64,
    /// The revision of this read.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
    /// The source and age of the data. Present only for a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Stale>,
}

/// The response to a watch: the watch has started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Watching {
    /// Every event after this revision follows.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
}

/// The response to a history request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Ends {
    /// The ended grants, newest first.
    pub ends: Vec<EndOf>,
    /// The revision of this read.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
}

/// An ended grant and its lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EndOf {
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// How its grant ended.
    pub end: End,
}

/// The response to a check: the token belongs to the lease's current grant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Checked {
    /// The token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The holder.
    pub holder: String,
    /// How long until its deadline, in milliseconds, as far as the member that answers knows.
    pub remaining_ms: u64,
    /// The revision of this read.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
}

/// The response to a hello. It identifies the member and its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Welcome {
    /// The API's version on this session.
    pub version: u32,
    /// The server's program and version.
    pub server: String,
    /// The cluster's id. A session must stay with one cluster, because clusters do not share
    /// leases.
    pub cluster: String,
    /// The ids of the clusters that this one continues, for example after `tenure recover`. It
    /// keeps their grants, so their sessions may continue here. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub predecessors: Vec<String>,
    /// The member's id.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "1"))]
    pub member: u64,
    /// The cluster version, as far as this member knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_version: Option<u32>,
    /// The newest cluster version that this member supports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_version_max: Option<u32>,
    /// The only holder name that the caller's credential may use, if it is a unit's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
}
