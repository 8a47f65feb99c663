//! `tenure compare`: the flags of the comparison, which is implemented in the crate `loadtest`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, json_line, say, write_out};
use loadtest::compare::{Ramp, System};
use loadtest::flags::first_signal;

use super::create_out;

/// Compare Tenure with PostgreSQL and etcd under a growing load, and write a report.
///
/// Each system runs on temporary servers. Leases with three competing holders are added until calls
/// fail or --leases is reached, and each lease is then extended once more. With the defaults, this
/// takes about 95 seconds for each system. The exit code is 1 if Tenure stops early or fails the
/// load test's check.
#[derive(Debug, Args)]
pub(crate) struct Compare {
    /// Number of leases at the end of the ramp.
    #[arg(long, value_name = "N", default_value = "4000", value_parser = value_parser!(u32).range(1..=100_000))]
    leases: u32,
    /// Leases added each second.
    #[arg(long, value_name = "N", default_value = "70", value_parser = value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The ttl in seconds. Leases are extended after half of it.
    #[arg(long, value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(2..=3_600))]
    ttl: u64,
    /// Number of client processes.
    #[arg(long, value_name = "N", default_value = "30", value_parser = value_parser!(u8).range(1..=64))]
    processes: u8,
    /// Comma-separated systems to measure [default: all]. raft-1 and raft-3 need no other program;
    /// the others need PostgreSQL or etcd.
    #[arg(long, value_delimiter = ',')]
    systems: Vec<System>,
    /// The folder for the report. An earlier report in it is replaced.
    #[arg(long, short, value_name = "DIR", default_value = "comparison")]
    out: PathBuf,
    #[command(flatten)]
    json: JsonFlag,
}

impl Compare {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        create_out(&self.out)?;
        let mut systems = System::value_variants().to_vec();
        systems.retain(|system| self.systems.is_empty() || self.systems.contains(system));
        let ramp = Ramp {
            leases: self.leases as usize,
            rate: self.rate,
            ttl_s: self.ttl,
            processes: self.processes.into(),
            systems,
        };
        let signal = first_signal();
        let comparison = ramp.measure(|| signal.get().is_some());
        if let Ok(comparison) = &comparison {
            write_out(
                if self.json.json { json_line(comparison)? } else { comparison.to_string() }.as_bytes(),
            )?;
            comparison.save(&self.out)?;
            say(format!("the report is {}", self.out.join("index.html").display()));
        }
        if let Some(signal) = signal.get() {
            return Ok(Exit::Signal(*signal));
        }
        let comparison = comparison?;
        if let Some(error) = &comparison.error {
            say(Failure::unavailable(error));
            return Ok(Exit::Unavailable);
        }
        Ok(if comparison.is_clean() { Exit::Done } else { Exit::Refused })
    }
}
