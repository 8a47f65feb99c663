//! Requests about leases.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{decimal, namespace_default};

/// Implements `Debug` without the instance. The instance proves that a call comes from the holder,
/// so it must not be logged.
macro_rules! debug_without_instance {
    ($($call:ident { $($field:ident),* })*) => {$(
        impl fmt::Debug for $call {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($call))$(.field(stringify!($field), &self.$field))*.finish_non_exhaustive()
            }
        }
    )*};
}

debug_without_instance! {
    Claim { namespace, name, holder, seq, ttl_ms, value, deadline_ms }
    Extend { namespace, name, token, ttl_ms, deadline_ms }
    Release { namespace, name, token, deadline_ms }
    Acquire { namespace, name, holder, seq, ttl_ms, value, timeout_ms }
    Transfer { namespace, name, token, to, force, ttl_ms, deadline_ms }
}

/// Claim a free lease. If this holder and instance already hold it, extend it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Claim {
    /// The lease's namespace, 1 to 64 bytes.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name, 1 to 256 bytes.
    pub name: String,
    /// The holder's name, 1 to 256 bytes.
    pub holder: String,
    /// Distinguishes programs that use the same holder name: a random number from 1 to 2^64 - 1,
    /// generated once per session. Two programs with the same number share a grant, and both act as
    /// the holder. If omitted, the server generates one for this call.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "a random number"))]
    pub instance: Option<u64>,
    /// Sequence number, used with `instance`. Increase it for each claim that is not a retry.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "1"))]
    pub seq: Option<u64>,
    /// The grant's ttl in milliseconds: 1,000 to 86,400,000, unless the namespace sets another
    /// range. No namespace allows less than 200. Default 15,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// A value that readers of the lease see, up to 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Extend a grant, so that its deadline is at least one ttl from now.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Extend {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The instance that claimed the lease. Only an operator or an app-admin may omit it.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub instance: Option<u64>,
    /// The new ttl in milliseconds. Default: the grant's current ttl.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// End a grant, so that the lease can be granted again.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Release {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The instance that claimed the lease. Only an operator or an app-admin may omit it.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub instance: Option<u64>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Claim a lease, or wait for it in a first-in, first-out queue.
///
/// A grant from the queue is unconfirmed. The holder must confirm it before acting on it, with an
/// extend or with a claim by the same instance. The confirmation timeout is the ttl, limited to
/// between 500 ms and 2 s.
///
/// A waiter is identified by its holder and instance. If it repeats the request, it keeps its
/// position, and the newest request gets the response.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Acquire {
    /// The lease's namespace, 1 to 64 bytes.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name, 1 to 256 bytes.
    pub name: String,
    /// The holder's name, 1 to 256 bytes.
    pub holder: String,
    /// Distinguishes programs that use the same holder name: a random number from 1 to 2^64 - 1,
    /// generated once per session. Two programs with the same number share a grant, and both act as
    /// the holder. If omitted, the server generates one for this call.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "a random number"))]
    pub instance: Option<u64>,
    /// Sequence number, used with `instance`. Increase it for each claim or acquire that is not a
    /// retry.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "1"))]
    pub seq: Option<u64>,
    /// How long the grant lasts, in milliseconds: 200 to 86,400,000, within the namespace's range.
    /// Default 15,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// A value that readers of the lease see, up to 1 KiB. A grant from the queue has no value
    /// until its holder sets one with a claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// How long to wait, in milliseconds: 1 to 86,400,000. Default: no limit on a session, 30,000
    /// over HTTP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
}

/// Transfer a lease to another holder in one step. The caller must stop acting as the holder before
/// it sends this request.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Transfer {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The instance that holds it.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub instance: u64,
    /// The new holder. Its first instance in the queue gets the grant.
    pub to: String,
    /// Transfer even if the new holder is not waiting. It must then claim the lease within 2 s.
    #[serde(default, skip_serializing_if = "is_false")]
    pub force: bool,
    /// The new grant's ttl in milliseconds. Default: the ttl that the waiter requested, or else
    /// that of the current grant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Revoke a grant, as an operator. The grant can no longer be extended, and ends at its deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Revoke {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The token of the grant to revoke. A later grant of the same lease is not affected.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The reason, up to 256 bytes, shown to the holder and in the history. If empty, the reason of
    /// an earlier revoke is kept.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// End the grant immediately. The holder may keep acting for up to one ttl, and only fencing
    /// protects the resource during that time.
    #[serde(default, skip_serializing_if = "is_false")]
    pub now: bool,
    /// The successor: the holder that gets the lease when the grant ends, through its first
    /// instance in the queue or its first claim. If omitted, the successor of an earlier revoke is
    /// kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heir: Option<String>,
    /// The successor's ttl in milliseconds. Default: the ttl that the waiter requested, or else
    /// that of the current grant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heir_ttl_ms: Option<u64>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Pin a lease, so that its grants do not expire until the pin is removed. A free lease can be
/// pinned too. Idempotent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Pin {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The pin's owner, 1 to 256 bytes. A lease can have up to 16 pins.
    pub entity: String,
    /// The reason, up to 256 bytes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Remove a pin. Idempotent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Unpin {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The pin's owner.
    pub entity: String,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Stream the changes of one lease, or of all leases with a name prefix, starting after a revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", into_params(parameter_in = Query))]
pub struct Watch {
    /// The namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// Watch only this lease. Without `name` and `prefix`, the watch covers the whole namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Watch only leases with this name prefix. Cannot be combined with `name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Start after this revision, taken from an earlier response or event. Default: the current
    /// revision.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    #[cfg_attr(feature = "openapi", param(value_type = Option<String>))]
    pub after: Option<u64>,
}

/// List ended grants, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", into_params(parameter_in = Query))]
pub struct History {
    /// The namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// Only grants of this lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The maximum number of results: 1 to 1,000. Default 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
}

/// Check whether a token belongs to a lease's current grant. Resources use this for fencing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", into_params(parameter_in = Query))]
pub struct Check {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The token that a caller showed to the resource.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    #[cfg_attr(feature = "openapi", param(value_type = String, example = "41"))]
    pub token: u64,
}

/// Wait until a lease is free.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", into_params(parameter_in = Query))]
pub struct Wait {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// Ignore states older than this revision. Pass the revision of the refused claim.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    #[cfg_attr(feature = "openapi", param(value_type = Option<String>))]
    pub after: Option<u64>,
    /// How long to wait, in milliseconds: 1 to 86,400,000. Default: no limit on a session, 30,000
    /// over HTTP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
}

/// Read one lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Get {
    /// The lease's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// Read the member's local state without contacting the leader. This needs no quorum, but the
    /// result may be out of date.
    #[serde(default, skip_serializing_if = "is_false")]
    pub stale: bool,
}

/// List leases one page at a time, ordered by namespace and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", into_params(parameter_in = Query))]
pub struct List {
    /// Only leases in this namespace. Default: all namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Only leases with this name prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Only leases of this holder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    /// The maximum number of results: 1 to 1,000. Default 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// The `next` cursor of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// Read the member's local state without contacting the leader. This needs no quorum, but the
    /// result may be out of date.
    #[serde(default, skip_serializing_if = "is_false")]
    pub stale: bool,
}

/// Count the leases that are held.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", into_params(parameter_in = Query))]
pub struct Count {
    /// Only leases in this namespace. Default: all namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Only leases with this name prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
    /// Only leases of this holder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    /// Read the member's local state without contacting the leader. This needs no quorum, but the
    /// result may be out of date.
    #[serde(default, skip_serializing_if = "is_false")]
    pub stale: bool,
}

fn is_false(flag: &bool) -> bool {
    !flag
}
