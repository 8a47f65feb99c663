//! `tenure report`: the state of a member's workers, in the format of `juju_engine_report`.

use clap::Args;
use command::connect::{ClusterArgs, runtime};
use command::exit::{Exit, Failure};
use command::output::write_out;

/// Show the state of a member's workers, as a Juju engine report.
///
/// The report comes from the first member that responds. It has a title line, followed by YAML for
/// each worker: raft, raft-leader-flag, raft-clusterer, raft-forwarder, lease-manager,
/// lease-clock-updater and api-server. On a follower, it is normal for the leader-only workers to
/// be stopped.
#[derive(Debug, Args)]
pub(crate) struct Report {
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) fn report(args: &Report) -> Result<Exit, Failure> {
    let text = runtime()?.block_on(args.cluster.download("/depengine"))?;
    write_out(&text)?;
    Ok(Exit::Done)
}
