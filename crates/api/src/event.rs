//! The events of a watch.

use serde::{Deserialize, Serialize};

use crate::decimal;
use crate::reply::End;

/// The events that the server pushes for a watch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Events {
    /// The id of the watch call.
    pub id: u64,
    /// The events, in the order of their revisions.
    pub events: Vec<Event>,
}

/// One change of one lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Event {
    /// The event's revision. Pass it as `after` to resume the watch.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub revision: u64,
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// What happened.
    #[serde(flatten)]
    pub what: What,
}

/// What happened to a lease. Ordinary extends produce no events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// It was granted.
    Granted(EventGrant),
    /// The holder confirmed a grant from the queue or from a transfer.
    Confirmed(EventToken),
    /// The holder changed the value.
    Valued(EventValue),
    /// A grant ended.
    Ended(End),
    /// A grant was revoked, and ends at its deadline.
    Ending(EventEnding),
    /// It was pinned.
    Pinned(EventPin),
    /// A pin was removed.
    Unpinned(EventPin),
}

/// A grant, as watches see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EventGrant {
    /// Its token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The holder.
    pub holder: String,
    /// Whether the grant is confirmed, so that its holder may act on it.
    pub confirmed: bool,
    /// The value that the holder has set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

/// The grant that an event refers to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EventToken {
    /// Its token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
}

/// A grant's new value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EventValue {
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The value.
    pub value: String,
}

/// A grant that was revoked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EventEnding {
    /// The grant's token.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String, example = "41"))]
    pub token: u64,
    /// The operator's reason.
    pub reason: String,
    /// The successor, if the revoke named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heir: Option<String>,
}

/// A pin that was added or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct EventPin {
    /// The pin's owner.
    pub entity: String,
}
