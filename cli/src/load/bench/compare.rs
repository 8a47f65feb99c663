//! The benchmarks that can compare Tenure with another service: `extend`, `claim` and `storm`.

use clap::{Args, ValueEnum};
use loadtest::bench::{Contender, Protocol, ServerOptions, claim, extend, storm};

use super::{OutputArgs, ServerArgs, Target};
use crate::exit::{Exit, Failure};
use crate::parse;

/// The default number of rounds, without and with `--vs`.
const RUNS: u32 = 1;
const RUNS_COMPARED: u32 = 3;

/// The flags of a comparison.
#[derive(Debug, Args)]
struct ComparisonArgs {
    /// Also measure this service, in alternating rounds. It must be installed. It runs with three
    /// members, real disk syncs and no TLS.
    #[arg(long, value_name = "SERVICE", conflicts_with = "tls")]
    vs: Option<OtherService>,
    /// Number of rounds, each on fresh servers; medians are reported [default: 1, or 3 with --vs].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: Option<u32>,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3", value_parser = parse::members(), conflicts_with = "endpoints")]
    members: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum OtherService {
    /// The etcd in PATH, such as the one from Debian's etcd-server.
    Etcd,
}

impl ComparisonArgs {
    fn vs(&self) -> Option<Contender> {
        self.vs.map(|OtherService::Etcd| Contender::Etcd)
    }

    fn runs(&self) -> u32 {
        self.runs.unwrap_or(if self.vs.is_some() { RUNS_COMPARED } else { RUNS })
    }
}

/// Measure extends per second and the server cost of one extend.
///
/// Each holder extends its leases in turn, with one request in flight.
#[derive(Debug, Args)]
pub(super) struct Extend {
    /// Number of leases [default: one per holder].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    leases: Option<u32>,
    /// Number of holders, each with its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = clap::value_parser!(u32).range(1..=15_000))]
    holders: u32,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "5", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    #[command(flatten)]
    comparison: ComparisonArgs,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Extend {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let at = self.servers.resolve()?;
        let extend = extend::Extend {
            leases: self.leases.unwrap_or(self.holders) as usize,
            // Every holder needs at least one lease.
            holders: self.leases.map_or(self.holders, |leases| leases.min(self.holders)) as usize,
            seconds: self.seconds,
            runs: self.comparison.runs(),
            members: self.comparison.members,
            vs: self.comparison.vs(),
        };
        self.output.run(|| extend::measure(extend, &at))
    }
}

/// Measure claims per second and the server cost of one claim.
///
/// Each holder claims new leases, with one request in flight.
#[derive(Debug, Args)]
pub(super) struct Claim {
    /// Maximum number of leases claimed in a round.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    leases: u32,
    /// Number of holders, each with its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = clap::value_parser!(u32).range(1..=15_000))]
    holders: u32,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "5", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    #[command(flatten)]
    comparison: ComparisonArgs,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Claim {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let at = self.servers.resolve()?;
        let claim = claim::Claim {
            leases: self.leases as usize,
            holders: self.holders.min(self.leases) as usize,
            seconds: self.seconds,
            runs: self.comparison.runs(),
            members: self.comparison.members,
            vs: self.comparison.vs(),
        };
        self.output.run(|| claim::measure(claim, &at))
    }
}

/// Measure a fleet that starts all at once.
///
/// Reports the time until every lease is held, the latency of claims and extends during and after
/// the start, and the servers' resource use.
#[derive(Debug, Args)]
pub(super) struct Storm {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "16000", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    leases: u32,
    /// Number of competitors for each lease, each with its own connection.
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u32).range(1..=10))]
    holders: u32,
    /// The ttl in seconds. Leases are extended after half of it.
    #[arg(long, value_name = "N", default_value = "60", value_parser = clap::value_parser!(u64).range(2..=3_600))]
    ttl: u64,
    /// Seconds of steady state to measure after the storm; at least half of the ttl.
    #[arg(long, value_name = "N", default_value = "60", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Number of observers (non-voting members) to add to the temporary cluster.
    #[arg(long, value_name = "N", default_value = "0", value_parser = clap::value_parser!(u64).range(..=9), conflicts_with = "endpoints")]
    observers: u64,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    comparison: ComparisonArgs,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Storm {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let at = ServerOptions { protocol: self.target.protocol(), ..self.servers.resolve()? };
        // External servers may have the Juju protocol disabled or rate-limited.
        if at.protocol == Protocol::Juju && !at.endpoints.is_empty() {
            return Err(Failure::usage(
                "--target juju needs a temporary cluster: omit --endpoints, or use `tenure claimer \
                 --target juju`",
            ));
        }
        let storm = storm::Storm {
            leases: self.leases as usize,
            holders: self.holders as usize,
            ttl_s: self.ttl,
            seconds: self.seconds,
            runs: self.comparison.runs(),
            members: self.comparison.members,
            observers: self.observers,
            vs: self.comparison.vs(),
        };
        self.output.run(|| storm::measure(storm, &at))
    }
}
