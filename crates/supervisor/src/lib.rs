//! Runs other programs under leases. It needs Linux.
//!
//! | module | purpose |
//! |---|---|
//! | [`run`] | `tenure run`: one command as a lock, a leader, a job or shards |
//! | [`crontab`] | `tenure crontab`: starts a `tenure run` for each line that is due |
//! | [`process_one`] | signals and orphans, if `tenure` is process 1 of a container |

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod arguments;
mod child_variables;
pub mod crontab;
pub mod process_one;
pub mod run;
