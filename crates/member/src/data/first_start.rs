//! Decides whether a member with an empty data folder may bootstrap its cluster.
//!
//! An empty folder looks the same before the first start and after a disk was lost or not mounted.
//! In the second case, a new bootstrap would grant leases that are still held, and reuse their
//! tokens. A member therefore bootstraps only on request:
//!
//! ```text
//!   the folder has an identity ───────▶ continue (from `tenure init` or an earlier start)
//!   it has none, with peer.join ──────▶ wait to be added to a cluster
//!   it has none, with --first-start ──▶ bootstrap, as with --dev
//!   it has none ──────────────────────▶ refuse to start
//! ```
//!
//! `--first-start-until TIME` counts as `--first-start` before that time. A member that has run
//! refuses `--first-start` itself, so that the flag cannot stay in a deployment.
//!
//! A member writes its identity before it contacts the others. So a first start that was
//! interrupted, even while it waited for the other voters, resumes without the flag. If only one
//! member has lost its folder, the members detect that together: see `crates/replica/src/membership/bootstrap.rs`.

use std::path::Path;

use super::DataError;
use crate::config::Config;

/// Refuses to bootstrap a cluster unless the operator has declared it new.
pub(super) fn check(root: &Path, config: &Config) -> Result<(), DataError> {
    if config.may_bootstrap() || config.peer_join {
        return Ok(());
    }
    Err(DataError::NeedsFirstStart { path: root.to_owned(), is_alone: config.peer_voters.len() <= 1 })
}

/// Refuses `--first-start` for a member that has run.
pub(super) fn check_flag(root: &Path, config: &Config, has_run: bool) -> Result<(), DataError> {
    if config.first_start && has_run && !config.dev {
        return Err(DataError::NotFirstStart { path: root.to_owned() });
    }
    Ok(())
}
