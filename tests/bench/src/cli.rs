//! The command line.

use std::ffi::OsString;
use std::fmt::Display;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, Parser, Subcommand};
use command::exit::{Exit, Failure};
use command::output::{say, write_out};
use command::shell::{current_exe, quoted_path};
use loadtest::RunError;
use loadtest::flags::{JsonOutput, first_signal};
use loadtest::servers::cluster::ServerOptions;
use serde::Serialize;

use crate::binary::Binary;
use crate::report::Report;
use crate::server_flags::{ClusterArgs, ServerArgs, ServerFlags, TlsArg, WithTarget};
use crate::{claim, conditions, expiry, extend, failover, guard, handover, hold, memory, overload, storm};

/// Benchmark one property of Tenure; results are checked for correctness.
///
/// Temporary servers run the program in TENURE_BIN, or else the `tenure` in this program's folder.
#[derive(Debug, Parser)]
#[command(name = "tenure-bench", version, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    benchmark: Benchmark,
}

#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Measure the time from a release until the next waiter's grant, and until its confirmation.
    Handover(Invocation<handover::Handover, ServerArgs>),
    /// Measure how leader crashes or waves of reconnects affect holders, on a temporary cluster.
    Failover(Invocation<failover::Failover, ClusterArgs>),
    /// Measure how late leases expire, one at a time and many at once.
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
    /// Measure server memory per connection and per lease, on a temporary cluster.
    Memory(Invocation<memory::Memory, WithTarget<TlsArg>>),
    /// Measure extends while claims arrive at three times the cluster's capacity.
    ///
    /// Also checks that the excess claims get a response in time.
    Overload(Invocation<overload::Overload, ServerArgs>),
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
    /// Measure a lock through each client library, beside the libraries for etcd and Valkey.
    #[command(disable_help_flag = true)]
    Locks(ScriptArgs),
    /// Run the example jobs with Tenure, etcd3, kazoo and redis-py, and suspend a holder of each.
    #[command(disable_help_flag = true)]
    Peers(ScriptArgs),
}

pub(crate) fn run(cli: Cli) -> Result<Exit, Failure> {
    let path = match std::env::var_os("TENURE_BIN") {
        Some(path) => PathBuf::from(path),
        None => current_exe()?.with_file_name("tenure"),
    };
    let Binary { path: tenure, version, .. } = Binary::open("TENURE_BIN", &path)?;
    loadtest::process::use_program(PathBuf::from(&tenure), version.trim_start_matches("tenure ").to_owned());
    match &cli.benchmark {
        Benchmark::Handover(args) => args.run(handover::measure),
        Benchmark::Failover(args) => args.run(failover::measure),
        Benchmark::Expiry(args) => args.run(expiry::measure),
        Benchmark::Extend(args) => args.run(extend::measure),
        Benchmark::Claim(args) => args.run(claim::measure),
        Benchmark::Hold(args) => args.run(hold::measure),
        Benchmark::Storm(args) => args.run(storm::measure),
        Benchmark::Memory(args) => args.run(memory::measure),
        Benchmark::Overload(args) => args.run(overload::measure),
        Benchmark::Conditions(args) => args.run(Path::new(&tenure)),
        Benchmark::Guard(args) => args.run(),
        Benchmark::Locks(args) => args.run(&tenure, "locks/run", None),
        Benchmark::Peers(args) => args.run(&tenure, "../pytest", Some("peers")),
    }
}

/// The arguments of a benchmark that drives programs in other languages from Python.
#[derive(Debug, Args)]
struct ScriptArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl ScriptArgs {
    /// Replaces this process by a script of the checkout. Both paths are relative to this crate.
    fn run(&self, tenure: &str, script: &str, suite: Option<&str>) -> Result<Exit, Failure> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
        let script = folder.join(script);
        let mut command = Command::new(&script);
        command.args(suite.map(|suite| folder.join(suite))).args(&self.arguments).env("TENURE_BIN", tenure);
        Err(Failure::unavailable(format!("cannot run {}: {}", quoted_path(&script), command.exec())))
    }
}

/// The command line of a benchmark with parameters `P`.
#[derive(Debug, Args)]
#[command(mut_arg("members", crate::server_flags::members))]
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
struct ConditionsArgs {
    #[command(flatten)]
    parameters: conditions::Conditions,
    #[command(flatten)]
    output: OutputArgs,
}

impl ConditionsArgs {
    fn run(&self, tenure: &Path) -> Result<Exit, Failure> {
        let signal = first_signal();
        let results = self
            .output
            .run(|| conditions::measure(&self.parameters, tenure, say, || signal.get().is_some()))?;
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
