//! What a member measures, as Prometheus metrics and as the overview of the cluster.
//!
//! ```text
//! replica, requests, resources, /proc ───▶ Sample ─┬─▶ catalog ─▶ encode ─▶ /metrics
//!                                                  └─▶ report ─▶ overview ─▶ /v1/status
//!                                   the other members' reports ──┘
//! ```
//!
//! Requests only add to counters. Everything else is read on demand, in a time that does not depend
//! on the number of leases. Only the metrics of applications, jobs, keyspaces, limits and problems have
//! names in their labels.

mod applications;
mod catalog;
mod encode;
mod leadership;
mod limits;
mod metric;
mod overview;
mod recent;
mod report;
mod requests;
mod resources;
mod sample;
#[cfg(test)]
mod tests;
mod versions;

pub(crate) use encode::encode;
pub(crate) use leadership::LeadershipTracker;
pub(crate) use limits::{full_limits, keep_fullest, limit_remedy};
pub(crate) use overview::{Entry, QueryError, overview};
pub(crate) use recent::RecentCounters;
pub(crate) use report::{SelfReport, expiring_certificates, histogram};
pub(crate) use requests::RequestMetrics;
pub(crate) use resources::{DiskProbe, Resources, file_system_usage};
pub(crate) use sample::{BackupState, KeyspaceUsage, Sample, Store, token_expiries};
pub(crate) use sample::{Process, open_files};
