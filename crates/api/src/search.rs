//! The search for leases, by parts of their names and holders.

use serde::{Deserialize, Serialize};

use crate::decimal;
use crate::reply::{Lease, Stale};

/// Search leases, one page at a time, ordered by namespace and name. A search reads all leases
/// once, without delaying other calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub struct Search {
    /// Only leases in this namespace. Default: all namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Only leases with this name prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Only leases whose name or holder contains this text, in any letter case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Only leases whose holder contains this text, in any letter case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    /// Only leases that are `held`, in a `cooldown`, `pinned`, or `lost`: their last grant expired or
    /// was revoked within the last hour of the lease clock. Default: any of the first three.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Combine the names that have a `/` after `prefix` into folders.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tree: bool,
    /// Include the markers of jobs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub markers: bool,
    /// The maximum number of rows: 1 to 1,000. Default 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// The `next` cursor of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Read the member's local state without contacting the leader. This needs no quorum, but the
    /// result may be out of date.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
}

/// A page of search results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SearchPage {
    /// The leases and folders, ordered by namespace and name.
    pub rows: Vec<SearchRow>,
    /// The number of matching leases on all pages.
    pub matches: u64,
    /// The cursor to pass as `after` for the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The revision of this read.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
    /// The source and age of the data. Present only for a stale read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<Stale>,
}

/// One lease, or one folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SearchRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name. That of a folder ends with `/`, and is the prefix of its leases.
    pub name: String,
    /// The lease, unless this is a folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<Lease>,
    /// The folder, unless this is a lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<Folder>,
}

/// The matching leases whose names share a prefix that ends with `/`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Folder {
    /// Their number, at any depth.
    pub leases: u64,
    /// How many of them are held.
    pub held: u64,
    /// Whether they look like a pool: all are named like slots, and slot 0 is held.
    pub pool: bool,
}
