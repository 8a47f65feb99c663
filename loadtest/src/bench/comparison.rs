//! Runs the same benchmark against Tenure and another service, in alternating rounds.

use super::rounds::{Round, Rounds, alternate};
use super::servers::Servers;
use super::{Contender, Environment, ServerOptions};
use crate::RunError;

/// The number of rounds, the number of members to start, and the service to compare with.
pub(super) type Schedule = (u32, u64, Option<Contender>);

/// Runs all rounds, each on fresh servers. Returns their results and the environment.
pub(super) fn compare(
    (runs, members, vs): Schedule,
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
