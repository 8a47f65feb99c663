//! Formats the activity of applications.

use std::cmp::Reverse;

use server::{ActivityReport, ApplicationActivity, ClientVersion, Durations, Episode, Hour, TroubledShards};

use crate::exit::quoted;
use crate::output::{Table, cell, format_millis};
use crate::times::{ago, utc};

pub(super) const TITLES: [&str; 8] = [
    "NAMESPACE",
    "APPLICATION",
    "CALLS",
    "BUSY SINCE",
    "REFUSALS",
    "LONGEST WAIT",
    "LONGEST HOLD",
    "CLIENTS",
];
const WAIT_TITLES: [&str; 6] = ["ENDED", "WAITED", "LEASE", "WAITER", "OUTCOME", "HELD BY"];
const HOLD_TITLES: [&str; 5] = ["ENDED", "HELD", "LEASE", "HOLDER", "WHY"];
const HOUR_TITLES: [&str; 8] =
    ["HOUR", "CLAIM", "EXTEND", "RELEASE", "READ", "OTHER", "LONGEST WAIT", "LONGEST HOLD"];
/// How many of the longest waits, and of the longest holds, are shown.
const LONGEST_SHOWN: usize = 10;

pub(super) fn rows(report: &ActivityReport) -> Vec<Vec<String>> {
    let row = |application: &ApplicationActivity| {
        vec![
            cell(application.namespace.as_ref()),
            application.name.clone(),
            application.recent_calls.to_string(),
            cell(application.busy_since_ms.map(utc)),
            application.figures.refusals.values().sum::<u64>().to_string(),
            took(application.longest_wait.as_ref()),
            took(application.longest_hold.as_ref()),
            listed(application.clients.iter().map(client)),
        ]
    };
    report.applications.iter().map(row).collect()
}

fn took(episode: Option<&Episode>) -> String {
    cell(episode.map(|episode| format_millis(episode.took_ms)))
}

fn listed(items: impl Iterator<Item = String>) -> String {
    cell(Some(items.collect::<Vec<_>>().join(", ")).filter(|list| !list.is_empty()))
}

fn client(client: &ClientVersion) -> String {
    let version = client.version.as_ref().map(|version| format!(" {version}")).unwrap_or_default();
    format!("{}{version}{}", client.language, if client.old { " (old)" } else { "" })
}

fn named(application: &ApplicationActivity) -> String {
    let namespace = application.namespace.as_ref().map(|it| format!(" in namespace {}", quoted(it)));
    format!("application {}{}", quoted(&application.name), namespace.unwrap_or_default())
}

/// What needs attention, and what is missing from the report.
pub(super) fn warnings(report: &ActivityReport) -> Vec<String> {
    let since = |at_ms| ago(at_ms, report.now_ms);
    let mut warnings = Vec::new();
    for election in &report.unstable_elections {
        let Episode { namespace, name, holder, outcome, took_ms, at_ms, .. } = &election.last_term;
        let error = election.last_error.as_ref().map(|it| format!(", and failed with {}", quoted(it)));
        warnings.push(format!(
            "warning: the leaders of {} in namespace {} keep stopping: {} short terms, the first {}. The last, \
             {}, led for {} ({outcome} {}){}; read its log",
            quoted(name),
            quoted(namespace),
            election.terms,
            since(election.since_ms),
            quoted(holder),
            format_millis(*took_ms),
            since(*at_ms),
            error.unwrap_or_default(),
        ));
    }
    for leader in &report.failing_leaders {
        warnings.push(format!(
            "warning: the leader of {} in namespace {} reported {} {}; read its log, or restart it",
            quoted(&leader.name),
            quoted(&leader.namespace),
            quoted(&leader.error),
            since(leader.since_ms),
        ));
    }
    for work in &report.stuck_work {
        warnings.push(format!(
            "warning: the work of {} in namespace {} {}, first reported {}; read the log of {}, or restart it",
            quoted(&work.name),
            quoted(&work.namespace),
            work.reason.describe(),
            since(work.since_ms),
            quoted(&work.holder),
        ));
    }
    warnings.extend(report.troubled_shards.iter().map(|pool| shard_warning(pool, report.now_ms)));
    for application in &report.applications {
        if let Some(refusal) = &application.figures.refused_schedule {
            warnings.push(format!(
                "warning: the schedule of job {} in namespace {} was refused {}: {}",
                quoted(&refusal.name),
                quoted(&refusal.namespace),
                since(refusal.at_ms),
                refusal.message,
            ));
        }
        let Some(denied_ms) = application.figures.last_denied_ms else { continue };
        let accepted_ms = application.figures.last_accepted_ms;
        // Before the alert fires, a denial matters if no accepted call has followed it.
        if application.refused || accepted_ms <= Some(denied_ms) {
            let cause = application.denial.as_ref().map(|it| format!(": {}: {}", it.code, it.message));
            warnings.push(format!(
                "warning: {} was refused {} (last accepted call: {}){}",
                named(application),
                since(denied_ms),
                accepted_ms.map_or("none".to_owned(), since),
                cause.unwrap_or_default(),
            ));
        }
    }
    if !report.silent_members.is_empty() {
        let members = report.silent_members.join(", ");
        warnings.push(format!(
            "warning: these members are silent or too old, so their figures are missing: {members}"
        ));
    }
    warnings
}

/// Each trouble of a pool, with its remedy.
fn shard_warning(pool: &TroubledShards, now_ms: u64) -> String {
    let mut troubles = Vec::new();
    if pool.unowned > 0 {
        troubles.push(format!(
            "No worker owns {} of {}, and a worker last polled {}; start a worker, or read its log.",
            pool.unowned,
            pool.slots,
            ago(pool.last_poll_ms, now_ms),
        ));
    }
    if let Some(first) = &pool.first_failing {
        troubles.push(format!(
            "The work of {} of {} has failed in the last 5 minutes, first in slot {} with {}; read the log of {}.",
            pool.failing,
            pool.slots,
            first.slot,
            quoted(&first.error),
            quoted(&first.holder),
        ));
    }
    if let (Some(other), Some(holder)) = (pool.other_slots, &pool.other_holder) {
        troubles.push(format!(
            "{} has the count {other}, and {} has {}, so the first gets no shard until the others \
             have stopped; outside a deployment, give all the same count.",
            quoted(holder),
            pool.holder.as_deref().map_or("another worker".to_owned(), quoted),
            pool.slots,
        ));
    }
    if let Some(holder) = &pool.stuck_holder {
        troubles.push(format!(
            "{} has not given up a shard for a minute; end that process, or revoke its shards.",
            quoted(holder),
        ));
    }
    format!(
        "warning: the shards of {} in namespace {} need attention. {}",
        quoted(&pool.name),
        quoted(&pool.namespace),
        troubles.join(" "),
    )
}

/// One application with all its tables.
pub(super) fn details(application: &ApplicationActivity) -> String {
    let figures = &application.figures;
    let refusals = figures.refusals.iter().map(|(code, count)| format!("{code} {count}"));
    let mut text = format!(
        "{}, since {}\ncalls: {}\nrefusals: {}\nwaits: {}\nholds: {}\nclients: {}\n",
        named(application),
        utc(figures.since_ms),
        listed(figures.calls.by_kind().iter().map(|(kind, count)| format!("{kind} {count}"))),
        listed(refusals),
        mean(&figures.waits),
        mean(&figures.holds),
        listed(application.clients.iter().map(client)),
    );
    let mut section = |heading: &str, titles: &[&str], rows: Vec<Vec<String>>| {
        if !rows.is_empty() {
            text += &format!("\n{heading}\n{}", Table::new(titles).format(&rows));
        }
    };
    let longest = |of: fn(&Hour) -> &Vec<Episode>| {
        let mut episodes: Vec<_> = figures.hours.iter().flat_map(of).collect();
        episodes.sort_by_key(|episode| Reverse(episode.took_ms));
        episodes.into_iter().take(LONGEST_SHOWN)
    };
    let refusals = figures.recent_refusals.iter().rev();
    let refusals = refusals.map(|it| vec![utc(it.at_ms), it.code.clone(), it.message.clone()]);
    section("Last slow waits", &WAIT_TITLES, figures.slow_waits.iter().rev().map(wait_row).collect());
    section("Longest waits", &WAIT_TITLES, longest(|hour| &hour.waits).map(wait_row).collect());
    section("Longest holds", &HOLD_TITLES, longest(|hour| &hour.holds).map(hold_row).collect());
    section("Last refusals", &["TIME", "CODE", "MESSAGE"], refusals.collect());
    section("Calls in each hour", &HOUR_TITLES, figures.hours.iter().rev().map(hour_row).collect());
    text
}

fn mean(durations: &Durations) -> String {
    match durations.count() {
        0 => "0".to_owned(),
        count => match durations.sum_ms / count as f64 {
            mean_ms @ ..100.0 => format!("{count}, of {mean_ms:.1}ms on average"),
            mean_ms => format!("{count}, of {} on average", format_millis(mean_ms as u64)),
        },
    }
}

fn hold_row(hold: &Episode) -> Vec<String> {
    vec![
        utc(hold.at_ms),
        format_millis(hold.took_ms),
        hold.name.clone(),
        hold.holder.clone(),
        hold.outcome.clone(),
    ]
}

fn wait_row(wait: &Episode) -> Vec<String> {
    [hold_row(wait), vec![cell(wait.previous_holder.as_ref())]].concat()
}

fn hour_row(hour: &Hour) -> Vec<String> {
    let mut row = vec![utc(hour.start_ms)];
    row.extend(hour.calls.by_kind().map(|(_, count)| count.to_string()));
    row.extend([took(hour.waits.first()), took(hour.holds.first())]);
    row
}

#[cfg(test)]
mod tests {
    use server::FailingShard;

    use super::*;

    #[test]
    fn shard_warning_has_only_the_present_troubles() {
        let pool = TroubledShards { name: "outbox".into(), slots: 8, ..TroubledShards::default() };
        let first = FailingShard { slot: 5, holder: "pod-1".into(), error: "Key\nError".into() };
        let cases = [
            (TroubledShards { unowned: 3, ..pool.clone() }, "3 of 8"),
            (
                TroubledShards { failing: 2, first_failing: Some(first), ..pool.clone() },
                r#"slot 5 with "Key\nError""#,
            ),
            (
                TroubledShards { other_slots: Some(16), other_holder: Some("pod-3".into()), ..pool.clone() },
                "\"pod-3\" has the count 16, and another worker has 8",
            ),
            (TroubledShards { stuck_holder: Some("pod-2".into()), ..pool }, "\"pod-2\""),
        ];
        for (pool, own) in &cases {
            let warning = shard_warning(pool, 60_000);
            for (_, text) in &cases {
                assert_eq!(warning.contains(text), text == own, "{warning}");
            }
        }
    }
}
