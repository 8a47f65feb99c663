//! Formats the overview for a terminal.

use api::wire::{
    HealthReason, LimitUsage, MemberReport, MemberStatus, MemberTiming, Overview, Severity, Span,
};
use command::exit::escaped;
use command::output::cell;

use crate::commands::cluster::problems;

pub(super) const TITLES: [&str; 10] = [
    "MEMBER",
    "ADDRESS",
    "VERSION",
    "ROLE",
    "LAG",
    "DISK FREE",
    "CONNECTIONS",
    "MEMORY",
    "CERTIFICATE",
    "HEALTH",
];

pub(super) const LIMIT_TITLES: [&str; 4] = ["LIMIT", "FULLEST", "USED", "LARGEST USER"];

const HOUR_MS: i64 = 60 * 60 * 1_000;

/// Two lines about the whole cluster.
pub(super) fn summary(overview: &Overview) -> String {
    let status = &overview.status;
    let health = status.health.as_str();
    let state = match overview.problems.as_ref().map_or(0, |list| list.total) {
        0 => health.to_owned(),
        1 if status.health == Severity::Ok => "1 problem".to_owned(),
        count if status.health == Severity::Ok => format!("{count} problems"),
        _ => health.to_owned(),
    };
    format!(
        "Cluster {} ({}): {}\nLeases held {}, waiters {}",
        escaped(&status.cluster),
        escaped(&status.store),
        state,
        status.held,
        cell(status.waiters)
    )
}

/// A line with the highest measurements and timeouts of all members, if any member reports them.
pub(super) fn timing(members: &[MemberTiming]) -> Option<String> {
    let highest = |read: fn(&MemberTiming) -> Option<u64>| members.iter().filter_map(read).max().map(Span);
    let figures = [
        ("round trip", highest(|it| it.round_trips.iter().map(|peer| peer.round_trip_ms).max())),
        ("database round trip", highest(|it| it.database_round_trip_ms)),
        ("last write", highest(|it| Some(it.write_ms))),
        ("election timeout", highest(|it| Some(it.election_timeout_ms))),
    ];
    let parts: Vec<_> =
        figures.into_iter().filter_map(|(name, time)| Some(format!("{name} {}", time?))).collect();
    (!parts.is_empty()).then(|| format!("Timing, at most: {}\n", parts.join(", ")))
}

/// A line about the newest automatic backup.
pub(super) fn backup(age_ms: u64) -> String {
    format!("Last backup: {} ago\n", Span(age_ms))
}

/// The cells of one member, as in [`TITLES`].
pub(super) fn row(member: &MemberStatus) -> Vec<String> {
    let reported = |read: fn(&MemberReport) -> Option<String>| cell(member.report.as_ref().and_then(read));
    let codes: Vec<_> = member.reasons.iter().map(|reason| reason.code.as_str()).collect();
    vec![
        member.id.to_string(),
        cell(Some(&member.address).filter(|address| !address.is_empty())),
        reported(|it| Some(it.version.clone())),
        member.role.clone(),
        cell(member.lag_entries),
        reported(|it| it.disk.as_ref().map(|disk| size(disk.free_bytes))),
        reported(|it| Some(format!("{}/{}", it.connections, it.connections_limit))),
        reported(|it| it.memory_bytes.map(size)),
        reported(|it| it.certificate_expires_in_ms.map(time_left)),
        if codes.is_empty() { member.health.as_str().to_owned() } else { codes.join(",") },
    ]
}

/// The cells of one limit, as in [`LIMIT_TITLES`].
pub(super) fn limit_row(usage: &LimitUsage) -> Vec<String> {
    let namespace = usage.namespace.as_ref().map(|namespace| format!("namespace {namespace}"));
    vec![
        usage.name.clone(),
        cell(namespace.or(usage.member.map(|member| format!("member {member}")))),
        format!("{}/{}", usage.used, usage.limit),
        cell(usage.largest.as_ref().map(|it| format!("{} ({})", it.application, it.used))),
    ]
}

/// The list of problems, and then each reason of the status that the list does not have yet. The
/// leader makes its list only every few seconds.
pub(super) fn problems(Overview { status, problems, .. }: &Overview) -> String {
    let mut text = problems.as_ref().map(problems::describe).unwrap_or_default();
    let listed = || problems.iter().flat_map(|list| list.open.iter().chain(&list.pending));
    let mut add = |subject: &str, member: Option<String>, reasons: &[HealthReason]| {
        let is_listed = |reason: &HealthReason| {
            listed().any(|it| it.code == reason.code && (member.is_none() || it.name == member))
        };
        for reason in reasons.iter().filter(|reason| !is_listed(reason)) {
            text += &format!("{subject}: {}\n", escaped(&reason.message));
        }
    };
    add("cluster", None, &status.reasons);
    for member in &status.members {
        add(&format!("member {}", member.id), Some(member.id.to_string()), &member.reasons);
    }
    text
}

fn size(bytes: u64) -> String {
    match bytes >> 20 {
        mib @ ..1_024 => format!("{mib}MiB"),
        mib => format!("{:.1}GiB", mib as f64 / 1_024.0),
    }
}

fn time_left(millis: i64) -> String {
    match millis.div_euclid(HOUR_MS) {
        ..0 => "expired".to_owned(),
        hours @ 0..48 => format!("{hours}h"),
        hours => format!("{}d", hours / 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timing_shows_the_highest_figures() {
        let member = |round_trip_ms, election_timeout_ms| MemberTiming {
            round_trips: vec![api::wire::RoundTrip { member: 3, round_trip_ms }],
            write_ms: 2,
            election_timeout_ms,
            ..MemberTiming::default()
        };
        let line = "Timing, at most: round trip 60ms, last write 2ms, election timeout 975ms\n";
        assert_eq!(timing(&[member(60, 975), member(1, 750)]).as_deref(), Some(line));
        assert_eq!(timing(&[]), None);
    }

    #[test]
    fn units_follow_the_magnitude() {
        assert_eq!([0, (1 << 30) - 1, 3 << 29].map(size), ["0MiB", "1023MiB", "1.5GiB"]);
        assert_eq!([-1, 0, 48 * HOUR_MS - 1, 48 * HOUR_MS].map(time_left), ["expired", "0h", "47h", "2d"]);
    }
}
