//! The advice with which the workers of a pool keep their shares even.

use serde::{Deserialize, Serialize};

use crate::{decimal, namespace_default};

/// A worker keeps at least this many acquires open, so that it can always take a free slot.
pub const SHARD_WAITERS_MIN: u32 = 2;
/// It keeps one for each slot that it lacks, up to this number.
pub const SHARD_WAITERS_MAX: u32 = 32;
/// The start of a shard's or a leader's value while its work fails. The type of the error follows.
pub const SHARD_FAILURE_PREFIX: &str = "failing: ";

/// Ask for a worker's share of a pool, and for the slots that it should hand over.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema, utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct GetShards {
    /// The pool's namespace.
    #[serde(default = "namespace_default")]
    pub namespace: String,
    /// The pool's name.
    pub name: String,
    /// The holder name of the worker's acquires.
    pub holder: String,
    /// The number of shards: 1 to 1,024.
    pub slots: u32,
}

/// What a worker does next. Wrong or missing advice costs only balance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ShardAdvice {
    /// How many slots it should have. It keeps an acquire open for each that it lacks: 2 to 32.
    pub share: u32,
    /// The slots whose work it should stop, and then transfer.
    pub moves: Vec<ShardMove>,
    /// The time until its next poll.
    pub wait_ms: u64,
    /// Why the shares cannot become even. The worker logs each message when it first appears.
    pub warnings: Vec<String>,
}

/// One slot that should go to another worker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ShardMove {
    /// The slot's number.
    pub slot: u32,
    /// The token of the worker's grant.
    #[serde(with = "decimal")]
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub token: u64,
    /// The holder to which it goes.
    pub to: String,
}
