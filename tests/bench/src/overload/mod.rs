//! Measures how holders fare while a cluster receives three times the load that it can handle.
//!
//! ```text
//!   holders   extend each lease on schedule ───────────────────────────────────────────▶
//!   flood               closed loop │ open loop at three times that rate │
//!             ├ before ┤            ├────────────── during ──────────────┤ 30 s ├ after ┤
//! ```
//!
//! The holders run an open loop: each extend is timed from when it was due, however late the
//! previous response was.
//!
//! The *flood* claims new leases in bulk frames. Their ttl is short, which bounds the table. A
//! closed loop first finds the saturation rate. An open loop then sends claims at three times that
//! rate, without retries, and times each from when it was sent. On a machine shared with the
//! servers, the flood may fall short. `offered_per_s` is the achieved rate.
//!
//! The benchmark checks that each extend returns its own grant, and that the service lists every
//! lease under its token at the end. Every claim must be answered or counted as timed out, and no
//! token may be granted twice.

mod flood;
mod holders;

use std::fmt;
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use loadtest::latency::Latencies;
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::deployment::Deployment;
use loadtest::target::Contender;
use loadtest::{RunError, broken, on_one_thread};
use serde::Serialize;

use self::flood::{Flood, FloodResults};
use self::holders::{ExtendSample, Holders};
use super::closed_loop::Service;
use super::cost::Cost;
use super::rounds::{Round, percentile_names};
use super::tenure::Tenure;
use super::{Figure, Report, count, raise_file_limit};

/// The offered load, as a multiple of the saturation rate.
const OVERLOAD_FACTOR: f64 = 3.0;
/// How long the saturation rate is measured, after one second of warm-up.
const SATURATES_IN: Duration = Duration::from_secs(5);
/// How long extends are measured before the overload, and again after it.
const QUIET: Duration = Duration::from_secs(5);

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Overload {
    /// Number of held leases.
    #[arg(long, value_name = "N", default_value = "4000", value_parser = count(1..=1_000_000))]
    pub(crate) leases: usize,
    /// Number of holders, each with its own connection.
    #[arg(long, value_name = "N", default_value = "200", value_parser = count(1..=1_000_000))]
    pub(crate) holders: usize,
    /// The ttl in seconds. Leases are extended after about a third of it.
    #[arg(long = "ttl", value_name = "N", default_value = "15", value_parser = value_parser!(u64).range(1..=3_600))]
    pub(crate) ttl_s: u64,
    /// Number of connections that send claims.
    #[arg(long, value_name = "N", default_value = "128", value_parser = count(1..=1_000))]
    pub(crate) claimers: usize,
    /// Number of claims per frame.
    #[arg(long, value_name = "N", default_value = "50", value_parser = count(1..=1_000))]
    pub(crate) frame: usize,
    /// Length of the overload in seconds.
    #[arg(long, value_name = "N", default_value = "120", value_parser = value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,
    /// Seconds to wait after the overload before measuring extends again.
    #[arg(long = "settle", value_name = "N", default_value = "30", value_parser = value_parser!(u64).range(..=3_600))]
    pub(crate) settle_s: u64,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3")]
    pub(crate) members: u64,
}

impl fmt::Display for Overload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Overload { leases, holders, claimers, seconds, .. } = self;
        write!(
            f,
            "{leases} leases kept by {holders} holders, while {claimers} connections claim at \
             {OVERLOAD_FACTOR} times the saturation rate for {seconds} s"
        )
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(mut overload: Overload, options: &ServerOptions) -> Result<Report<Overload>, RunError> {
    overload.holders = overload.holders.min(overload.leases);
    raise_file_limit(overload.holders + overload.claimers)?;
    let deployment = Deployment::find(options, overload.members)?;
    if deployment.connector.endpoints.iter().any(tenure_client::Endpoint::is_tls) {
        return Err(RunError::Invalid(
            "the overload benchmark needs plain connections: omit --tls and https://".into(),
        ));
    }
    let prefix = super::prefix("overload");
    let holders = Holders::start(&deployment.connector, overload, format!("{prefix}kept/"))?;
    let before = quiet();
    let flood = Flood {
        connector: deployment.connector.clone(),
        claimers: overload.claimers,
        frame: overload.frame,
        prefix,
    };
    let saturates_at = flood.saturate(SATURATES_IN)?;
    let cost = Cost::of(&deployment.pids());
    let begun = Instant::now();
    let offered = flood.offer(saturates_at * OVERLOAD_FACTOR, Duration::from_secs(overload.seconds))?;
    let during = (begun, Instant::now());
    let flooded = Cost::of(&deployment.pids());
    std::thread::sleep(Duration::from_secs(overload.settle_s));
    let after = quiet();
    let results = holders.stop()?;
    let held = on_one_thread(Tenure::at(&deployment).held(&results.prefix))?;

    let wrong =
        results.held_leases.iter().filter(|(name, token)| held.get(name) != Some(token)).count() as u64;
    let mut round = Round {
        lost: results.lost.max(wrong),
        errors: results.errors + offered.failed,
        why: results.why.or_else(|| offered.why.clone()),
        leases_checked: results.held_leases.len() as u64,
        ..Round::default()
    };
    round.add("saturates_at_per_s", Figure::Number(saturates_at));
    round.add_percentiles(percentile_names!("before_"), &latencies(&results.extends, before));
    round.add_percentiles(percentile_names!("extend_"), &latencies(&results.extends, during));
    round.add_percentiles(percentile_names!("after_"), &latencies(&results.extends, after));
    add_offered(&mut round, &offered);
    if let (Some(cost), Some(flooded)) = (cost, flooded) {
        round.add("server_cpu_s", Figure::Number(flooded.cpu_since(&cost).as_secs_f64()));
        round.add_memory(&flooded);
    }
    report(overload, &deployment, round, &offered)
}

fn report(
    overload: Overload,
    deployment: &Deployment,
    round: Round,
    offered: &FloodResults,
) -> Result<Report<Overload>, RunError> {
    let distinct = offered.distinct_tokens();
    if distinct != offered.done() {
        return Err(broken(format!(
            "{} granted claims have only {distinct} distinct tokens",
            offered.done()
        )));
    }
    let rounds = super::rounds::alternate(1, &[Contender::Tenure], |_| Ok(round.clone()))?;
    let mut report =
        rounds.report("overload", overload, deployment.environment(), "each extend returned its own grant");
    report.checked.push(format!("{distinct} claims were granted, each with a distinct token"));
    Ok(report)
}

/// Waits while only the holders run, and returns that interval.
fn quiet() -> (Instant, Instant) {
    let begun = Instant::now();
    std::thread::sleep(QUIET);
    (begun, Instant::now())
}

/// The latencies of the extends that were due in an interval.
fn latencies(extends: &[ExtendSample], (from, until): (Instant, Instant)) -> Latencies {
    let mut times = Latencies::default();
    let due = extends.iter().filter(|extended| from <= extended.due && extended.due < until);
    due.for_each(|extended| times.record(extended.took));
    times
}

fn add_offered(round: &mut Round, offered: &FloodResults) {
    round.add("offered_per_s", Figure::Number(offered.per_s()));
    round.add("claims_done", Figure::Count(offered.done()));
    round.add("claims_overloaded", Figure::Count(offered.overloaded));
    round.add("claims_timed_out", Figure::Count(offered.timed_out));
    round.add("refused_too_late", Figure::Count(offered.too_late));
    round.add("refused_without_when", Figure::Count(offered.without_retry_after));
    round.add_percentiles(percentile_names!("refusal_"), &offered.refusals);
    round.add_percentiles(percentile_names!("claim_"), &offered.claims);
}
