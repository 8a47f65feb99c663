//! `tenure bench`. The benchmarks and their parameters are in the crate `loadtest`.

mod servers;

use std::fmt::Display;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use loadtest::RunError;
use loadtest::bench::{
    Report, ServerOptions, bulk, claim, conditions, expiry, extend, failover, growth, guard, handover, hold,
    memory, million, overload, storm,
};
use serde::Serialize;

use self::servers::{ClusterArgs, ServerArgs, ServerFlags, TlsArg, WithTarget};
use super::{JsonOutput, first_signal};
use crate::exit::{Exit, Failure};
use crate::output::{say, write_out};

/// Benchmark one property of the service; results are checked for correctness.
#[derive(Debug, Args)]
pub(crate) struct Bench {
    #[command(subcommand)]
    benchmark: Benchmark,
}

#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Measure the time from a release until the next waiter's grant, and until its confirmation.
    Handover(Invocation<handover::Handover, ServerArgs>),
    /// Measure how leader crashes or waves of reconnects affect holders, on a temporary cluster.
    ///
    /// With --api etcd, measure instead how long an abandoned lease lasts across a leader change.
    Failover(Invocation<failover::Failover, ClusterArgs>),
    /// Measure how late leases expire, one at a time and many at once.
    ///
    /// With --api etcd, measure when the keys of many leases with one deadline are gone.
    Expiry(Invocation<expiry::Expiry, ServerArgs>),
    /// Measure extends per second and the server cost of one extend.
    ///
    /// Each holder extends its leases in turn, with one request in flight.
    Extend(Invocation<extend::Extend, ServerArgs>),
    /// Measure claims per second and the server cost of one claim.
    ///
    /// Each holder claims new leases, with one request in flight.
    Claim(Invocation<claim::Claim, ServerArgs>),
    /// Measure the server cost of holding leases: CPU time, disk syncs and bytes written.
    ///
    /// The client keeps each lease alive in the background, as in a real program. With --leases 1
    /// --ttl 3600, this is the cost of an idle cluster. Runs on temporary servers.
    Hold(Invocation<hold::Hold, ClusterArgs>),
    /// Measure a fleet that starts all at once.
    ///
    /// Reports the time until every lease is held, the latency of claims and extends during and after
    /// the start, and the servers' resource use.
    Storm(Invocation<storm::Storm, WithTarget<ServerArgs>>),
    /// Measure extends per second when each frame extends many leases, with a result for each.
    Bulk(Invocation<bulk::Bulk, ServerArgs>),
    /// Measure server memory per connection and per lease, on a temporary cluster.
    Memory(Invocation<memory::Memory, WithTarget<TlsArg>>),
    /// Measure extends while claims arrive at three times the cluster's capacity.
    ///
    /// Also checks that the excess claims get a response in time.
    Overload(Invocation<overload::Overload, ServerArgs>),
    /// Measure how cost grows with the number of leases and connections.
    ///
    /// Reports the latency and CPU cost of an extend at 1,000 leases, 10,000 leases and so on. Also
    /// reports memory per lease, and per connection with and without TLS. Runs on temporary clusters.
    Growth(GrowthArgs),
    /// Measure snapshots, mass expiry and restart with a million leases.
    ///
    /// Reports the latency of extends during snapshots and while all leases expire at once, and the
    /// restart time of a member. Runs on a temporary cluster and takes several minutes.
    Million(Invocation<million::Million, TlsArg>),
    /// Measure elections, lost leases and failover on slow networks, hosts and disks.
    ///
    /// Runs Tenure on Raft, Tenure on PostgreSQL and etcd with their default settings, each on a
    /// temporary cluster for each condition. Times in the names of conditions are milliseconds. All
    /// conditions take about two and a half hours, unless --parallel runs several at once.
    Conditions(ConditionsArgs),
    /// Compare two tenure binaries, and report what became slower.
    ///
    /// Counts each binary's instructions for fixed workloads with valgrind, and then times both in
    /// alternating rounds. Takes about two minutes with release builds. Exits with 1 if NEW is
    /// slower than OLD by more than the threshold; a time must also exceed its noise.
    Guard(GuardArgs),
}

pub(crate) fn bench(args: &Bench) -> Result<Exit, Failure> {
    match &args.benchmark {
        Benchmark::Handover(args) => args.run(handover::measure),
        Benchmark::Failover(args) => args.run(failover::measure),
        Benchmark::Expiry(args) => args.run(expiry::measure),
        Benchmark::Extend(args) => args.run(extend::measure),
        Benchmark::Claim(args) => args.run(claim::measure),
        Benchmark::Hold(args) => args.run(hold::measure),
        Benchmark::Storm(args) => args.run(storm::measure),
        Benchmark::Bulk(args) => args.run(bulk::measure),
        Benchmark::Memory(args) => args.run(memory::measure),
        Benchmark::Overload(args) => args.run(overload::measure),
        Benchmark::Growth(args) => args.run(),
        Benchmark::Million(args) => args.run(million::measure),
        Benchmark::Conditions(args) => args.run(),
        Benchmark::Guard(args) => args.run(),
    }
}

/// The command line of a benchmark with parameters `P`.
#[derive(Debug, Args)]
#[command(mut_arg("members", servers::members))]
struct Invocation<P: Args, S: Args> {
    #[command(flatten)]
    parameters: P,
    #[command(flatten)]
    servers: S,
    #[command(flatten)]
    output: OutputArgs,
}

impl<P: Args + Copy + Display + Serialize, S: ServerFlags> Invocation<P, S> {
    fn run(&self, measure: fn(P, &ServerOptions) -> Result<Report<P>, RunError>) -> Result<Exit, Failure> {
        let options = self.servers.resolve()?;
        self.output.run(|| measure(self.parameters, &options))?;
        Ok(Exit::Done)
    }
}

#[derive(Debug, Args)]
struct GrowthArgs {
    #[command(flatten)]
    parameters: growth::Growth,
    /// Write an SVG chart of each figure to DIR, replacing existing charts.
    #[arg(long, value_name = "DIR")]
    charts: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

impl GrowthArgs {
    fn run(&self) -> Result<Exit, Failure> {
        // Check this first, because the run takes minutes.
        if let Some(folder) = self.charts.as_deref().filter(|folder| !folder.is_dir()) {
            let folder = folder.display();
            return Err(Failure::usage(format!("--charts {folder} is not a folder; create it first")));
        }
        self.output.run(|| {
            let report = growth::measure(self.parameters)?;
            if let Some(folder) = &self.charts {
                growth::charts(&report)
                    .iter()
                    .try_for_each(|(file, chart)| chart.save(&folder.join(file)))?;
            }
            Ok(report)
        })?;
        Ok(Exit::Done)
    }
}

#[derive(Debug, Args)]
struct ConditionsArgs {
    #[command(flatten)]
    parameters: conditions::Conditions,
    #[command(flatten)]
    output: OutputArgs,
}

impl ConditionsArgs {
    fn run(&self) -> Result<Exit, Failure> {
        let signal = first_signal();
        let results =
            self.output.run(|| conditions::measure(&self.parameters, say, || signal.get().is_some()))?;
        Ok(match signal.get() {
            Some(signal) => Exit::Signal(*signal),
            None if results.is_complete() => Exit::Done,
            None => Exit::Unavailable,
        })
    }
}

#[derive(Debug, Args)]
struct GuardArgs {
    #[command(flatten)]
    parameters: guard::Guard,
    #[command(flatten)]
    output: OutputArgs,
}

impl GuardArgs {
    fn run(&self) -> Result<Exit, Failure> {
        let report = self.output.run(|| guard::measure(&self.parameters, say))?;
        Ok(if report.passed { Exit::Done } else { Exit::Refused })
    }
}

/// The `--json FILE` flag.
#[derive(Debug, Args)]
struct OutputArgs {
    /// Write the results as JSON to FILE. With "-", JSON goes to stdout and the text to stderr.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

impl OutputArgs {
    /// Measures, and prints and returns the report.
    fn run<R: Display + Serialize>(
        &self,
        measure: impl FnOnce() -> Result<R, RunError>,
    ) -> Result<R, Failure> {
        let mut json = JsonOutput::open(self.json.as_deref())?;
        let report = measure()?;
        json.write(&report)?;
        if json.is_stdout() {
            say(&report);
        } else {
            write_out(format!("{report}\n").as_bytes())?;
        }
        Ok(report)
    }
}
