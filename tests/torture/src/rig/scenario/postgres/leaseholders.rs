//! The final comparison of the held leases with the canaries and with `tenure.leaseholders`.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cluster::Cluster;
use crate::rig::{RunError, poll_for};

const ROWS: &str = "SELECT concat_ws(' ', namespace, name, holder, token, \
                    (extract(epoch FROM ttl) * 1000)::bigint, value) FROM tenure.leaseholders";
/// The time for the table to catch up with the log, and for the clients' last grants to expire.
const AGREE_WITHIN: Duration = Duration::from_secs(30);

/// Records a failure for each lost canary, and one if the table differs.
pub(super) fn check(cluster: &mut Cluster) -> Result<(), RunError> {
    let tokens: BTreeSet<u64> =
        leases(cluster)?.into_iter().filter_map(|lease| Some(lease.held?.token)).collect();
    for canary in cluster.canaries.iter().filter(|canary| !tokens.contains(&canary.token)) {
        cluster
            .stage
            .fail(format!("{} was granted with token {}, but is not held", canary.name, canary.token));
    }
    let sql = cluster.database.primary.connect()?;
    let (mut held, mut rows) = (BTreeSet::new(), BTreeSet::new());
    poll_for(AGREE_WITHIN, || {
        held = leases(cluster)?.iter().filter_map(row).collect();
        rows = sql.run(ROWS)?.into_iter().collect();
        Ok((held == rows).then_some(()))
    })?;
    if held == rows {
        cluster.stage.say(&format!("tenure.leaseholders equals the {} leases that are held", held.len()));
    } else {
        cluster.stage.fail(format!(
            "tenure.leaseholders lacks {:?}, and wrongly has {:?}",
            &held - &rows,
            &rows - &held
        ));
    }
    Ok(())
}

fn leases(cluster: &Cluster) -> Result<Vec<api::wire::Lease>, RunError> {
    let (mut leases, mut list) =
        (Vec::new(), api::wire::List { limit: Some(1_000), ..api::wire::List::default() });
    loop {
        let page = cluster.call("a list", async |session| session.list(list.clone()).await)?;
        leases.extend(page.leases);
        list.after = page.next;
        if list.after.is_none() {
            return Ok(leases);
        }
    }
}

/// The row that [`ROWS`] must return for this lease, if it is held.
fn row(lease: &api::wire::Lease) -> Option<String> {
    let api::wire::Held { holder, token, ttl_ms, value, .. } = lease.held.as_ref()?;
    let value = value.as_ref().map(|value| format!(" {value}")).unwrap_or_default();
    Some(format!("{} {} {holder} {token} {ttl_ms}{value}", lease.namespace, lease.name))
}
