//! `tenure doctor`: gets the measurements of a member's machine, and prints their evaluation.

mod checks;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use api::wire::Severity;
use clap::Args;
use command::connect::{AdminArgs, ClusterArgs, runtime};
use command::exit::{Exit, Failure, escaped};
use command::output::{print, say};
use command::parse;
use member::config::Flags;
use serde::Serialize;
use server::Diagnostics;

use crate::commands::setup::serve;
use checks::Finding;

const TITLES: &[&str] = &["CHECK", "RESULT", "FINDING"];
/// The shortest ttl that the documentation recommends. It is assumed if no lease is held.
const TTL_DEFAULT_MS: u64 = 5_000;
/// The search for the shortest ttl reads at most this many pages of [`PAGE`] leases.
const PAGES_MAX: u64 = 100;
const PAGE: u64 = 1_000;

/// Check a member's machine, and name the remedy for each problem.
///
/// Checks the limit on open files, somaxconn, the disk's sync time and free space, the clock, the
/// certificates, the database, and the connections to and from each other member. The first member
/// in --endpoints that responds is checked, even without a leader. For a member that does not run,
/// use --config on its machine.
///
/// Columns: CHECK; RESULT (ok, unknown, warning or critical); FINDING (with the remedy). Exits with 1
/// if any result is a warning or critical.
#[derive(Debug, Args)]
pub(crate) struct Doctor {
    /// Check this machine against a configuration file, instead of asking a running member.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The shortest ttl that the disk must support [default: the shortest in use, or else 5s].
    #[arg(long, value_name = "TIME", value_parser = parse::ttl())]
    ttl: Option<Duration>,
    #[command(flatten)]
    admin: AdminArgs,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct DoctorOutput {
    member: Option<String>,
    ttl_ms: u64,
    findings: Vec<Finding>,
}

pub(crate) fn doctor(args: &Doctor) -> Result<Exit, Failure> {
    let (cluster, mut ttl_ms) = (&args.admin.cluster, args.ttl.map(|ttl| ttl.as_millis() as u64));
    let machine = if args.config.is_some() {
        Diagnostics::of_config(&serve::load(&Flags { config: args.config.clone(), ..Flags::default() })?)
    } else {
        runtime()?.block_on(fetch(cluster))?
    };
    if args.config.is_none() && ttl_ms.is_none() {
        ttl_ms = runtime()?.block_on(shortest_ttl_ms(cluster)).unwrap_or_else(|failure| {
            say(format!("the ttls in use are unknown, so give --ttl: {}", escaped(&failure.message)));
            None
        });
    }
    let ttl_ms = ttl_ms.unwrap_or(TTL_DEFAULT_MS);
    let findings = checks::evaluate(&machine, ttl_ms);
    let rows: Vec<_> = findings.iter().map(row).collect();
    let problems = findings.iter().filter(|finding| finding.severity >= Severity::Warning).count();
    let subject = machine.member.as_ref().map_or("this machine".to_owned(), |id| format!("member {id}"));
    print(
        args.admin.json.format(),
        TITLES,
        &rows,
        &DoctorOutput { member: machine.member, ttl_ms, findings },
    )?;
    say(format!("{}: {problems} of {} checks found a problem", escaped(&subject), rows.len()));
    Ok(if problems == 0 { Exit::Done } else { Exit::Refused })
}

fn row(finding: &Finding) -> Vec<String> {
    let remedy = finding.remedy.as_ref().map(|remedy| format!("; {remedy}")).unwrap_or_default();
    vec![
        finding.check.to_owned(),
        finding.severity.as_str().to_owned(),
        format!("{}{remedy}", finding.message),
    ]
}

async fn fetch(cluster: &ClusterArgs) -> Result<Diagnostics, Failure> {
    let alternative = "run `tenure doctor --config FILE` on the member's machine";
    let body = cluster.download("/v1/diagnostics").await.map_err(|failure| {
        if failure.exit == Exit::Unavailable {
            let message = format!("{}; or {alternative}", failure.message);
            failure.with_message(message)
        } else {
            failure
        }
    })?;
    serde_json::from_slice(&body).map_err(|error| {
        Failure::unavailable(format!(
            "the response cannot be read ({error}); check --endpoints, or {alternative}"
        ))
    })
}

/// The shortest ttl among the held leases. Stale reads are enough, and need no leader.
async fn shortest_ttl_ms(cluster: &ClusterArgs) -> Result<Option<u64>, Failure> {
    let session = cluster.connect().await?;
    let (mut shortest, mut after) = (None, None);
    for _ in 0..PAGES_MAX {
        let page = session
            .list(api::wire::List { limit: Some(PAGE), after, stale: true, ..api::wire::List::default() })
            .await?;
        let ttls = page.leases.iter().filter_map(|lease| Some(lease.held.as_ref()?.ttl_ms));
        shortest = ttls.chain(shortest).min();
        after = page.next;
        if after.is_none() {
            return Ok(shortest);
        }
    }
    say(format!(
        "only the first {} leases were read; give --ttl if others have a shorter ttl",
        PAGES_MAX * PAGE
    ));
    Ok(shortest)
}
