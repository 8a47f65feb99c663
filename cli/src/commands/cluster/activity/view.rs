//! Formats the activity of applications.

use std::cmp::Reverse;

use activity::{ActivityReport, ApplicationActivity, ClientVersion, Durations, Episode, Hour};
use command::exit::quoted;
use command::output::{Table, cell, format_millis, utc};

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
