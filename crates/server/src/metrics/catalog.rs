//! Every metric of a member. The tables of docs/reference/metrics.md are generated from this file.
//!
//! Names follow [Prometheus' conventions](https://prometheus.io/docs/practices/naming/), except for
//! six counters that were released without `_total`. Metrics that Juju also has use Juju's names.

use std::collections::BTreeMap;

use api::calls::JobRecordView;
use api::wire::{LimitUsage, ScheduleView};
use auth::tls::Expiry;
use lease::{Job, ProblemId};

use super::applications::APPLICATIONS;
use super::limits::{is_nearly_full, ratio};
use super::metric::Kind::{Counter, Gauge, Histogram};
use super::metric::{Metric, Series, Value, by, one, optional};
use super::sample::{Sample, VERSION};
use crate::problems::{ProblemCode, Subject};

/// The metrics, under the headings of the documentation.
pub(super) const SECTIONS: &[(&str, &[Metric])] = &[
    ("Problems", PROBLEMS),
    ("Leases", LEASES),
    ("Jobs", JOBS),
    ("Applications", APPLICATIONS),
    ("Latency", LATENCY),
    ("Clients", CLIENTS),
    ("etcd's API", ETCD),
    ("Members", MEMBERS),
    ("Storage", STORAGE),
    ("Security", SECURITY),
    ("Process", PROCESS),
    ("Raft and Juju", RAFT_AND_JUJU),
];

const LEASES: &[Metric] = &[
    Gauge.of("tenure_leases_held", "Leases that are held.", |it| one(it.status.held)),
    Counter.of("tenure_grants_total", "Grants that this member made as leader.", |it| one(it.replica.grants)),
    Counter.of(
        "tenure_grant_ends_total",
        "Grants that ended while this member led. The reason `expired` means that a holder lost its \
         lease.",
        |it| by("reason", it.ends()),
    ),
    Gauge.of("tenure_waiters", "Waiters in all queues of the cluster. A follower reports 0.", |it| {
        one(it.waiters())
    }),
];

const JOBS: &[Metric] = &[
    Gauge.of(
        "tenure_job_last_success_timestamp_seconds",
        "When the job's last success ended, on its runner's wall clock. 0 if it has never succeeded.",
        |it| {
            by_job(it, |job| {
                let report = &job.last_success()?.report;
                Some(report.started_at_ms.saturating_add(report.end?.ran_ms))
            })
        },
    ),
    Gauge.of(
        "tenure_job_last_start_timestamp_seconds",
        "When the job's last attempt started, on its runner's wall clock.",
        |it| by_job(it, |job| Some(job.recent().first()?.report.started_at_ms)),
    ),
    Gauge.of(
        "tenure_job_overdue_occurrences",
        "For a job with a schedule: the occurrences that it has missed since its last success, at most 64.",
        |it| by_schedule(it, |schedule| Some(schedule.overdue)),
    ),
    Gauge.of("tenure_job_next_run_timestamp_seconds", "The next scheduled time of such a job.", |it| {
        by_schedule(it, |schedule| Some(schedule.next_at_ms? / 1_000))
    }),
    Gauge.of("tenure_job_paused", "1 for a job that is paused. Other jobs have no series.", |it| {
        jobs_with(it, |job| job.paused_by.is_some())
    }),
    Gauge.of("tenure_job_over_time", "1 for a job whose newest attempt has passed its time limit.", |it| {
        jobs_with(it, |job| job.attention.as_deref() == Some("over_time"))
    }),
    Gauge.of(
        "tenure_job_out_of_attempts",
        "1 for a job whose latest occurrence has used up its attempts.",
        |it| jobs_with(it, |job| job.attention.as_deref() == Some("out_of_attempts")),
    ),
];

const LATENCY: &[Metric] = &[
    Histogram.of(
        "tenure_extend_duration_seconds",
        "Time from receiving an extend until its result, at the member that the client called. The time that a keep-alive waits for others is left out.",
        |it| one(it.extend),
    ),
    Histogram.of(
        "tenure_claim_duration_seconds",
        "Time from receiving a claim until its result. Acquires are left out, because they wait.",
        |it| one(it.claim),
    ),
    Histogram.of(
        "tenure_handover_duration_seconds",
        "Time from a release until the next waiter confirms its grant, at the leader.",
        |it| one(it.replica.handover),
    ),
    Histogram.of(
        "tenure_commit_duration_seconds",
        "Time from proposing a batch until it is committed and applied, at the leader.",
        |it| one(it.replica.commit),
    ),
    Histogram.of(
        "tenure_disk_sync_duration_seconds",
        "Time to write and sync a batch of the local log. Empty on PostgreSQL.",
        |it| one(it.replica.disk_sync),
    ),
];

const CLIENTS: &[Metric] = &[
    Counter.of("tenure_rejections_total", "Error responses of this member.", |it| {
        by("code", it.rejections.iter().copied())
    }),
    Gauge.of(
        "tenure_limit_usage_ratio",
        "How full a shared limit is, in its fullest namespaces. Above 0.8, `application` names its \
         largest user: a name prefix or a credential name.",
        |it| it.limits.iter().map(limit).collect(),
    ),
    Gauge.of("tenure_connections", "Open client connections.", |it| one(it.connections)),
    Gauge.of(
        "tenure_connections_limit",
        "The most client connections: limits.connections, or fewer if the limit on open files is lower.",
        |it| one(it.connections_limit),
    ),
    Gauge.of("tenure_sessions", "Open sessions, including Juju connections.", |it| one(it.sessions)),
    Gauge.of("tenure_acquires", "Pending acquires.", |it| one(it.status.acquires)),
    Gauge.of("tenure_waits", "Pending waits.", |it| one(it.status.waits)),
    Gauge.of("tenure_watches", "Active watches.", |it| one(it.status.watches)),
    Gauge.of("tenure_commands_queued", "Commands waiting for a batch.", |it| one(it.status.queued)),
    Counter.of(
        "tenure_reads",
        "Linearizable reads, each of which needed confirmation from the leader.",
        |it| one(it.status.reads),
    ),
];

const ETCD: &[Metric] = &[
    Counter.of(
        "tenure_etcd_calls_total",
        "Finished calls on the etcd port. The code is gRPC's, and 0 means success. A series appears with \
         its first call.",
        |it| {
            let series =
                |(&(method, code), &count)| Series::new(count).label("method", method).label("code", code);
            it.etcd_calls.iter().map(series).collect()
        },
    ),
    Gauge.of("tenure_key_watches", "Active watches of keys.", |it| one(it.key_watches)),
    Gauge.of("tenure_keyspace_keys", "Keys in a namespace.", |it| {
        by("keyspace", it.keyspaces.iter().map(|usage| (usage.namespace.as_str(), usage.keys)))
    }),
    Gauge.of("tenure_keyspace_bytes", "Size of a namespace's keys and values.", |it| {
        by("keyspace", it.keyspaces.iter().map(|usage| (usage.namespace.as_str(), usage.bytes)))
    }),
    Gauge.of("tenure_keyspace_keys_limit", "The most keys in a namespace.", |_| {
        one(lease::KEYSPACE_KEYS_MAX as u64)
    }),
    Gauge.of("tenure_keyspace_bytes_limit", "The largest size of a namespace's keys and values.", |_| {
        one(lease::KEYSPACE_BYTES_MAX as u64)
    }),
];

const MEMBERS: &[Metric] = &[
    Gauge.of("tenure_member_info", "Always 1. The labels identify the member.", |it| {
        let series = Series::new(true).label("cluster_id", format!("{:032x}", it.cluster));
        vec![series.label("member", it.status.member).label("store", it.store.as_str())]
    }),
    Gauge.of("tenure_is_leader", "Whether this member leads.", |it| one(it.status.leads)),
    Gauge.of("tenure_has_leader", "Whether this member knows a current leader.", |it| {
        one(it.status.leader.is_some())
    }),
    Gauge.of("tenure_serving", "Whether this member serves requests.", |it| one(it.status.serving)),
    Gauge.of("tenure_draining", "Whether this member is being drained.", |it| one(it.status.drains)),
    Gauge.of("tenure_term", "The newest term that this member knows.", |it| one(it.status.term)),
    Gauge.of("tenure_applied_index", "Index of the last entry that this member applied.", |it| {
        one(it.status.applied)
    }),
    Gauge.of(
        "tenure_leader_contact_age_seconds",
        "Time since this member heard from the leader or, as leader, from a quorum or the \
         database. Before any \
         contact, the time since its start.",
        |it| it.heard_ago.map_or_else(|| one(it.uptime), one),
    ),
    Gauge.of(
        "tenure_member_lag_entries",
        "Entries that a member has not acknowledged; the whole log if it never responded to this \
         leader. Only the Raft leader reports it.",
        |it| by("member", it.replication.iter().map(|view| (view.id, view.lacks.unwrap_or(it.status.last)))),
    ),
    Gauge.of(
        "tenure_member_contact_age_seconds",
        "Time since a member last responded, if it ever did. Only the Raft leader reports it.",
        |it| by("member", it.replication.iter().filter_map(|view| Some((view.id, view.heard_ago?)))),
    ),
    Gauge.of("tenure_member_round_trip_seconds", "The round trip from this member to another.", |it| {
        by("member", it.replica.timing.round_trips.iter().map(|(id, time)| (id, *time)))
    }),
    Gauge.of(
        "tenure_election_timeout_seconds",
        "The least silence of the leader after which this member starts an election.",
        |it| one(it.replica.timing.election_timeout),
    ),
    Counter.of(
        "tenure_lease_clock_skipped_seconds",
        "Lease time that was not counted, because of stalls.",
        |it| one(it.status.lease_clock_skipped),
    ),
];

const STORAGE: &[Metric] = &[
    Gauge.of("tenure_disk_free_bytes", "Usable space on the data folder's file system.", |it| {
        optional(it.disk.as_ref().map(|disk| disk.free_bytes))
    }),
    Gauge.of("tenure_disk_size_bytes", "Size of the data folder's file system.", |it| {
        optional(it.disk.as_ref().map(|disk| disk.size_bytes))
    }),
    Gauge.of("tenure_log_size_bytes", "Size of the log's files, including preallocated space.", |it| {
        optional(it.disk.as_ref().map(|disk| disk.log_bytes))
    }),
    Gauge.of("tenure_snapshot_size_bytes", "Size of the snapshot files.", |it| {
        optional(it.disk.as_ref().map(|disk| disk.snapshot_bytes))
    }),
    Gauge.of("tenure_unsynced_seconds", "Age of the oldest unsynced log record.", |it| {
        one(it.status.unsynced_for)
    }),
    Gauge.of(
        "tenure_backup_timestamp_seconds",
        "The time of the newest backup in backup.folder, or 0 if there is none.",
        |it| optional(it.backup.as_ref().map(|state| Value::timestamp(state.newest.unwrap_or(0)))),
    ),
    Gauge.of("tenure_backup_interval_seconds", "The setting backup.every, if backup.folder is set.", |it| {
        optional(it.backup.as_ref().map(|state| state.every.as_secs()))
    }),
];

const SECURITY: &[Metric] = &[
    Gauge.of(
        "tenure_certificate_expiry_timestamp_seconds",
        "When a port's certificate or CA expires. The CA is the certificate's issuer or the last \
         trusted one, whichever ends first.",
        |it| it.certificates.iter().map(|it| certificate(it, Value::timestamp(it.until))).collect(),
    ),
    Gauge.of(
        "tenure_certificate_lifetime_seconds",
        "The whole period of validity of that certificate or CA.",
        |it| it.certificates.iter().map(|it| certificate(it, it.lifetime.unsigned_abs().into())).collect(),
    ),
    Gauge.of(
        "tenure_token_expiry_timestamp_seconds",
        "The earliest expiry among a role's valid tokens.",
        |it| by("role", it.tokens.iter().map(|(role, until)| (role, Value::timestamp(*until)))),
    ),
    Counter.of(
        "tenure_tls_handshakes_total",
        "Completed TLS handshakes on the client port. The kind is `full` or `resumed`.",
        |it| by("kind", it.handshakes.into_iter()),
    ),
    Counter.of(
        "tenure_audit_lines_lost_total",
        "Entries that could not be written to the audit log.",
        |it| one(it.audit_lines_lost),
    ),
];

const PROCESS: &[Metric] = &[
    Gauge.of("tenure_build_info", "Always 1. The label is the program's version.", |_| {
        vec![Series::new(true).label("version", VERSION)]
    }),
    Gauge.of("tenure_cluster_version", "The cluster version, as far as this member knows.", |it| {
        one(u64::from(it.cluster_version))
    }),
    Counter.of("process_cpu_seconds_total", "CPU time that the process has used.", |it| {
        optional(it.process.cpu)
    }),
    Gauge.of("process_resident_memory_bytes", "Resident memory.", |it| optional(it.process.resident_bytes)),
    Gauge.of("process_virtual_memory_bytes", "Virtual memory.", |it| optional(it.process.virtual_bytes)),
    Gauge.of("process_open_fds", "Open file descriptors.", |it| optional(it.open_files)),
    Gauge.of("process_max_fds", "The limit on open file descriptors.", |it| optional(it.process.files_max)),
    Gauge.of("process_threads", "Threads of the process.", |it| optional(it.process.threads)),
    Gauge.of("process_start_time_seconds", "When the process started.", |it| optional(it.process.started_at)),
];

const RAFT_AND_JUJU: &[Metric] = &[
    Gauge.of("tenure_raft_leads", "Whether this member leads.", |it| one(it.status.leads)),
    Counter.of("tenure_raft_term", "The term.", |it| one(it.status.term)),
    Counter.of("tenure_raft_applied_index", "Index of the last entry that this member applied.", |it| {
        one(it.status.applied)
    }),
    Gauge.of("tenure_raft_last_index", "Index of the last entry in this member's log.", |it| {
        one(it.status.last)
    }),
    Counter.of("juju_raft_state_leader", "Times this member became the leader.", |it| one(it.history.leads)),
    Counter.of(
        "juju_raft_state_follower",
        "Times this member became a follower, including at startup.",
        |it| one(it.history.changes - it.history.leads + 1),
    ),
    Gauge.of("juju_apiserver_active_login_attempts", "Logins of Juju agents in progress.", |it| {
        optional(it.logins.map(u64::from))
    }),
];

/// The largest user of a nearly empty limit changes often, and each change would start a series.
fn limit(usage: &LimitUsage) -> Series {
    let largest = usage.largest.as_ref().filter(|_| is_nearly_full(usage));
    Series::new(Value::Float(ratio(usage)))
        .label("limit", &usage.name)
        .label("limit_namespace", usage.namespace.as_deref().unwrap_or_default())
        .label("application", largest.map_or("", |largest| &largest.application))
}

fn certificate(expiry: &Expiry, value: Value) -> Series {
    Series::new(value).label("port", expiry.port).label("kind", expiry.kind)
}

/// One timestamp for each job. The label `namespace` would collide with that of Kubernetes.
fn by_job(sample: &Sample, unix_ms: fn(&Job) -> Option<u64>) -> Vec<Series> {
    let series = sample.jobs.iter().map(|(namespace, name, job)| {
        Series::new(unix_ms(job).unwrap_or_default() / 1_000)
            .label("job_namespace", namespace.as_str())
            .label("job_name", name.as_str())
    });
    series.collect()
}

fn by_schedule(sample: &Sample, value: fn(&ScheduleView) -> Option<u64>) -> Vec<Series> {
    let series = sample.job_views.iter().filter_map(|view| {
        let schedule = view.job.schedule.as_ref()?;
        Some(
            of_job(view, value(schedule)?)
                .label("cron", schedule.cron.as_str())
                .label("zone", schedule.zone.as_str()),
        )
    });
    series.collect()
}

fn jobs_with(sample: &Sample, has: fn(&JobRecordView) -> bool) -> Vec<Series> {
    sample.job_views.iter().filter(|view| has(view)).map(|view| of_job(view, 1)).collect()
}

fn of_job(view: &JobRecordView, value: u64) -> Series {
    Series::new(value)
        .label("job_namespace", view.job.namespace.as_str())
        .label("job_name", view.job.name.as_str())
}

/// The most subjects of one code that have a series.
const SUBJECTS_MAX: usize = 100;

pub(super) const PROBLEMS: &[Metric] = &[
    Gauge.of("tenure_problem", "Whether the list of problems has the code.", |it| {
        let open = problems_by_code(it);
        by("code", ProblemCode::ALL.iter().map(|code| (code.as_str(), open.contains_key(code))))
    }),
    Gauge.of(
        "tenure_problem_subject",
        "1 for each of the first 100 problems of a code. Its other labels are `member`, or a job's, a \
         lease's, an application's or a limit's name and namespace.",
        |it| {
            let open = problems_by_code(it).into_iter();
            open.flat_map(|(code, ids)| {
                ids.into_iter().take(SUBJECTS_MAX).map(move |id| problem_series(code, id))
            })
            .collect()
        },
    ),
];

fn problems_by_code(sample: &Sample) -> BTreeMap<ProblemCode, Vec<&ProblemId>> {
    let mut open: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (id, _) in sample.problems.open() {
        if let Some(code) = ProblemCode::parse(&id.code) {
            open.entry(code).or_default().push(id);
        }
    }
    open
}

/// The labels have the names that the subject's other metrics use.
fn problem_series(code: ProblemCode, id: &ProblemId) -> Series {
    let series = Series::new(true).label("code", code.as_str());
    let (namespace, name) = match code.kind().subject {
        Subject::Cluster => return series,
        Subject::Member => return series.label("member", &id.name),
        Subject::Limit => ("limit_namespace", "limit"),
        Subject::Application => ("application_namespace", "application"),
        Subject::Job => ("job_namespace", "job_name"),
        Subject::Lease => ("lease_namespace", "lease_name"),
    };
    series.label(namespace, &id.namespace).label(name, &id.name)
}
