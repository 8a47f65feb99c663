//! Decides whether a member with an empty data folder may bootstrap its cluster.
//!
//! An empty folder looks the same before the first start and after a disk was lost or not mounted.
//! In the second case, a new bootstrap would grant leases that are still held, and reuse their
//! tokens. A cluster with a configured id therefore bootstraps only on request:
//!
//! ```text
//!   the folder has an identity ───────────▶ continue (from `tenure init` or an earlier start)
//!   it has none, and the configuration
//!       has peer.join ────────────────────▶ wait to be added to a cluster
//!       names no cluster ─────────────────▶ bootstrap with a random id
//!       names one, --first-start or --dev ▶ bootstrap it
//!       names one ────────────────────────▶ refuse to start
//! ```
//!
//! `--first-start-until TIME` counts as `--first-start` before that time.
//!
//! A member writes its identity before it contacts the others. So a first start that was
//! interrupted, even while it waited for the other voters, resumes without the flag. If only one
//! member has lost its folder, the members detect that together: see `crates/replica/src/membership/bootstrap.rs`.

use std::path::Path;

use super::DataError;
use crate::config::Config;

/// Refuses to bootstrap the configured cluster unless the operator has declared it new.
pub(super) fn check(root: &Path, config: &Config) -> Result<(), DataError> {
    let is_allowed = config.may_bootstrap() || config.peer_join;
    match config.cluster.filter(|_| !is_allowed) {
        Some(cluster) => {
            let is_alone = config.peer_voters.len() <= 1;
            Err(DataError::NeedsFirstStart { path: root.to_owned(), cluster, is_alone })
        }
        None => Ok(()),
    }
}
