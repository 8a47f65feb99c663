//! The large-scale benchmarks: `bulk`, `memory`, `overload` and `million`.

use clap::Args;
use loadtest::bench::{ServerOptions, bulk, memory, million, overload};

use super::{OutputArgs, ServerArgs, Target};
use crate::exit::{Exit, Failure};
use crate::parse;

/// Measure extends per second when each frame extends many leases, with a result for each.
#[derive(Debug, Args)]
pub(super) struct Bulk {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    leases: u32,
    /// Number of holders, each with its own session and one frame in flight.
    #[arg(long, value_name = "N", default_value = "10", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    holders: u32,
    /// Number of leases that one frame extends.
    #[arg(long, value_name = "N", default_value = "1000", value_parser = clap::value_parser!(u32).range(1..=5_000))]
    frame: u32,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "10", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Number of rounds, each on fresh servers; medians are reported.
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3", value_parser = parse::members(), conflicts_with = "endpoints")]
    members: u64,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Bulk {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let at = self.servers.resolve()?;
        let bulk = bulk::Bulk {
            leases: self.leases as usize,
            holders: self.holders.min(self.leases) as usize,
            frame: self.frame as usize,
            seconds: self.seconds,
            runs: self.runs,
            members: self.members,
        };
        self.output.run(|| bulk::measure(bulk, &at))
    }
}

/// Measure server memory per connection and per lease, on a temporary cluster.
#[derive(Debug, Args)]
pub(super) struct Memory {
    /// Number of leases, with 32-byte names and holders; 0 skips the figure per lease.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = clap::value_parser!(u32).range(..=2_000_000))]
    leases: u32,
    /// Number of connections, each with a pending wait. With --target juju, each is an idle,
    /// logged-in agent.
    #[arg(long, visible_alias = "connections", value_name = "N", default_value = "15000",
          value_parser = clap::value_parser!(u32).range(1..=17_000))]
    holders: u32,
    /// Number of members. Each has all leases and a share of the connections.
    #[arg(long, value_name = "N", default_value = "1", value_parser = parse::members())]
    members: u64,
    /// Use TLS for the temporary cluster.
    #[arg(long)]
    tls: bool,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    output: OutputArgs,
}

impl Memory {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let memory = memory::Memory {
            leases: self.leases as usize,
            holders: self.holders as usize,
            members: self.members,
        };
        let at =
            ServerOptions { tls: self.tls, protocol: self.target.protocol(), ..ServerOptions::default() };
        self.output.run(|| memory::measure(memory, &at))
    }
}

/// Measure extends while claims arrive at three times the cluster's capacity.
///
/// Also checks that the excess claims get a response in time.
#[derive(Debug, Args)]
pub(super) struct Overload {
    /// Number of held leases.
    #[arg(long, value_name = "N", default_value = "4000", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    leases: u32,
    /// Number of holders, each with its own connection.
    #[arg(long, value_name = "N", default_value = "200", value_parser = clap::value_parser!(u32).range(1..=15_000))]
    holders: u32,
    /// The ttl in seconds. Leases are extended after about a third of it.
    #[arg(long, value_name = "N", default_value = "15", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    ttl: u64,
    /// Number of connections that send claims.
    #[arg(long, value_name = "N", default_value = "128", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    claimers: u32,
    /// Number of claims per frame.
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    frame: u32,
    /// Length of the overload in seconds.
    #[arg(long, value_name = "N", default_value = "120", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Seconds to wait after the overload before measuring extends again.
    #[arg(long, value_name = "N", default_value = "30", value_parser = clap::value_parser!(u64).range(..=3_600))]
    settle: u64,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3", value_parser = parse::members(), conflicts_with = "endpoints")]
    members: u64,
    #[command(flatten)]
    servers: ServerArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl Overload {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let at = self.servers.resolve()?;
        let overload = overload::Overload {
            leases: self.leases as usize,
            holders: self.holders.min(self.leases) as usize,
            ttl_s: self.ttl,
            claimers: self.claimers as usize,
            frame: self.frame as usize,
            seconds: self.seconds,
            settle_s: self.settle,
            members: self.members,
        };
        self.output.run(|| overload::measure(overload, &at))
    }
}

/// Measure snapshots, mass expiry and restart with a million leases.
///
/// Reports the latency of extends during snapshots and while all leases expire at once, and the
/// restart time of a member. Runs on a temporary cluster and takes several minutes.
#[derive(Debug, Args)]
pub(super) struct Million {
    /// Number of leases, with 32-byte names and holders.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = clap::value_parser!(u32).range(1_000..=2_000_000))]
    leases: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3", value_parser = parse::members())]
    members: u64,
    /// Use TLS for the temporary cluster.
    #[arg(long)]
    tls: bool,
    #[command(flatten)]
    output: OutputArgs,
}

impl Million {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let million = million::Million { leases: self.leases as usize, members: self.members };
        let at = ServerOptions { tls: self.tls, ..ServerOptions::default() };
        self.output.run(|| million::measure(million, &at))
    }
}
