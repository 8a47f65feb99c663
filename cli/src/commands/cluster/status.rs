//! `tenure status`: the health and the figures of all members.

mod activity;
mod view;

use std::time::Duration;

use api::wire::{Overview, Severity};
use clap::Args;
use command::connect::{AdminArgs, ClusterArgs, runtime};
use command::exit::{Exit, Failure};
use command::output::{self, Format, PipeState, Table, say, write_out, write_stream};
use command::parse;

use activity::Activity;

/// Moves the terminal's cursor to the top left, and erases the screen.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";

/// Show the health of the cluster, with one line for each member, and its problems.
///
/// The first member that responds asks all the others, so this also works without a leader. The
/// columns are: member, address, version, role, lag in log entries, free disk space, connections and
/// their limit, memory, time until a certificate expires, and health. In a pipe, stdout has only
/// these lines, and the problems go to stderr.
///
/// A terminal and --json also show how full the shared limits are, and the largest user of each.
///
/// The count of errors leaves out the refusals of a lease that is taken: held, queued, cooldown and
/// still_held.
///
/// Exits with 3 if the cluster cannot serve clients. Otherwise only --check changes the exit code.
#[derive(Debug, Args)]
pub(crate) struct Status {
    /// Repeat until interrupted, also through outages. With --json, print one line each time.
    #[arg(long)]
    watch: bool,
    /// Exit with 1 if a problem is open, as in `tenure problems`. A missing leader is one.
    #[arg(long, conflicts_with = "watch")]
    check: bool,
    /// The pause between two updates.
    #[arg(long, value_name = "TIME", default_value = "2s", requires = "watch", value_parser = parse::timeout())]
    interval: Duration,
    #[command(flatten)]
    admin: AdminArgs,
}

pub(crate) fn status(args: &Status) -> Result<Exit, Failure> {
    if args.watch {
        args.admin.cluster.warn_of_expiry();
        return runtime()?.block_on(watch(args));
    }
    let overview = runtime()?.block_on(fetch(&args.admin.cluster))?;
    show(args.admin.json.format(), &overview, None)?;
    if args.check {
        let list = overview.problems.ok_or_else(|| {
            Failure::unavailable("this member or its leader keeps no list of problems; finish the upgrade")
        })?;
        if list.total > 0 {
            return Ok(Exit::Refused);
        }
    }
    Ok(if overview.status.health == Severity::Critical { Exit::Unavailable } else { Exit::Done })
}

async fn watch(args: &Status) -> Result<Exit, Failure> {
    let (format, mut previous) = (args.admin.json.format(), None);
    loop {
        let fetched = fetch(&args.admin.cluster).await;
        if format == Format::Table {
            write_out(CLEAR_SCREEN.as_bytes())?;
        }
        let pipe = match &fetched {
            Ok(status) => show(format, status, previous.as_ref())?,
            Err(failure) if failure.exit == Exit::Unavailable => show_outage(format, failure)?,
            Err(failure) => return Err(failure.clone()),
        };
        if pipe == PipeState::Closed {
            return Ok(Exit::Done);
        }
        previous = fetched.ok();
        tokio::time::sleep(args.interval).await;
    }
}

pub(super) async fn fetch(cluster: &ClusterArgs) -> Result<Overview, Failure> {
    let body = cluster.download("/v1/status").await.map_err(|failure| {
        if failure.code == api::wire::Code::NotFound.as_str() {
            failure.with_message(
                "the member has no `/v1/status`. If a proxy is in between, let it remove the path prefix",
            )
        } else {
            failure
        }
    })?;
    serde_json::from_slice(&body).map_err(|error| {
        Failure::unavailable(format!(
            "the response is not a status ({error}); check that {} is the client port of a Tenure member",
            cluster.endpoints()
        ))
    })
}

fn show(format: Format, overview: &Overview, previous: Option<&Overview>) -> std::io::Result<PipeState> {
    let (status, previous) = (&overview.status, previous.map(|previous| &previous.status));
    let rows: Vec<_> = status.members.iter().map(view::row).collect();
    let mut text = output::text(format, &view::TITLES, &rows, overview)?;
    let problems = view::problems(overview);
    match format {
        Format::Table => {
            let (summary, timing) =
                (view::summary(overview), view::timing(&overview.timing).unwrap_or_default());
            let backup = overview.backup_age_ms.map(view::backup).unwrap_or_default();
            text = format!("{summary}\n{}\n{timing}{backup}\n{text}", Activity::new(status, previous));
            let limits: Vec<_> =
                overview.limits.iter().filter(|it| it.used > 0).map(view::limit_row).collect();
            if !limits.is_empty() {
                text += &format!("\n{}", Table::new(&view::LIMIT_TITLES).format(&limits));
            }
            if !problems.is_empty() {
                text += &format!("\n{problems}");
            }
        }
        Format::Plain => problems.lines().for_each(say),
        Format::Json => {}
    }
    write_stream(&text)
}

fn show_outage(format: Format, failure: &Failure) -> std::io::Result<PipeState> {
    say(failure);
    if format == Format::Json { write_stream(&(failure.body()? + "\n")) } else { Ok(PipeState::Open) }
}
