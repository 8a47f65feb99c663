//! Outages of the primary that end without a failover.

use std::time::Duration;

use super::cluster::Cluster;
use crate::rig::RunError;
use crate::rig::readiness::Readiness;

/// PostgreSQL logs this when it starts after a crash.
const CRASH_RECOVERY: &str = "automatic recovery in progress";
/// Longer than the election timeout, so that candidates meet the full disk too.
const FULL_FOR: Duration = Duration::from_secs(2);

/// Kills every process of the primary. In every second variant, its disk also loses unsynced data.
pub(super) fn crash(cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
    let (stage, primary) = (&mut cluster.stage, &mut cluster.database.primary);
    let cuts_power = variant.is_multiple_of(2);
    let recoveries = primary.count_in_log(CRASH_RECOVERY)?;
    let fault = stage.begin(if cuts_power { "power-cut" } else { "crash" }, "the primary".to_owned());
    primary.kill()?;
    if cuts_power {
        primary.disk.cut(&stage.world.setup.tools.power_cut)?;
        primary.disk.back()?;
    }
    primary.start()?;
    stage.end(&fault);
    if primary.count_in_log(CRASH_RECOVERY)? == recoveries {
        return Err(RunError::Rig("the killed primary started without a crash recovery".to_owned()));
    }
    Ok(())
}

/// Shuts the primary down until every server reports that it is not ready.
pub(super) fn restart(cluster: &mut Cluster) -> Result<(), RunError> {
    let fault = cluster.stage.begin("restart", "the primary".to_owned());
    cluster.database.primary.stop()?;
    for node in cluster.stage.world.numbers() {
        cluster.sample(&format!("server {node} to report that it is not ready"), |sample| {
            (sample.node == node && matches!(sample.response, Readiness::NotReady(_))).then_some(())
        })?;
    }
    cluster.database.primary.start()?;
    cluster.stage.end(&fault);
    Ok(())
}

/// Fills the primary's disk. A server must report `disk_full`.
pub(super) fn full_disk(cluster: &mut Cluster) -> Result<(), RunError> {
    let fault = cluster.stage.begin("full-disk", "the primary".to_owned());
    // The log's table must run out of space first. A full write-ahead log is just a crash.
    cluster.database.primary.connect()?.run("SELECT pg_switch_wal(); CHECKPOINT")?;
    cluster.database.primary.disk.fill_completely()?;
    cluster.sample("a server to report the full disk", |sample| match &sample.response {
        Readiness::NotReady(why) => why.starts_with(api::wire::Code::DiskFull.as_str()).then_some(()),
        _ => None,
    })?;
    cluster.stage.rest(FULL_FOR)?;
    cluster.database.primary.disk.free()?;
    cluster.database.primary.start()?;
    cluster.stage.end(&fault);
    Ok(())
}
