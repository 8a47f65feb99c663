//! `tenure bench`: the flags of the benchmarks, which are implemented in the crate `loadtest`.

mod compare;
mod growth;
mod scale;

use std::fmt::Display;
use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use loadtest::RunError;
use loadtest::bench::expiry::{self, Expiry};
use loadtest::bench::failover::{self, Failover, Fault};
use loadtest::bench::handover::{self, Handover};
use loadtest::bench::{Protocol, Report, ServerOptions};
use loadtest::credential::Credential;
use serde::Serialize;

use super::{JsonOutput, TargetArg, tls_files};
use crate::credentials::CredentialArgs;
use crate::exit::{Exit, Failure};
use crate::output::{say, write_out};
use crate::parse::{self, Endpoints};

/// The default number of handovers. It is lower for long queues, which take long to fill.
const RUNS: u32 = 1_000;
const RUNS_OF_MANY: u32 = 200;
/// A queue with at least this many waiters counts as long.
const MANY: usize = 1_000;

/// Benchmark one property of the service; results are checked for correctness.
#[derive(Debug, Args)]
pub(crate) struct Bench {
    #[command(subcommand)]
    benchmark: Benchmark,
}

#[derive(Debug, Subcommand)]
enum Benchmark {
    Handover(HandoverArgs),
    Failover(FailoverArgs),
    Expiry(ExpiryArgs),
    Extend(compare::Extend),
    Claim(compare::Claim),
    Storm(compare::Storm),
    Bulk(scale::Bulk),
    Memory(scale::Memory),
    Overload(scale::Overload),
    Growth(growth::Growth),
    Million(scale::Million),
}

/// The servers to measure.
#[derive(Debug, Args)]
struct ServerArgs {
    /// Comma-separated server addresses: HOST:PORT, or https://HOST:PORT for TLS [default: start a
    /// temporary cluster].
    #[arg(long, value_parser = parse::endpoints())]
    endpoints: Option<Endpoints>,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Use TLS for the temporary cluster.
    #[arg(long, conflicts_with = "endpoints")]
    tls: bool,
}

impl ServerArgs {
    fn resolve(&self) -> Result<ServerOptions, Failure> {
        let Some(Endpoints(endpoints)) = &self.endpoints else {
            // Credentials in the environment are meant for other servers.
            return Ok(ServerOptions { tls: self.tls, ..ServerOptions::default() });
        };
        let trust = tls_files(&self.credentials, endpoints)?;
        let token = self.credentials.secret(endpoints)?.map(Credential);
        Ok(ServerOptions { endpoints: endpoints.clone(), trust, token, ..ServerOptions::default() })
    }
}

/// The `--target` flag.
#[derive(Debug, Args)]
struct Target {
    /// The protocol to use with the temporary cluster.
    #[arg(long, value_name = "PROTOCOL", default_value = "tenure")]
    target: TargetArg,
}

impl Target {
    fn protocol(&self) -> Protocol {
        match self.target {
            TargetArg::Tenure => Protocol::Session,
            TargetArg::Juju => Protocol::Juju,
        }
    }
}

/// The `--json FILE` flag.
#[derive(Debug, Args)]
struct OutputArgs {
    /// Write the results as JSON to FILE. With "-", JSON goes to stdout and the text to stderr.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

/// Measure the time from a release until the next waiter's grant, and until its confirmation.
#[derive(Debug, Args)]
struct HandoverArgs {
    /// Number of waiters in the queue at each release.
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    waiters: u32,
    /// Number of handovers [default: 1000, or 200 with 1000 or more waiters].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    runs: Option<u32>,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse::members(), conflicts_with = "endpoints")]
    members: u64,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// Measure how leader crashes or waves of reconnects affect holders, on a temporary cluster.
#[derive(Debug, Args)]
struct FailoverArgs {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "4000", value_parser = clap::value_parser!(u32).range(200..=100_000))]
    leases: u32,
    /// Clients per lease, each with its own connection: one holds it and the rest wait.
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=10))]
    holders: u32,
    /// The fault to inject.
    #[arg(long, default_value = "kill")]
    fault: FaultArg,
    /// Number of faults to inject. Each takes about six seconds, or as long as the reconnects need.
    #[arg(long, value_name = "N", default_value = "10", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    runs: u32,
    /// Number of members in the temporary cluster: 3, 5 or 7.
    #[arg(long, value_name = "N", default_value = "3", value_parser = parse::members())]
    members: u64,
    /// Use TLS for the temporary cluster.
    #[arg(long)]
    tls: bool,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FaultArg {
    /// Kill the leader and restart it.
    Kill,
    /// Disconnect a third of the waiters, which then reconnect.
    Reconnect,
}

/// Measure how late leases expire, one at a time and many at once.
#[derive(Debug, Args)]
struct ExpiryArgs {
    /// Number of leases that expire at once.
    #[arg(long, value_name = "N", default_value = "16000", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    leases: u32,
    /// Number of rounds.
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3", value_parser = parse::members(), conflicts_with = "endpoints")]
    members: u64,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn bench(args: &Bench) -> Result<Exit, Failure> {
    match &args.benchmark {
        Benchmark::Handover(args) => handover(args),
        Benchmark::Failover(args) => failover(args),
        Benchmark::Expiry(args) => expiry(args),
        Benchmark::Extend(args) => args.run(),
        Benchmark::Claim(args) => args.run(),
        Benchmark::Storm(args) => args.run(),
        Benchmark::Bulk(args) => args.run(),
        Benchmark::Memory(args) => args.run(),
        Benchmark::Overload(args) => args.run(),
        Benchmark::Growth(args) => args.run(),
        Benchmark::Million(args) => args.run(),
    }
}

fn handover(args: &HandoverArgs) -> Result<Exit, Failure> {
    let waiters = args.waiters as usize;
    let runs = args.runs.unwrap_or(if waiters < MANY { RUNS } else { RUNS_OF_MANY });
    let handover = Handover { waiters, runs, members: args.members };
    let at = args.servers.resolve()?;
    args.output.run(|| handover::measure(handover, &at))
}

fn failover(args: &FailoverArgs) -> Result<Exit, Failure> {
    let failover = Failover {
        fault: match args.fault {
            FaultArg::Kill => Fault::Kill,
            FaultArg::Reconnect => Fault::Reconnect,
        },
        leases: args.leases as usize,
        holders: args.holders as usize,
        runs: args.runs,
        members: args.members,
    };
    let at = ServerOptions { tls: args.tls, ..ServerOptions::default() };
    args.output.run(|| failover::measure(failover, &at))
}

fn expiry(args: &ExpiryArgs) -> Result<Exit, Failure> {
    let expiry = Expiry { leases: args.leases as usize, runs: args.runs, members: args.members };
    let at = args.servers.resolve()?;
    args.output.run(|| expiry::measure(expiry, &at))
}

impl OutputArgs {
    fn run<P: Display + Serialize>(
        &self,
        measure: impl FnOnce() -> Result<Report<P>, RunError>,
    ) -> Result<Exit, Failure> {
        let mut json = JsonOutput::open(self.json.as_deref())?;
        let report = measure()?;
        json.write(&report)?;
        if json.is_stdout() {
            say(&report);
        } else {
            write_out(format!("{report}\n").as_bytes())?;
        }
        Ok(Exit::Done)
    }
}
