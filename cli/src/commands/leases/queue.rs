//! `tenure queue`: the waiters of one lease or pool, or all that have waiters.

use api::calls::{Call, Reply};
use api::wire::{GetQueue, ListQueues, QueueSummary};
use clap::Args;
use command::connect::{NamespaceArgs, unexpected_reply};
use command::exit::{Exit, Failure, quoted};
use command::output::{Format, JsonFlag, cell, print, say};
use command::parse;

use super::contention::{LIMIT_MAX, LeaseContention, Pool, Waiters};
use super::queue_view::{WAITER_TITLES, summary, waited};
use crate::selection::Selection;

const TITLES: [&str; 6] = ["NAME", "WAITERS", "LONGEST WAIT", "FIRST WAITER", "HOLDER", "SLOTS HELD"];

/// Show who waits for a lease or pool, or list all that have waiters.
///
/// With a name, the waiters are in order of arrival. Columns: POSITION; HOLDER; WAITED; STATE
/// (connected, or disconnected and therefore skipped); WAITS FOR (the lease, or a slot of the pool
/// with that name: each has its own queue).
///
/// Without a name, the longest wait is first. Columns: NAMESPACE (only with --all-namespaces);
/// NAME; WAITERS; LONGEST WAIT; FIRST WAITER; HOLDER (of a lease); SLOTS HELD (of a pool, as 4/4).
///
/// A time with >= is a lower bound, because the cluster's leader has changed. A dash means no
/// value. Piped output is tab-separated, without a header.
#[derive(Debug, Args)]
pub(crate) struct Queue {
    /// The name of the lease or pool.
    #[arg(value_parser = parse::name(), conflicts_with_all = ["prefix", "all_namespaces"])]
    name: Option<String>,
    #[command(flatten)]
    selection: Selection,
    /// The most waiters of a queue, or the most queues, to print: 1 to 1000.
    #[arg(long, default_value = "100", value_parser = parse::limit(LIMIT_MAX))]
    limit: u64,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn queue(args: &Queue) -> Result<Exit, Failure> {
    match &args.name {
        Some(name) => show_waiters(args, name)?,
        None => show_queues(args)?,
    }
    Ok(Exit::Done)
}

fn show_waiters(args: &Queue, name: &str) -> Result<(), Failure> {
    let namespace = args.cluster.namespace.clone();
    let call = Call::Queue(GetQueue { namespace, name: name.to_owned(), limit: Some(args.limit) });
    let Reply::Queue(queue) = args.cluster.call(call)? else { return Err(unexpected_reply()) };
    let contention = LeaseContention {
        queue: Some(Waiters { waiters: queue.waiters.clone(), total: queue.total }),
        pool: queue.pool.clone().map(Pool::from),
    };
    let (format, rows) = (args.json.format(), contention.waiter_rows());
    if let (Format::Table, Some(pool)) = (format, &contention.pool) {
        say(summary(name, pool));
    }
    if format == Format::Table && rows.is_empty() {
        say(format!("found no waiters for {}", quoted(name)));
        return Ok(());
    }
    print(format, &WAITER_TITLES, &rows, &queue)?;
    report_omitted(args, rows.len(), contention.total().unwrap_or_default(), "waiters");
    Ok(())
}

fn show_queues(args: &Queue) -> Result<(), Failure> {
    let (namespace, prefix) = (args.selection.namespace(&args.cluster)?, args.selection.prefix.clone());
    let call = Call::Queues(ListQueues { namespace, prefix, standbys: false, limit: Some(args.limit) });
    let Reply::Queues(found) = args.cluster.call(call)? else { return Err(unexpected_reply()) };
    let rows: Vec<_> = found.queues.iter().map(|it| args.selection.row(&it.namespace, row(it))).collect();
    print(args.json.format(), &args.selection.titles(&TITLES), &rows, &found)?;
    report_omitted(args, rows.len(), found.total, "queues");
    if found.truncated {
        say("the leader has too many queues to examine them all; give one namespace and a longer --prefix");
    }
    Ok(())
}

fn row(queue: &QueueSummary) -> Vec<String> {
    vec![
        queue.name.clone(),
        queue.waiters.to_string(),
        waited(&queue.first),
        queue.first.holder.clone(),
        cell(queue.holder.as_ref()),
        cell(queue.slots.map(|slots| format!("{}/{slots}", queue.held))),
    ]
}

fn report_omitted(args: &Queue, shown: usize, total: u64, noun: &str) {
    if (shown as u64) < total {
        let remedy = if args.limit < LIMIT_MAX { "; a higher --limit shows more" } else { "" };
        say(format!("showing {shown} of {total} {noun}{remedy}"));
    }
}
