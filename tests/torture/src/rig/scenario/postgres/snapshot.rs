//! Forces a snapshot, because the clients alone write too little for one. Later restarts and
//! failovers load it.

use std::time::Duration;

use tenure_client::{Claim, Error, Session, Step};

use super::cluster::Cluster;
use super::leader;
use crate::clock;
use crate::rig::{RunError, wait_until};
use crate::workload::NAMESPACE;

/// Each claim of a padding lease writes a value of this size, which is the maximum.
const VALUE_BYTES: usize = 1_024;
/// The number of new leases in each call.
const LEASES: usize = 64;

/// Pads the log until the leader publishes a snapshot, and then kills the leader.
pub(super) fn force(cluster: &mut Cluster) -> Result<(), RunError> {
    let fault = cluster.stage.begin("snapshot", "the log".to_owned());
    let sql = cluster.database.primary.connect()?;
    let before = sql.last_index()?;
    wait_until("a snapshot", || {
        cluster.call("the claims that pad the log", pad)?;
        Ok(sql.number("SELECT coalesce(max(index), 0) FROM tenure.snapshots")? > before)
    })?;
    leader::kill(cluster)?;
    let first = sql.number("SELECT min(index) FROM tenure.log")?;
    cluster.stage.say(&format!("the log has entries {first} to {}", sql.last_index()?));
    cluster.stage.end(&fault);
    Ok(())
}

async fn pad(session: Session) -> Result<(), Error> {
    let prefix = format!("padding-{}", clock::now());
    let step = |number: usize| {
        Step::Claim(Claim {
            namespace: NAMESPACE.to_owned(),
            ttl: Duration::from_secs(1),
            value: Some("x".repeat(VALUE_BYTES)),
            ..Claim::new(format!("{prefix}-{number}"), "rig")
        })
    };
    session.bulk((0..LEASES).map(step).collect()).await.map(drop)
}
