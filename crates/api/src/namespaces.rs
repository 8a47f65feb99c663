//! Messages that list and change the settings of namespaces.

use serde::{Deserialize, Serialize};

use crate::decimal;

/// List or change the settings of namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChangeNamespaces {
    /// The change. If omitted, the settings are only listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<NamespaceChange>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// New settings for a namespace. Omitted settings keep their values. A change never ends existing
/// grants.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NamespaceChange {
    /// The namespace.
    pub namespace: String,
    /// Reset omitted settings to their defaults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_defaults: bool,
    /// The shortest ttl, in milliseconds: at least 200.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms_min: Option<u64>,
    /// The longest ttl, in milliseconds: at most 86,400,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms_max: Option<u64>,
    /// How long after an expiry only the same holder may claim, in milliseconds: at most 3,600,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cooldown_ms: Option<u64>,
    /// The maximum number of leases, including free leases with a pin or a cooldown.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, example = "20000"))]
    pub leases_max: Option<u64>,
    /// How many ended grants the history keeps: at most 10,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history_max: Option<u32>,
    /// The longest cooldown that a release may start, in milliseconds: 0 to 366 days, which is the
    /// default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_cooldown_ms_max: Option<u64>,
}

/// The namespaces with settings other than the defaults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Namespaces {
    /// The namespaces, ordered by name.
    pub namespaces: Vec<NamespaceView>,
}

/// The settings of one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NamespaceView {
    /// The namespace.
    pub namespace: String,
    /// The shortest ttl, in milliseconds.
    pub ttl_ms_min: u64,
    /// The longest ttl, in milliseconds.
    pub ttl_ms_max: u64,
    /// How long after an expiry only the same holder may claim, in milliseconds.
    pub cooldown_ms: u64,
    /// The maximum number of leases.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub leases_max: u64,
    /// How many ended grants the history keeps.
    pub history_max: u32,
    /// The longest cooldown that a release may start, in milliseconds. Absent if it is the default
    /// of 366 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_cooldown_ms_max: Option<u64>,
}
