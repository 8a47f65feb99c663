//! The cluster versions. A feature that older programs cannot read or apply is refused until the
//! replicated setting `cluster_version` has reached the feature's version.
//!
//! Old log entries must replay under their own rules, so the table keeps every version. No other
//! crate needs a version below [`CLUSTER_VERSION_SERVED`].

/// The first `cluster_version` that supports credentials.
pub const CREDENTIALS_SINCE: u32 = 1;
/// The first `cluster_version` that supports [`Role::Backup`](crate::Role::Backup).
pub const BACKUP_ROLE_SINCE: u32 = 2;
/// The first `cluster_version` that supports pools, claims of several names, releases with a
/// cooldown, revokes of cooldowns, extends with a value, and the start time of grants.
pub const LOCKS_SINCE: u32 = 3;
/// The first `cluster_version` that checks a claim against the whole history of its key, and
/// records a waiter's seq in its grant.
pub const LATE_CLAIMS_SINCE: u32 = 4;
/// The first `cluster_version` in which a namespace can limit the cooldown of a release.
pub const COOLDOWN_LIMIT_SINCE: u32 = 4;
/// The first `cluster_version` that supports [`Role::App`](crate::Role::App).
pub const APP_ROLE_SINCE: u32 = 5;
/// The first `cluster_version` that keeps the reports of jobs, and in which [`End::remained`](crate::End)
/// does not count a confirmation as an extend.
pub const JOBS_SINCE: u32 = 6;
/// The first `cluster_version` that supports [keys](crate::keys).
pub const KEYS_SINCE: u32 = 7;
/// The first `cluster_version` that supports [`Command::EndCooldown`](crate::batches::Command::EndCooldown).
pub const END_COOLDOWN_SINCE: u32 = 8;
/// The first `cluster_version` in which a grant keeps its ttl when its namespace's limits change.
pub const OWN_TTL_SINCE: u32 = 8;
/// The first `cluster_version` that records the first operator's token, and when each credential
/// was created.
pub const CREDENTIAL_HISTORY_SINCE: u32 = 8;
/// The first `cluster_version` that supports [`Command::Reclaim`](crate::batches::Command::Reclaim).
pub const RECLAIM_SINCE: u32 = 9;
/// The first `cluster_version` with reserves above the limits of leases, jobs and keys.
pub const RESERVE_SINCE: u32 = 9;
/// The first `cluster_version` that stores [invitations](crate::Invitation).
pub const INVITATIONS_SINCE: u32 = 10;
/// The first `cluster_version` whose reports of jobs can have a schedule, or tell of a timeout.
pub const SCHEDULES_SINCE: u32 = 10;
/// The first `cluster_version` in which a job has a [record](crate::job_records).
pub const JOB_RECORDS_SINCE: u32 = 12;
/// The first `cluster_version` that orders and remembers a job's requests for a run, and notes how
/// the grants of its attempts end.
pub const RUN_REQUESTS_SINCE: u32 = 13;
/// The first `cluster_version` that supports [`Command::Rename`](crate::batches::Command::Rename).
pub const RENAME_SINCE: u32 = 14;
/// The first `cluster_version` whose grants record their [options](crate::GrantOptions).
pub const GRANT_OPTIONS_SINCE: u32 = 14;
/// The first `cluster_version` that can pause new grants.
pub const PAUSE_SINCE: u32 = 14;
/// The first `cluster_version` that a cluster can begin with a first token of its own.
pub const FIRST_TOKEN_SINCE: u32 = 14;
/// The first `cluster_version` that begins and ends a run of a job in one command each.
pub const RUNS_SINCE: u32 = 14;
/// The first `cluster_version` that stores [problems](crate::Problems).
pub const PROBLEMS_SINCE: u32 = 14;
/// The first `cluster_version` whose members all know the message that hands over a queue.
pub const HANDOVER_MESSAGE_SINCE: u32 = 14;
/// The first `cluster_version` with [`EndReason::ReleasedAfterRevoke`](crate::EndReason).
pub const RELEASE_AFTER_REVOKE_SINCE: u32 = 14;
/// The oldest `cluster_version` at which this program serves clients. It migrates older data first.
pub const CLUSTER_VERSION_SERVED: u32 = RUN_REQUESTS_SINCE;
/// The newest `cluster_version` that this program supports.
pub const CLUSTER_VERSION_KNOWN: u32 = RENAME_SINCE;

/// The format version of a batch or snapshot section that sets `cluster_version`.
///
/// Older programs accept any cluster version, and would then apply claims and revokes differently.
/// The higher format version makes them stop instead.
pub(crate) const fn format_for(cluster_version: u32) -> u8 {
    match cluster_version {
        ..LOCKS_SINCE => 1,
        LOCKS_SINCE..CLUSTER_VERSION_KNOWN => cluster_version as u8 - 1,
        CLUSTER_VERSION_KNOWN.. => CLUSTER_VERSION_KNOWN as u8 - 1,
    }
}
