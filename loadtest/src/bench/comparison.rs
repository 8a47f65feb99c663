//! Runs the same benchmark against Tenure and another service, in alternating rounds.

use std::path::Path;

use super::closed_loop::Service;
use super::etcd::Etcd;
use super::rounds::{Round, Rounds, alternate};
use super::tenure::Tenure;
use super::{Contender, Deployment, Environment, ServerOptions, compared_version, on_one_thread, services};
use crate::RunError;
use crate::etcd::servers::Servers;

/// A benchmark that can run against any service.
pub(super) trait Benchmark: Copy {
    /// Runs one round with all clients on this thread. `pids` are the server processes.
    async fn round<S: Service>(self, service: &S, pids: &[u32]) -> Result<Round, RunError>;
}

/// The number of rounds, the number of members to start, and the service to compare with.
pub(super) type Schedule = (u32, u64, Option<Contender>);

/// Runs all rounds. Returns their results and the environment.
pub(super) fn compare<B: Benchmark>(
    bench: B,
    (runs, members, vs): Schedule,
    options: &ServerOptions,
    program: &Path,
) -> Result<(Rounds, Environment), RunError> {
    let other = compared_version(vs)?;
    let mut setting = None;
    let rounds = alternate(runs, &services(vs), |service| match service {
        Contender::Tenure => {
            let deployment = Deployment::find(options, program, members)?;
            setting.get_or_insert_with(|| deployment.environment());
            on_one_thread(bench.round(&Tenure::at(&deployment), &deployment.pids()))
        }
        Contender::Etcd => {
            let servers = Servers::start()?;
            on_one_thread(bench.round(&Etcd::at(&servers), &servers.pids()))
        }
    })?;
    Ok((rounds, setting.unwrap_or_else(Environment::unknown).beside(other)))
}
