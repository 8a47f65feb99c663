//! The leaders that report a problem in their lease's value. A leader whose work hangs still extends
//! its lease, so nothing else would show it.
//!
//! Every member tracks every such lease, because a leader outlives the member that granted its lease.

use std::collections::BTreeMap;
use std::sync::Mutex;

use api::calls::SHARD_FAILURE_PREFIX;
use lease::{Key, Token, Value};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::locked;

/// The most leaders that are tracked.
const LEADERS_MAX: usize = 1_000;

/// A leader whose value begins with `failing: `.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FailingLeader {
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The rest of the value.
    pub error: String,
    /// When the leader set that value.
    pub since_ms: u64,
}

/// The failing leaders, by the token of their grant.
#[derive(Debug, Default)]
pub struct FailingLeaders(Mutex<BTreeMap<Token, FailingLeader>>);

impl FailingLeaders {
    /// Follows a new value. The slots of pools are left to the server's module `shards`.
    pub(super) fn on_value(&self, key: &Key, token: Token, value: &Value, now_ms: impl Fn() -> u64) {
        let mut leaders = locked(&self.0);
        leaders.remove(&token);
        if let Some(error) = value.as_str().strip_prefix(SHARD_FAILURE_PREFIX)
            && key.pool().is_none()
            && leaders.len() < LEADERS_MAX
        {
            let leader = FailingLeader {
                namespace: key.namespace.as_str().to_owned(),
                name: key.name.as_str().to_owned(),
                error: error.to_owned(),
                since_ms: now_ms(),
            };
            leaders.insert(token, leader);
        }
    }

    /// Drops the leaders whose end this member has missed, as in a snapshot. `ended` gets their tokens,
    /// and returns those that have ended. It runs without a lock.
    pub fn sweep(&self, ended: impl FnOnce(&[Token]) -> Vec<Token>) {
        let tokens: Vec<_> = locked(&self.0).keys().copied().collect();
        for token in ended(&tokens) {
            self.remove(token);
        }
    }

    pub(super) fn remove(&self, token: Token) -> Option<FailingLeader> {
        locked(&self.0).remove(&token)
    }

    pub(super) fn list(&self) -> Vec<FailingLeader> {
        locked(&self.0).values().cloned().collect()
    }
}
