//! A member's report about itself: its figures, and the problems that it sees in them.

use api::wire::{
    Code, HealthReason, LatencyHistogram, LimitUsage, MemberReport, MemberTiming, Problem, Severity,
};
use auth::tls::Expiry;
use lease::Role;
use member::peers::describe_duplicate;
use replica::metrics::Distribution;
use serde::{Deserialize, Serialize};

use super::sample::{Sample, VERSION};
use crate::problems::ProblemCode;

pub(super) const DAY_SECONDS: i64 = 24 * 60 * 60;
/// In this last time, a CA is as urgent as a certificate.
const CA_URGENT_SECONDS: i64 = 14 * DAY_SECONDS;
/// The disk is reported if less than this share is free.
const DISK_FREE_PERCENT_MIN: u64 = 10;
/// A warning is reported once the connections reach this share of their limit.
const CONNECTIONS_PERCENT_MAX: u64 = 90;

/// What one member contributes to the overview. Members exchange it as JSON, so a later version may
/// add optional fields.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SelfReport {
    pub(crate) report: MemberReport,
    pub(super) reasons: Vec<HealthReason>,
    /// The highest cluster version that the member supports.
    pub(crate) supports: u32,
    /// Its `upgrade.postpone`.
    #[serde(default)]
    pub(crate) postpones_upgrade: bool,
    pub(super) timing: MemberTiming,
    /// The member's own shared limits.
    pub(super) limits: Vec<LimitUsage>,
    /// The key identifiers of the CAs that issued its certificates.
    pub(super) issuers: Vec<String>,
    /// The age of the newest backup in its `backup.folder`.
    pub(super) backup_age_ms: Option<u64>,
    /// Whether it has a `backup.folder`.
    pub(super) writes_backups: bool,
    /// Its `tls.cluster_name`.
    pub(super) cluster_name: Option<String>,
    /// The URL of its client port, if its certificate is managed.
    pub(super) endpoint: Option<String>,
    /// The digest of its `auth.bindings`.
    pub(crate) bindings: String,
}

impl SelfReport {
    /// `not_ready` is the member's response to a readiness probe.
    pub(crate) fn new(sample: &Sample, not_ready: Option<Problem>) -> SelfReport {
        let readiness = not_ready.map(|problem| {
            let severity =
                if problem.code == Code::Draining { Severity::Warning } else { Severity::Critical };
            let code = problem.code.as_str();
            debug_assert!(ProblemCode::parse(code).is_some(), "{code} is no code of a problem");
            HealthReason { code: code.to_owned(), severity, message: problem.message }
        });
        let reasons = [
            readiness,
            disk(sample),
            connections(sample),
            certificate(sample),
            sample
                .renewal_error
                .as_ref()
                .map(|error| reason(Severity::Warning, ProblemCode::RenewalFailed, error)),
            old_ca(sample),
            addresses(sample),
            backup(sample),
            sample
                .jwt_key_error
                .as_ref()
                .map(|error| reason(Severity::Warning, ProblemCode::JwtKeysStale, error)),
            audit(sample),
            duplicate(sample),
        ];
        SelfReport {
            report: figures(sample),
            reasons: reasons.into_iter().flatten().collect(),
            supports: lease::CLUSTER_VERSION_KNOWN,
            postpones_upgrade: sample.postpones_upgrade,
            timing: sample.timing(),
            limits: sample.limits.clone(),
            backup_age_ms: sample
                .backup
                .as_ref()
                .and_then(|it| it.age(sample.now))
                .map(|age| age.as_millis() as u64),
            writes_backups: sample.backup.is_some(),
            cluster_name: sample.cluster_name.clone(),
            bindings: sample.bindings.clone(),
            endpoint: sample.endpoint.clone(),
            issuers: sample.own_cas.iter().map(|ca| ca.key_id.clone()).collect(),
        }
    }
}

/// When the first token expires. The tokens of units are often short-lived, and are left out.
pub(super) fn first_token_expiry(sample: &Sample) -> Option<(Role, i64)> {
    sample.tokens.iter().copied().filter(|(role, _)| *role != Role::Unit).min_by_key(|(_, until)| *until)
}

/// Describes the time until an expiry.
pub(super) fn time_left(seconds: i64) -> String {
    match seconds / DAY_SECONDS {
        ..2 => format!("within {} h", seconds / 3_600 + 1),
        days => format!("in {days} days"),
    }
}

fn first_certificate_expiry(sample: &Sample) -> Option<Expiry> {
    sample.certificates.iter().copied().min_by_key(|expiry| expiry.until)
}

fn figures(sample: &Sample) -> MemberReport {
    let millis_until = |until: i64| until.saturating_sub(sample.now).saturating_mul(1_000);
    let latency = [
        ("extend", &sample.extend),
        ("claim", &sample.claim),
        ("handover", &sample.replica.handover),
        ("commit", &sample.replica.commit),
        ("disk_sync", &sample.replica.disk_sync),
    ];
    MemberReport {
        version: VERSION.to_owned(),
        uptime_ms: sample.uptime.as_millis() as u64,
        leads: sample.status.leads,
        term: sample.status.term,
        applied: sample.status.applied,
        held: sample.status.held,
        waiters: sample.waiters(),
        sessions: sample.sessions,
        connections: sample.connections,
        connections_limit: sample.connections_limit,
        memory_bytes: sample.process.resident_bytes,
        cpu_ms: sample.process.cpu.map(|cpu| cpu.as_millis() as u64),
        disk: sample.disk.clone(),
        certificate_expires_in_ms: first_certificate_expiry(sample).map(|expiry| millis_until(expiry.until)),
        token_expires_in_ms: first_token_expiry(sample).map(|(_, until)| millis_until(until)),
        audit_lines_lost: sample.audit_lines_lost,
        grants: sample.replica.grants,
        ends: sample.ends().map(|(reason, count)| (reason.to_owned(), count)).collect(),
        rejections: sample.rejections.iter().map(|(code, count)| (code.to_string(), *count)).collect(),
        latency: latency.map(|(name, durations)| (name.to_owned(), histogram(durations))).into(),
    }
}

pub(crate) fn histogram(durations: &Distribution) -> LatencyHistogram {
    LatencyHistogram {
        count: durations.count(),
        sum_ms: durations.sum.as_millis() as u64,
        buckets: durations.buckets.to_vec(),
    }
}

fn disk(sample: &Sample) -> Option<HealthReason> {
    let disk = sample.disk.as_ref()?;
    (disk.free_bytes < disk.size_bytes / 100 * DISK_FREE_PERCENT_MIN).then(|| {
        let free = disk.free_bytes >> 20;
        let message =
            format!("{free} MiB of the disk are free, less than {DISK_FREE_PERCENT_MIN} %: free space on it");
        reason(Severity::Warning, ProblemCode::DiskLow, message)
    })
}

fn connections(sample: &Sample) -> Option<HealthReason> {
    let (open, limit) = (sample.connections, sample.connections_limit);
    (open * 100 >= limit.saturating_mul(CONNECTIONS_PERCENT_MAX)).then(|| {
        let message = format!(
            "{open} connections are open, and the limit is {limit}: raise limits.connections and the \
             limit on open files, or add a member"
        );
        reason(Severity::Warning, ProblemCode::ConnectionsHigh, message)
    })
}

fn certificate(sample: &Sample) -> Option<HealthReason> {
    let near = sample.certificates.iter().filter(|it| it.until - sample.now < it.notice());
    near.min_by_key(|it| it.until).map(|expiry| describe_expiry(expiry, sample.now))
}

/// The list of problems tells a CA from a certificate, because replacing it takes months.
pub(crate) fn expiring_certificates(sample: &Sample) -> impl Iterator<Item = (ProblemCode, String)> {
    let near = sample.certificates.iter().filter(|it| (0..it.notice()).contains(&(it.until - sample.now)));
    near.map(|expiry| {
        let has_time = expiry.kind == "ca" && expiry.until - sample.now >= CA_URGENT_SECONDS;
        let code = if has_time { ProblemCode::CaExpiring } else { ProblemCode::CertificateExpiring };
        (code, describe_expiry(expiry, sample.now).message)
    })
}

fn describe_expiry(&Expiry { port, kind, until, .. }: &Expiry, now: i64) -> HealthReason {
    let what = if kind == "ca" { "CA" } else { "certificate" };
    let left = until.saturating_sub(now);
    if left < 0 {
        let message = format!("the {port} port's {what} has expired, so new connections fail: replace it");
        return reason(Severity::Critical, ProblemCode::CertificateExpired, message);
    }
    let message = format!("the {port} port's {what} expires {}: replace it", time_left(left));
    reason(Severity::Warning, ProblemCode::CertificateExpiring, message)
}

fn old_ca(sample: &Sample) -> Option<HealthReason> {
    let port = sample.own_cas.iter().find(|ca| ca.is_old)?.port;
    let message =
        format!("the {port} port's certificate is from the old CA: renew it after `tenure ca switch`");
    Some(reason(Severity::Warning, ProblemCode::OldCa, message))
}

fn addresses(sample: &Sample) -> Option<HealthReason> {
    if sample.overrides_addresses {
        let message = "peer.addresses is set: register those addresses with `tenure members set-address`, \
             then remove the setting and restart";
        return Some(reason(Severity::Warning, ProblemCode::AddressesOverridden, message));
    }
    // In a healthy cluster, `peer.voters` is merely outdated.
    let member = sample.moved_voter.filter(|_| !sample.status.serving || sample.status.trouble.is_some())?;
    let message = format!(
        "peer.voters has another address for member {member} than the registered one, and is ignored after \
         the first start: if the members have moved, set peer.addresses"
    );
    Some(reason(Severity::Warning, ProblemCode::VotersIgnored, message))
}

fn backup(sample: &Sample) -> Option<HealthReason> {
    let state = sample.backup.as_ref()?;
    if let Some(error) = &state.error {
        let message = format!(
            "the last backup is missing or incomplete ({error}): check backup.folder and the settings"
        );
        return Some(reason(Severity::Warning, ProblemCode::BackupFailed, message));
    }
    let message =
        "it has written no backup for two intervals: check its contact with the leader, and backup.folder";
    let is_overdue = state.age(sample.now).unwrap_or(sample.uptime) > 2 * state.every;
    is_overdue.then(|| reason(Severity::Warning, ProblemCode::BackupOverdue, message))
}

fn audit(sample: &Sample) -> Option<HealthReason> {
    let lost = sample.audit_lines_lost;
    (lost > 0).then(|| {
        let message = format!("audit lines were lost, {lost} since the start: check the disk of audit.file");
        reason(Severity::Warning, ProblemCode::AuditLinesLost, message)
    })
}

/// Prefers this member's own duplicate, so that the overview names each member that has one.
fn duplicate(sample: &Sample) -> Option<HealthReason> {
    let member = sample.replica.duplicates.iter().min_by_key(|id| **id != sample.status.member)?;
    Some(reason(Severity::Warning, ProblemCode::DuplicateMember, describe_duplicate(*member)))
}

/// This reason only counts the members that have another, so it is no problem of its own.
pub(super) const MEMBER_UNHEALTHY: &str = "member_unhealthy";

pub(super) fn reason(severity: Severity, code: ProblemCode, message: impl Into<String>) -> HealthReason {
    HealthReason { code: code.as_str().to_owned(), severity, message: message.into() }
}
