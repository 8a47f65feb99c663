//! `tenure report`: the state of a member's workers, in the format of `juju_engine_report`.

use std::time::Duration;

use clap::Args;

use crate::connect::{ClusterArgs, runtime};
use crate::exit::{Exit, Failure};
use crate::output::write_out;

/// The download fails if the member sends nothing for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The size limit, far above the report of a cluster with 64 members.
const REPORT_BYTES_MAX: usize = 1024 * 1024;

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
    let text = runtime()?.block_on(download(args))?;
    write_out(&text)?;
    Ok(Exit::Done)
}

async fn download(args: &Report) -> Result<Vec<u8>, Failure> {
    let mut fetched = args.cluster.fetch("/depengine").await?;
    let mut text = Vec::new();
    let broken = |error: tenure_client::DownloadError| Failure::unavailable(error.to_string());
    while let Some(piece) = fetched.piece(IDLE_TIMEOUT).await.map_err(broken)? {
        text.extend_from_slice(&piece);
        if text.len() > REPORT_BYTES_MAX {
            return Err(Failure::unavailable(format!(
                "the report from {} exceeds {REPORT_BYTES_MAX} bytes; check that this is the client \
                 port of a Tenure member",
                fetched.endpoint()
            )));
        }
    }
    Ok(text)
}
