//! Combines the members' reports into the overview of the cluster. This module is pure.

use api::wire::{ClusterStatus, Code, HealthReason, MemberReport, MemberStatus, Overview, Severity};
use replica::MemberView;
use replica::metrics::BUCKET_BOUNDS;

use super::limits::{is_nearly_full, keep_fullest, warning};
use super::report::{DAY_SECONDS, MEMBER_UNHEALTHY, SelfReport, first_token_expiry, reason, time_left};
use super::sample::{BackupState, Sample};
use super::versions::{Program, unfinished_upgrade};
use crate::problems::ProblemCode;

/// A member is reported if it lags by more than this many entries. A busy leader writes that many
/// in about 4 s.
const LAG_MAX: u64 = 1_000;
/// A token is reported this many days before it expires.
const TOKEN_DAYS_MIN: i64 = 7;

/// Why another member did not answer a query.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum QueryError {
    #[error("it runs too old a release for this cluster: upgrade it")]
    Unsupported,
    #[error("it did not respond ({0}): check that it runs, and that its peer address is reachable")]
    Unreachable(String),
}

/// A member, and its report.
pub(crate) type Entry = (MemberView, Result<SelfReport, QueryError>);

/// The overview from the member that took the sample `own`.
pub(crate) fn overview(own: &Sample, mut entries: Vec<Entry>) -> Overview {
    entries.sort_by_key(|(view, _)| view.id);
    // A member that was down during a migration may still respond, but it cannot apply the log.
    for (_, result) in &mut entries {
        if result.as_ref().is_ok_and(|it| it.supports < own.cluster_version) {
            *result = Err(QueryError::Unsupported);
        }
    }
    let reports = entries.iter().filter_map(|(view, result)| Some((view.id, &result.as_ref().ok()?.report)));
    // A deposed leader may not know yet that it was replaced.
    let leading = reports.filter(|(_, report)| report.leads && report.term >= own.status.term);
    let (leader, leader_report) = match leading.max_by_key(|(_, report)| report.term) {
        Some((id, report)) => (Some(id), Some(report.clone())),
        None => (own.status.leader, None),
    };
    let programs: Vec<_> =
        entries.iter().map(|(view, result)| (view.id, result.as_ref().ok().map(Program::of))).collect();
    let upgrade = unfinished_upgrade(&programs, own.status.serving.then_some(own.cluster_version));
    let own_reports = || entries.iter().filter_map(|(view, result)| Some((view.id, result.as_ref().ok()?)));
    let timing = own_reports().map(|(_, it)| it.timing.clone()).collect();
    let issuers = own_reports().map(|(id, it)| (id.to_string(), it.issuers.clone())).collect();
    let endpoints =
        own_reports().filter_map(|(id, it)| Some((id.to_string(), it.endpoint.clone()?))).collect();
    let voters = voters_missing(own, &entries);
    let backups = backups_stopped(own, &entries);
    let name = cluster_name_differs(own, &entries);
    let backup_age_ms = own_reports().filter_map(|(_, it)| it.backup_age_ms).min();
    let bindings = own_reports().find(|(_, it)| it.bindings != own.bindings).map(|(id, _)| {
        let message = format!(
            "members {} and {id} have different auth.bindings: make them equal, and restart",
            own.status.member
        );
        reason(Severity::Warning, ProblemCode::BindingsDiffer, message)
    });
    let mut limits = own.limits.clone();
    for (_, result) in entries.iter().filter(|(view, _)| view.id != own.status.member) {
        limits.extend(result.iter().flat_map(|report| &report.limits).cloned());
    }
    keep_fullest(&mut limits, |usage| usage);
    let members: Vec<_> =
        entries.into_iter().map(|entry| member(entry, leader, leader_report.as_ref())).collect();
    let mut reasons: Vec<_> =
        [no_leader(own, leader), unhealthy(&members), token(own), upgrade, bindings, voters, backups, name]
            .into_iter()
            .flatten()
            .collect();
    reasons.extend(limits.iter().filter(|usage| is_nearly_full(usage)).map(warning));
    let status = ClusterStatus {
        cluster: format!("{:032x}", own.cluster),
        store: own.store.as_str().to_owned(),
        member: own.status.member,
        leader,
        health: worst(&reasons),
        reasons,
        held: leader_report.as_ref().map_or(own.status.held, |report| report.held),
        waiters: leader_report.map(|report| report.waiters),
        latency_bounds_ms: BUCKET_BOUNDS.iter().map(|bound| bound.as_micros() as f64 / 1e3).collect(),
        members,
    };
    Overview { status, timing, limits, issuers, endpoints, backup_age_ms, problems: None }
}

fn member((view, result): Entry, leader: Option<u64>, leader_report: Option<&MemberReport>) -> MemberStatus {
    let (report, mut reasons) = match result {
        Ok(SelfReport { report, reasons, .. }) => (Some(report), reasons),
        Err(error) => (None, vec![reason(Severity::Critical, ProblemCode::Unreachable, error.to_string())]),
    };
    let reports_draining = reasons.iter().any(|reason| reason.code == Code::Draining.as_str());
    if view.drains && !reports_draining {
        let message = format!("it is draining; `tenure members drain {} --end` stops the drain", view.id);
        reasons.push(reason(Severity::Warning, ProblemCode::Draining, message));
    }
    // Only Raft's leader tracks the progress of the others.
    let lag_entries =
        view.lacks.or_else(|| Some(leader_report?.applied.saturating_sub(report.as_ref()?.applied)));
    if let Some(lag) = lag_entries.filter(|lag| *lag > LAG_MAX) {
        let message = format!("it lags by {lag} entries, more than {LAG_MAX}: check its disk and network");
        reasons.push(reason(Severity::Warning, ProblemCode::Lagging, message));
    }
    let role = if leader == Some(view.id) {
        "leader"
    } else if view.is_voter {
        "follower"
    } else {
        "observer"
    };
    MemberStatus {
        id: view.id,
        address: view.address,
        role: role.to_owned(),
        draining: view.drains || reports_draining,
        lag_entries,
        health: worst(&reasons),
        reasons,
        report,
    }
}

fn no_leader(own: &Sample, leader: Option<u64>) -> Option<HealthReason> {
    leader.is_none().then(|| {
        let message = format!(
            "member {} finds no leader, so it cannot grant or extend leases: check the members and the store",
            own.status.member
        );
        reason(Severity::Critical, ProblemCode::NoLeader, message)
    })
}

fn voters_missing(own: &Sample, entries: &[Entry]) -> Option<HealthReason> {
    let voters = entries.iter().filter(|(view, _)| view.is_voter).count();
    let (id, wanted) = own.voters_wanted.filter(|(_, wanted)| voters < usize::from(*wanted))?;
    let message = format!(
        "{voters} of {wanted} voters exist, and invited members are promoted in pairs: join and start the others, \
         or run `tenure members invite --revoke {id}`"
    );
    Some(reason(Severity::Warning, ProblemCode::VotersMissing, message))
}

fn backups_stopped(own: &Sample, entries: &[Entry]) -> Option<HealthReason> {
    let mut reports = entries.iter().flat_map(|(_, result)| result);
    let has_writer = reports.any(|it| it.writes_backups);
    // A member that is cut off, or has no reports yet, cannot know what the others do.
    let can_tell = own.status.serving && !entries.is_empty();
    (own.expects_backups && can_tell && !has_writer).then(|| {
        let message = format!(
            "the cluster had automatic backups, but no reachable member writes them: set backup.folder on \
             a member. To do without them, run `tenure namespace set {} --defaults`",
            BackupState::MARKER
        );
        reason(Severity::Warning, ProblemCode::BackupsStopped, message)
    })
}

/// Compares only members with managed certificates, because no other can have the setting.
fn cluster_name_differs(own: &Sample, entries: &[Entry]) -> Option<HealthReason> {
    own.endpoint.as_ref()?;
    let differs = |it: &SelfReport| it.endpoint.is_some() && it.cluster_name != own.cluster_name;
    let (other, _) = entries.iter().find(|(_, result)| result.as_ref().is_ok_and(differs))?;
    let message = format!(
        "members {} and {} differ in tls.cluster_name: make it equal, and restart",
        own.status.member, other.id
    );
    Some(reason(Severity::Warning, ProblemCode::ClusterNameDiffers, message))
}

/// Critical if no member serves clients.
fn unhealthy(members: &[MemberStatus]) -> Option<HealthReason> {
    let count = |severity| members.iter().filter(|member| member.health >= severity).count();
    let (affected, total) = (count(Severity::Warning), members.len());
    (affected > 0).then(|| {
        let severity =
            if count(Severity::Critical) == total { Severity::Critical } else { Severity::Warning };
        let message = format!("members with a problem: {affected} of {total}");
        HealthReason { code: MEMBER_UNHEALTHY.to_owned(), severity, message }
    })
}

fn token(own: &Sample) -> Option<HealthReason> {
    let (role, until) = first_token_expiry(own)?;
    let left = until - own.now;
    (left < TOKEN_DAYS_MIN * DAY_SECONDS).then(|| {
        let message = format!(
            "a token of role {role} expires {}: find it with `tenure token list`, and replace it",
            time_left(left)
        );
        reason(Severity::Warning, ProblemCode::TokenExpiring, message)
    })
}

fn worst(reasons: &[HealthReason]) -> Severity {
    reasons.iter().map(|reason| reason.severity).max().unwrap_or_default()
}
