//! Runs the same benchmark against Tenure and another service, in alternating rounds.

use clap::builder::ArgPredicate;
use clap::{Args, value_parser};
use serde::Serialize;

use super::rounds::{Round, Rounds, alternate};
use super::servers::Servers;
use super::{Contender, Environment, ServerOptions};
use crate::RunError;

/// The rounds of a benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub struct Schedule {
    /// Also measure this service, in alternating rounds. It must be installed. It runs with three
    /// members, real disk syncs and no TLS.
    #[arg(long, value_name = "SERVICE", conflicts_with = "tls")]
    pub vs: Option<Contender>,
    /// Number of rounds, each on fresh servers; medians are reported [default: 1, or 3 with --vs].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1_000))]
    #[arg(
        default_value = "1",
        default_value_if("vs", ArgPredicate::IsPresent, "3"),
        hide_default_value = true
    )]
    pub runs: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3")]
    pub members: u64,
}

/// Runs all rounds, each on fresh servers. Returns their results and the environment.
pub(super) fn compare(
    Schedule { runs, members, vs }: Schedule,
    options: &ServerOptions,
    round: impl Fn(&Servers) -> Result<Round, RunError>,
) -> Result<(Rounds, Environment), RunError> {
    let other = vs.map(|_| crate::etcd::servers::version()).transpose()?;
    let services: Vec<_> = std::iter::once(Contender::Tenure).chain(vs).collect();
    let mut setting = None;
    let rounds = alternate(runs, &services, |service| {
        let servers = Servers::start(service, options, members)?;
        if let Servers::Tenure(deployment) = &servers {
            setting.get_or_insert_with(|| deployment.environment());
        }
        round(&servers)
    })?;
    Ok((rounds, setting.unwrap_or_else(Environment::unknown).beside(other)))
}
