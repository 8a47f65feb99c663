//! What the targets `processes` and `external` share, beyond the crate `support`.

#![allow(dead_code, reason = "each target uses its own part")]

pub(crate) mod juju_failover;
pub(crate) mod locks;
pub(crate) mod managed;
pub(crate) mod places;
pub(crate) mod plots;
pub(crate) mod runs;
pub(crate) mod steps;

use serde_json::Value;
use support::tenure;

/// Runs `tenure claimer`, which must succeed. Returns its JSON and its stderr.
pub(crate) fn claimer(args: &[&str]) -> (Value, String) {
    let output = tenure(&["claimer"]).args(args).output().expect("the binary runs");
    let stderr = String::from_utf8(output.stderr).expect("messages are UTF-8");
    assert!(output.status.success(), "{stderr}");
    (serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {stderr}")), stderr)
}
