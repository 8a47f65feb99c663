//! The leaders that report a problem in their lease's value. A leader whose work hangs still extends
//! its lease, so nothing else would show it.

use std::collections::BTreeMap;
use std::sync::Mutex;

use lease::Token;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::mutex::locked;

/// The most leaders that are tracked.
const LEADERS_MAX: usize = 1_000;

/// A leader whose value begins with `failing: `.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FailingLeader {
    /// The name of its application.
    pub application: String,
    /// The lease's namespace.
    pub namespace: String,
    /// The lease's name.
    pub name: String,
    /// The rest of the value.
    pub error: String,
    /// When the leader set that value.
    pub since_ms: u64,
}

/// By the token of the leader's grant.
#[derive(Debug, Default)]
pub(super) struct FailingLeaders(Mutex<BTreeMap<Token, FailingLeader>>);

impl FailingLeaders {
    pub(super) fn insert(&self, token: Token, leader: FailingLeader) {
        let mut leaders = locked(&self.0);
        if leaders.len() < LEADERS_MAX || leaders.contains_key(&token) {
            leaders.insert(token, leader);
        }
    }

    pub(super) fn remove(&self, token: Token) -> Option<FailingLeader> {
        locked(&self.0).remove(&token)
    }

    pub(super) fn list(&self) -> Vec<FailingLeader> {
        locked(&self.0).values().cloned().collect()
    }
}
