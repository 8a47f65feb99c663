//! How full the limits are that applications share.

use serde::{Deserialize, Serialize};

use crate::decimal;

/// The use of one shared limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LimitUsage {
    /// What is limited, such as `leases` or `connections`. Later versions may add names.
    pub name: String,
    /// The namespace, if each has this limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The member, if each has this limit.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub member: Option<u64>,
    /// How much is in use. With the reserve for light users, it can exceed `limit`.
    pub used: u64,
    /// The limit.
    pub limit: u64,
    /// The name prefix or credential name that uses most of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub largest: Option<ApplicationUsage>,
}

/// The part of a limit that one name prefix or credential name uses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ApplicationUsage {
    /// The name prefix. For tokens and for the limits of a member, the credential name.
    pub application: String,
    /// How much it uses. A large number of names is estimated from a sample.
    pub used: u64,
}
