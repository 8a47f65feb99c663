//! `tenure get`, `list` and `count`.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{Count as CountCall, Counted, Get as GetCall, Lease, List as ListCall, Search};
use clap::Args;
use command::connect::{NamespaceArgs, runtime, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{Format, JsonFlag, cell, format_millis, print, say, write_out};
use command::parse;
use serde::Serialize;
use tenure_client::Session;

use super::contention::{LeaseContention, Pool, Reader};
use super::lease_row::{STATE, key_lines, lease_row};
use super::listing::Listing;
use super::queue_view::summary;
use crate::pages::{for_each_page, report_stale};
use crate::selection::{self, Selection};

const TITLES: &[&str] = &["NAME", "TOKEN", "HOLDER", "REMAINING", "STATE", "VALUE", "HELD FOR", "WAITERS"];

/// Show one lease or pool.
///
/// Columns: NAME; TOKEN; HOLDER (in a cooldown, the only holder that may claim); REMAINING (time
/// until the grant or cooldown ends); STATE; VALUE (set by the holder); HELD FOR (time since the
/// grant began); WAITERS. A dash means no value. Piped output is tab-separated, without a header.
///
/// STATE is free, held, unconfirmed (the holder must extend it first), ending (revoked) or
/// cooldown. For a pinned lease it names the owners of the pins.
///
/// A terminal also shows the first waiters. For the name of a pool, it shows the state `pool` and the
/// held slots. In a pipe, the row describes the lease with that name, and stderr describes the pool.
/// For a lease of etcd's clients, a terminal and --json also show the first keys.
#[derive(Debug, Args)]
pub(crate) struct Get {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    #[command(flatten)]
    columns: Columns,
    #[command(flatten)]
    consistency: StaleFlag,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// The optional columns. Scripts rely on VALUE being the last column in a pipe.
#[derive(Debug, Args)]
struct Columns {
    /// Include the column HELD FOR in piped output. A terminal always shows it.
    #[arg(long)]
    held_for: bool,
    /// Include the column WAITERS in piped output. A terminal always shows it.
    #[arg(long)]
    waiters: bool,
}

impl Columns {
    /// The row of `lease`, with the optional columns that are shown.
    fn row(&self, lease: &Lease, waiters: Option<u64>, format: Format) -> Vec<String> {
        let mut row = lease_row(lease);
        if self.held_for || format == Format::Table {
            row.push(cell(lease.held.as_ref().and_then(|held| held.held_for_ms).map(format_millis)));
        }
        if self.shows_waiters(format) {
            row.push(cell(waiters));
        }
        row
    }

    fn shows_waiters(&self, format: Format) -> bool {
        self.waiters || format != Format::Plain
    }
}

/// A lease in the output of `--json`.
#[derive(Serialize)]
struct LeaseJson<'a> {
    #[serde(flatten)]
    lease: &'a Lease,
    /// Absent if there are none, or if their number is unknown.
    #[serde(skip_serializing_if = "is_zero_or_unknown")]
    waiters: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pool: Option<&'a Pool>,
}

fn is_zero_or_unknown(count: &Option<u64>) -> bool {
    count.is_none_or(|count| count == 0)
}

/// The `--stale` flag.
#[derive(Debug, Args)]
struct StaleFlag {
    /// Read the contacted member's local state, which needs no quorum but may be out of date.
    /// Prints the member's id and the time since its last contact with the leader on stderr.
    #[arg(long)]
    stale: bool,
}

/// The flags that select leases.
#[derive(Debug, Args)]
struct Filter {
    #[command(flatten)]
    selection: Selection,
    /// Only leases with this holder.
    #[arg(long, value_parser = parse::identity_name("give a holder with --holder, or omit the flag to include all holders"))]
    holder: Option<String>,
}

/// List leases, ordered by namespace and name.
///
/// Columns: NAMESPACE (only with --all-namespaces); NAME; TOKEN; HOLDER (in a cooldown, the only
/// holder that may claim); REMAINING (time until the grant or cooldown ends); STATE; VALUE (set by
/// the holder); HELD FOR (time since the grant began); WAITERS (for a slot, also those of its
/// pool). A dash means no value. Piped output is tab-separated, without a header.
///
/// STATE is free, held, unconfirmed (the holder must extend it first), ending (revoked) or
/// cooldown. For a pinned lease it names the owners of the pins.
///
/// Leases are printed as they are read. Unless the exit code is 0, the list may be incomplete.
#[derive(Debug, Args)]
pub(crate) struct List {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    columns: Columns,
    #[command(flatten)]
    consistency: StaleFlag,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Count the leases that are held.
///
/// Leases in a cooldown also count towards the namespace's limit. Their number is on stderr, or with
/// --json in `cooldowns`.
#[derive(Debug, Args)]
pub(crate) struct Count {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    consistency: StaleFlag,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn get(args: &Get) -> Result<Exit, Failure> {
    let call = GetCall {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        stale: args.consistency.stale,
    };
    let (format, patience) = (args.json.format(), args.cluster.patience);
    let (lease, contention) = runtime()?.block_on(async {
        let session = args.cluster.connect().await?;
        let reply = session.execute(Call::Get(call), patience).await?;
        let Reply::Lease(lease) = reply else { return Err(unexpected_reply()) };
        let contention = if args.columns.shows_waiters(format) || lease.held.is_none() {
            let reader = Reader::new(&session, patience);
            let mut contention = reader.contention(&lease, args.consistency.stale).await;
            if let (Format::Table, Some(pool)) = (format, &mut contention.pool) {
                reader.complete_shares(&lease, pool).await;
            }
            contention
        } else {
            LeaseContention::default()
        };
        let is_in_use = lease.held.is_some()
            || lease.cooldown.is_some()
            || !lease.pins.is_empty()
            || contention.pool.is_some();
        if !is_in_use && lease.last_end.is_none() {
            selection::explain_nothing_found("such lease", &args.cluster).await;
        }
        Ok((lease, contention))
    })?;
    report_stale(lease.stale);
    if let Some(left) = lease.grants_paused_ms {
        say(command::wait_notice::describe_pause(left));
    }
    let (waiters, pool) = (contention.total(), contention.pool.as_ref());
    let mut row = args.columns.row(&lease, waiters, format);
    match (format, pool) {
        (Format::Table, Some(_)) if row[STATE] == "free" => row[STATE] = "pool".to_owned(),
        // Scripts rely on the one row, which describes the lease with the pool's name.
        (Format::Plain, Some(pool)) => say(summary(&lease.name, pool)),
        _ => {}
    }
    print(format, TITLES, &[row], &LeaseJson { lease: &lease, waiters, pool })?;
    if format == Format::Table {
        if let Some(keys) = &lease.keys {
            write_out(key_lines(keys).as_bytes())?;
        }
        write_out(contention.details(&lease.name).as_bytes())?;
    }
    Ok(Exit::Done)
}

pub(crate) fn list(args: &List) -> Result<Exit, Failure> {
    let (selection, format) = (&args.filter.selection, args.json.format());
    let call = ListCall {
        namespace: selection.namespace(&args.cluster)?,
        prefix: selection.prefix.clone(),
        holder: args.filter.holder.clone(),
        stale: args.consistency.stale,
        ..ListCall::default()
    };
    let row = |it: &LeaseJson<'_>| {
        selection.row(&it.lease.namespace, args.columns.row(it.lease, it.waiters, format))
    };
    let (mut listing, mut counts) = (Listing::new(format, &selection.titles(TITLES)), None);
    let listed = for_each_page(&args.cluster, call.clone(), async |session, leases| {
        // After the first page, so that a list without a quorum fails as soon as any other read.
        if counts.is_none() && !leases.is_empty() && args.columns.shows_waiters(format) {
            counts = Some(Reader::new(session, args.cluster.patience).counts(&call).await);
        }
        let waiters = |lease| counts.as_ref()?.of(lease);
        let items = leases.iter().map(|lease| LeaseJson { lease, waiters: waiters(lease), pool: None });
        Ok(listing.print(&items.collect::<Vec<_>>(), row)?)
    });
    if let Err(failure) = listed {
        listing.abort();
        return Err(failure);
    }
    if !listing.is_started && call.namespace.is_some() {
        runtime()?.block_on(selection::explain_nothing_found("matching leases", &args.cluster));
    }
    listing.finish()?;
    Ok(Exit::Done)
}

pub(crate) fn count(args: &Count) -> Result<Exit, Failure> {
    let call = CountCall {
        namespace: args.filter.selection.namespace(&args.cluster)?,
        prefix: args.filter.selection.prefix.clone(),
        holder: args.filter.holder.clone(),
        stale: args.consistency.stale,
    };
    let output = runtime()?.block_on(async {
        let session = args.cluster.connect().await?;
        let counted = session.count(call.clone()).await?;
        Ok::<_, Failure>(CountJson { counted, cooldowns: count_cooldowns(&session, call, args).await })
    })?;
    report_stale(output.counted.stale);
    if let Some(cooldowns @ 1..) = output.cooldowns
        && !args.json.json
    {
        say(format!("{cooldowns} more in cooldown; cooldowns count towards the namespace's limit"));
    }
    // A single number needs no header, even on a terminal.
    let format = if args.json.json { Format::Json } else { Format::Plain };
    print(format, &["HELD"], &[vec![output.counted.held.to_string()]], &output)?;
    Ok(Exit::Done)
}

/// The output of `count --json`.
#[derive(Serialize)]
struct CountJson {
    #[serde(flatten)]
    counted: Counted,
    #[serde(skip_serializing_if = "Option::is_none")]
    cooldowns: Option<u64>,
}

/// `None` if the server is too old or too busy to search, or if `count` selects a holder.
async fn count_cooldowns(session: &Session, count: CountCall, args: &Count) -> Option<u64> {
    let CountCall { namespace, prefix, holder: None, stale } = count else { return None };
    let state = Some("cooldown".to_owned());
    let search =
        Search { namespace, prefix, state, stale, markers: true, limit: Some(1), ..Search::default() };
    match session.execute(Call::Search(search), args.cluster.patience.min(Duration::from_secs(1))).await {
        Ok(Reply::Rows(page)) => Some(page.matches),
        _ => None,
    }
}
