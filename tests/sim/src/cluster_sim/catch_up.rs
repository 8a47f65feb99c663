//! Makes a follower learn of a release from a snapshot, while it has a wait for that lease.
//!
//! Random faults almost never do this. A member that is cut off from a quorum rejects its waits
//! after 600 ms, and the clients write too little to compact the log in that time. This phase cuts
//! off only the follower's source of entries, and writes a burst of large entries.
//!
//! It runs last, so it changes none of the earlier random draws of a seed.

use lease::batches::Command;
use lease::{Claim, Instance, Key, Outcome, Seq, Ttl, VALUE_BYTES_MAX, Value};
use replica::{Answer, Handle, WaitOutcome};
use tokio::sync::oneshot;

use super::cluster::{Cluster, RECOVERY_TIMEOUT};
use super::database::DATABASE_HOST;
use super::executor::{now, sleep};
use super::{checker, requests};
use crate::counters::Counter;
use crate::front_end::{self, Leases};
use crate::rng::MILLI;

/// The phase is skipped if the log keeps more entries, because the burst would take too long.
const ENTRIES_KEPT_MAX: u64 = 100;
/// Time to register a wait, or to compact the log.
const SETTLE: u64 = 300 * MILLI;

/// Runs the phase on a healthy cluster. Returns `None` if it cannot create the situation.
pub(crate) async fn run(cluster: &Cluster, entries_kept: u64) -> Option<()> {
    let leader = cluster.leader().filter(|_| entries_kept <= ENTRIES_KEPT_MAX)?;
    let follower = cluster.ids().into_iter().find(|id| *id != leader && cluster.stays(*id))?;
    let ((_, at_leader), (_, at_follower)) = (cluster.handle_of(leader)?, cluster.handle_of(follower)?);
    let [key, filler] = ["awaited", "filler"].map(|name| Leases::new().other_key(name));

    let Outcome::Granted(grant) = execute(&at_leader, large_claim(&key, 1)).await? else { return None };
    let (reply, mut response) = oneshot::channel();
    let reply = Box::new(move |outcome| {
        let _ = reply.send(outcome);
    });
    at_follower.wait(key.clone(), None, reply);
    sleep(SETTLE).await;

    checker::trace_event(|| format!("m{follower} receives no entries until the log is compacted"));
    checker::record_disruption(now() + RECOVERY_TIMEOUT);
    let installed = checker::counted(Counter::SnapshotInstalled);
    cluster.network.cut(if cluster.database.is_some() { DATABASE_HOST } else { leader }, follower);
    execute(&at_leader, Command::Release { token: grant.token }).await?;
    let entries_per_snapshot = cluster.parameters.snapshot_log_bytes / VALUE_BYTES_MAX as u64 + 2;
    for seq in 1..=entries_kept + 3 * entries_per_snapshot {
        execute(&at_leader, large_claim(&filler, seq)).await?;
    }
    sleep(SETTLE).await;
    cluster.network.heal();

    let deadline = now() + RECOVERY_TIMEOUT;
    while !at_follower.peek(|table, _| table.is_free(&key)) {
        if now() > deadline {
            checker::record_check("the cluster heals", Err(format!("m{follower} does not catch up")));
        }
        sleep(checker::POLL_INTERVAL).await;
    }
    sleep(checker::POLL_INTERVAL).await;
    match response.try_recv() {
        Ok(WaitOutcome::Free(_)) if checker::counted(Counter::SnapshotInstalled) > installed => {
            checker::count(Counter::WaitAnsweredBySnapshot);
        }
        Ok(_) => {}
        Err(_) => {
            let problem =
                format!("m{follower} has caught up and {key} is free, but its wait has no response");
            checker::record_check("freeing a lease answers its waits", Err(problem));
        }
    }
    Some(())
}

fn large_claim(key: &Key, seq: u64) -> Command {
    Command::Claim(Claim {
        key: key.clone(),
        holder: front_end::holder("burst"),
        instance: Instance(1),
        seq: Seq(seq),
        ttl: Ttl::from_millis(60_000),
        value: Some(front_end::parsed(Value::parse(&"v".repeat(VALUE_BYTES_MAX)))),
        options: lease::GrantOptions::default(),
    })
}

/// Returns the command's outcome, if it took effect.
async fn execute(handle: &Handle, command: Command) -> Option<Outcome> {
    match requests::propose(handle, command, lease::DEADLINE_DEFAULT).await? {
        Answer::Decided { outcome, .. } if !matches!(outcome, Outcome::Refused(_)) => Some(outcome),
        _ => None,
    }
}
