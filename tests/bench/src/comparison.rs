//! Runs the load test's holders against Tenure and one other service, in alternating rounds.
//! Throughput benchmarks use `lineup` instead.

use clap::builder::ArgPredicate;
use clap::{Args, value_parser};
use loadtest::etcd::servers as etcd;
use loadtest::servers::Servers;
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::environment::Environment;
use loadtest::target::Contender;
use loadtest::{RunError, broken};
use serde::Serialize;

use super::count;
use super::rounds::{Round, Rounds, alternate};

/// The rounds of a benchmark that has the flag `--vs`.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Schedule {
    /// Number of rounds, each on fresh servers; medians are reported [default: 1, or 3 with --vs].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1_000))]
    #[arg(
        default_value = "1",
        default_value_if("vs", ArgPredicate::IsPresent, "3"),
        hide_default_value = true
    )]
    pub(crate) runs: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3")]
    pub(crate) members: u64,
    /// With --vs postgres: the size of its connection pool [default: 64].
    #[arg(long, value_name = "N", value_parser = count(1..=96), requires = "vs")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pool: Option<usize>,
}

/// Runs all rounds, each on fresh servers. Returns their results and the environment.
pub(super) fn compare(
    Schedule { runs, members, pool }: Schedule,
    vs: Option<Contender>,
    options: &ServerOptions,
    round: impl Fn(&Servers) -> Result<Round, RunError>,
) -> Result<(Rounds, Environment), RunError> {
    if vs == Some(Contender::Etcd) {
        // Fail before the first round if the other service is not installed.
        etcd::version(etcd::PROGRAM).map_err(|error| broken(format!("{error}, or omit --vs")))?;
    }
    let services: Vec<_> = std::iter::once(Contender::Tenure).chain(vs).collect();
    let (mut setting, mut other) = (None, None);
    let rounds = alternate(runs, &services, |service| {
        let servers = Servers::start(service, options, members, pool)?;
        if let Servers::Tenure(deployment) = &servers {
            setting.get_or_insert_with(|| deployment.environment());
        } else if other.is_none() {
            other = Some(servers.version()?);
        }
        round(&servers)
    })?;
    Ok((rounds, setting.unwrap_or_else(Environment::unknown).beside(other)))
}
