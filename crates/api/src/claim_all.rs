//! The claim of several leases, and its responses.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use crate::call::Claim;
use crate::debug::debug_without_instance;
use crate::problem::Problem;
use crate::reply::Grant;
use crate::{decimal, namespace_default};

/// Claim several leases in one step: all are granted, or none.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ClaimAll {
    /// The namespace of all the leases.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// 2 to 16 different names.
    pub names: Vec<String>,
    /// The holder's name, 1 to 256 bytes.
    pub holder: String,
    /// The holder's instance, as in a claim of one lease.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub instance: Option<u64>,
    /// Sequence number, used with `instance`. A retry with the same number gets the same grants.
    #[serde(default, with = "decimal::option", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub seq: Option<u64>,
    /// The ttl of each grant in milliseconds. Default 15,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// The value of each grant, up to 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The request timeout in milliseconds: 1 to 60,000. Default 5,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
    /// As in a claim of one lease.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub manual: bool,
}

debug_without_instance! {
    ClaimAll { namespace, names, holder, seq, ttl_ms, value, deadline_ms, manual }
}

/// A claim with either `name` or `names`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(untagged)]
pub enum AnyClaim {
    /// A claim of one lease.
    One(Claim),
    /// A claim of several leases.
    All(ClaimAll),
}

/// The fields of both kinds of claim. serde's untagged enums would buffer the input, and their
/// errors name no field.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClaimFields {
    #[serde(default = "namespace_default")]
    namespace: String,
    #[serde(default, deserialize_with = "not_null")]
    name: Option<String>,
    #[serde(default, deserialize_with = "not_null")]
    names: Option<Vec<String>>,
    #[serde(default, deserialize_with = "not_null")]
    holder: Option<String>,
    #[serde(default, with = "decimal::option")]
    instance: Option<u64>,
    #[serde(default, with = "decimal::option")]
    seq: Option<u64>,
    ttl_ms: Option<u64>,
    value: Option<String>,
    deadline_ms: Option<u64>,
    #[serde(default)]
    manual: bool,
}

fn not_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

impl<'de> Deserialize<'de> for AnyClaim {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<AnyClaim, D::Error> {
        let ClaimFields { namespace, name, names, holder, instance, seq, ttl_ms, value, deadline_ms, manual } =
            ClaimFields::deserialize(deserializer)?;
        match (name, names, holder) {
            (Some(name), None, Some(holder)) => Ok(AnyClaim::One(Claim {
                namespace,
                name,
                holder,
                instance,
                seq,
                ttl_ms,
                value,
                deadline_ms,
                manual,
            })),
            (None, Some(names), Some(holder)) => Ok(AnyClaim::All(ClaimAll {
                namespace,
                names,
                holder,
                instance,
                seq,
                ttl_ms,
                value,
                deadline_ms,
                manual,
            })),
            (Some(_), Some(_), _) => {
                Err(Error::custom("a claim takes either `name` or `names`: omit one of them"))
            }
            (None, None, _) => Err(Error::missing_field("name")),
            (_, _, None) => Err(Error::missing_field("holder")),
        }
    }
}

/// The HTTP response to a successful claim of several leases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Grants {
    /// The grants, in the order of `names`.
    pub grants: Vec<Grant>,
}

/// The refusal of a claim of several leases. In JSON, it is an error with the extra field `name`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocked {
    /// The first lease that prevents the claim.
    pub name: String,
    /// Why that lease cannot be claimed.
    #[serde(flatten)]
    pub problem: Problem,
}
