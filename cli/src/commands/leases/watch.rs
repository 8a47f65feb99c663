//! `tenure watch`, `history` and `check`: lease events, past grants, and token validation.

use std::collections::BTreeMap;

use api::calls::{Call, Reply};
use api::wire::{Event, What};
use clap::Args;
use command::connect::{NamespaceArgs, unexpected_reply};
use command::exit::{Exit, Failure, quoted};
use command::output::{Format, JsonFlag, PipeState, cell, format_millis, print, print_line, say};
use command::parse;
use command::signals::run_interruptible;
use server::{HistoryEntry, HistoryPage};

const TITLES: &[&str] = &["REVISION", "NAME", "EVENT", "TOKEN", "DETAIL"];

/// Stream changes to leases, one event per line.
///
/// Extends produce no events.
///
/// Columns: REVISION (pass it to --after to resume); NAME; EVENT (granted, confirmed, valued,
/// ending, ended, pinned or unpinned); TOKEN (a dash if the event has no grant); DETAIL (depending
/// on the event: the holder, the value, the cause of the end with the holder, the reason, or the
/// pin's owner). Piped output is tab-separated, without a header.
#[derive(Debug, Args)]
pub(crate) struct Watch {
    /// Watch only this lease [default: every lease in the namespace].
    #[arg(value_parser = parse::name(), conflicts_with = "prefix")]
    name: Option<String>,
    /// Watch only leases with this name prefix.
    #[arg(long, value_parser = parse::any_text())]
    prefix: Option<String>,
    /// Start with the changes after this revision [default: the current revision].
    #[arg(long, value_name = "REVISION", allow_negative_numbers = true, value_parser = parse::number("a revision"))]
    after: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Show how past grants ended, newest first.
///
/// Columns: NAME; TOKEN; HOLDER; WHY (expired, unconfirmed, released, transferred, revoked or
/// restored); REASON (given with a revoke, or a dash); AGO (by the lease clock, which pauses while
/// no lease is held); REMAINED (the time that the grant had left when it was last extended); HELD
/// (how long it lasted). Piped output is tab-separated, without a header and without HELD.
#[derive(Debug, Args)]
pub(crate) struct History {
    /// Show only this lease.
    #[arg(value_parser = parse::name())]
    name: Option<String>,
    /// Maximum number of grants, 1 to 1000.
    #[arg(long, value_name = "NUMBER", default_value = "100", allow_negative_numbers = true, value_parser = parse::limit(1_000))]
    limit: u64,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Check a fencing token: exit with 0 if it belongs to the lease's current grant, 1 if not.
#[derive(Debug, Args)]
pub(crate) struct Check {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The token to check.
    #[arg(allow_negative_numbers = true, value_parser = parse::token(), required_unless_present = "as_flag")]
    token: Option<u64>,
    /// The token to check, as a flag instead of an argument.
    #[arg(long = "token", value_name = "TOKEN", allow_hyphen_values = true, value_parser = parse::token(), conflicts_with = "token")]
    as_flag: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn watch(args: &Watch) -> Result<Exit, Failure> {
    // A signal is the normal way to end a watch, so it needs no message.
    run_interruptible(follow(args), |signal| Ok(Exit::Signal(signal)))
}

async fn follow(args: &Watch) -> Result<Exit, Failure> {
    let (session, _) = args.cluster.connect_reporting_outages(None).await?;
    let watch = api::wire::Watch {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        prefix: args.prefix.clone(),
        after: args.after,
    };
    let mut watcher = session.watch(watch).await?;
    say(format!("watching {} after revision {}", describe_filter(args), watcher.revision()));
    let format = args.json.format();
    if format == Format::Table {
        print_line(Format::Plain, &TITLES.iter().map(|title| (*title).to_owned()).collect::<Vec<_>>(), &())?;
    }
    while let Some(event) = watcher.next().await {
        let event = event?;
        // A closed pipe ends the watch.
        if print_line(format, &row(&event), &event)? == PipeState::Closed {
            break;
        }
    }
    Ok(Exit::Done)
}

/// Describes the watched leases.
fn describe_filter(args: &Watch) -> String {
    let what = match (&args.name, &args.prefix) {
        (Some(name), _) => format!("lease {}", quoted(name)),
        (None, Some(prefix)) => format!("every lease with prefix {}", quoted(prefix)),
        (None, None) => "every lease".to_owned(),
    };
    format!("{what} in namespace {}", quoted(&args.cluster.namespace))
}

fn row(event: &Event) -> Vec<String> {
    let (what, token, detail) = match &event.what {
        What::Granted(grant) => {
            let unconfirmed = if grant.confirmed { "" } else { ", unconfirmed" };
            ("granted", grant.token.to_string(), format!("{}{unconfirmed}", grant.holder))
        }
        What::Confirmed(grant) => ("confirmed", grant.token.to_string(), "-".to_owned()),
        What::Valued(valued) => ("valued", valued.token.to_string(), valued.value.clone()),
        What::Ended(end) => ("ended", end.token.to_string(), describe_end(end)),
        What::Ending(ending) => ("ending", ending.token.to_string(), ending.reason.clone()),
        What::Pinned(pin) => ("pinned", "-".to_owned(), pin.entity.clone()),
        What::Unpinned(pin) => ("unpinned", "-".to_owned(), pin.entity.clone()),
    };
    let detail = if detail.is_empty() { "-".to_owned() } else { detail };
    vec![event.revision.to_string(), event.name.clone(), what.to_owned(), token, detail]
}

/// Describes how a grant ended, and its holder.
fn describe_end(end: &api::wire::End) -> String {
    match end.reason.as_deref().filter(|reason| !reason.is_empty()) {
        Some(reason) => format!("{}: {reason} ({})", end.why, end.holder),
        None => format!("{} ({})", end.why, end.holder),
    }
}

pub(crate) fn history(args: &History) -> Result<Exit, Failure> {
    let call = api::wire::History {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        limit: Some(args.limit),
    };
    let Reply::Ends(ends) = args.cluster.call(Call::History(call))? else { return Err(unexpected_reply()) };
    let format = args.json.format();
    let held_ms = if format == Format::Plain { BTreeMap::new() } else { hold_lengths(args) };
    let entries =
        ends.ends.into_iter().map(|end| HistoryEntry { held_ms: held_ms.get(&end.end.token).copied(), end });
    let page = HistoryPage { ends: entries.collect(), revision: ends.revision.to_string() };
    let row = |entry: &HistoryEntry| {
        let end = &entry.end.end;
        let mut row = vec![
            entry.end.name.clone(),
            end.token.to_string(),
            end.holder.clone(),
            end.why.clone(),
            cell(end.reason.as_ref().filter(|reason| !reason.is_empty())),
            // It uses the lease clock, which pauses while no lease is held.
            format_millis(end.ago_ms),
            // The suffix distinguishes this duration from the previous column.
            format!("{} left", format_millis(end.remained_ms)),
        ];
        // Released scripts may read the last column as the rest of the line.
        if format == Format::Table {
            row.push(cell(entry.held_ms.map(format_millis)));
        }
        row
    };
    let rows: Vec<_> = page.ends.iter().map(row).collect();
    let titles = ["NAME", "TOKEN", "HOLDER", "WHY", "REASON", "AGO", "REMAINED", "HELD"];
    print(format, &titles, &rows, &page)?;
    Ok(Exit::Done)
}

/// The milliseconds that each grant lasted, by token. Only the response over HTTP has them. That
/// request fails in more cases than a session's, so its failure costs only this column.
fn hold_lengths(args: &History) -> BTreeMap<u64, u64> {
    let limit = args.limit.to_string();
    let fields =
        [("namespace", Some(&args.cluster.namespace)), ("name", args.name.as_ref()), ("limit", Some(&limit))];
    let Ok(HistoryPage { ends, .. }) = args.cluster.get("/v1/history", &fields) else {
        return BTreeMap::new();
    };
    ends.into_iter().filter_map(|entry| Some((entry.end.end.token, entry.held_ms?))).collect()
}

pub(crate) fn check(args: &Check) -> Result<Exit, Failure> {
    let Some(token) = args.token.or(args.as_flag) else {
        return Err(Failure::usage("the token to check is missing; give it after the lease's name"));
    };
    let call = api::wire::Check { namespace: args.cluster.namespace.clone(), name: args.name.clone(), token };
    let Reply::Checked(checked) = args.cluster.call(Call::Check(call))? else {
        return Err(unexpected_reply());
    };
    let remaining = format_millis(checked.remaining_ms);
    let row = vec![checked.token.to_string(), args.name.clone(), checked.holder.clone(), remaining];
    print(args.json.format(), &["TOKEN", "NAME", "HOLDER", "REMAINING"], &[row], &checked)?;
    Ok(Exit::Done)
}
