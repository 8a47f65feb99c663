//! A scenario of the PostgreSQL store, in which a candidate must not wait long for a hung commit.
//!
//! | phase | check |
//! |---|---|
//! | the only server is paused while its first commit is stalled | the pause is no write time |
//! | the stall ends, and the connection of the next commit hangs | the server ends that session, and leads |
//! | a second server follows, and is paused | the pause is no write time |

use std::time::Duration;

use super::checker::{self, POLL_INTERVAL};
use super::cluster::Cluster;
use super::conditions::{expect, new_cluster, require};
use super::executor::{now, sleep};
use super::{ClusterGuard, Store, faults};
use crate::counters::Counter;
use crate::rng::SECOND;

/// Longer than all phases together.
pub(super) const END: u64 = 60 * SECOND;
const PAUSE: u64 = 8 * SECOND;

pub(super) async fn run() {
    let cluster = new_cluster(Store::Postgres, 2);
    let _over = ClusterGuard(cluster.clone());
    let (Some(database), &[first, second]) = (&cluster.database, &cluster.ids()[..]) else {
        unreachable!("the cluster has a database and two servers")
    };
    checker::record_disruption(END);
    let stall_ends = PAUSE + 4 * SECOND;
    database.state().faults.disk_stalled_until = stall_ends;
    cluster.start(first);
    sleep(SECOND).await;
    database.state().faults.sync_delay = Some(u64::MAX);
    // The attempt times out after 2 s of running time, so the next one may wait for 8 s.
    let longest = pause_and_measure(&cluster, first, stall_ends).await;
    require("a candidate's pause is no write time", longest.as_secs() == 2, || format!("{longest:?}"));

    let has_recovered = || cluster.leader().is_some() && checker::counted(Counter::WriterTerminated) > 0;
    expect("a candidate ends its hung session", 4 * SECOND, has_recovered).await;

    cluster.start(second);
    sleep(3 * SECOND).await;
    expect("a second server follows", SECOND, || cluster.health_problem().is_none()).await;
    let longest = pause_and_measure(&cluster, second, now() + PAUSE + SECOND).await;
    require("a follower's pause is no write time", longest.is_zero(), || format!("{longest:?}"));
    checker::close();
    std::future::pending::<()>().await;
}

/// Pauses a server, and returns the longest write time that it reports before `until`.
async fn pause_and_measure(cluster: &Cluster, host: u64, until: u64) -> Duration {
    faults::pause_for(cluster.incarnation(host), PAUSE, Counter::Paused);
    let mut longest = Duration::ZERO;
    while now() < until {
        if let Some((_, handle)) = cluster.handle_of(host) {
            longest = longest.max(handle.metrics().timing.write_time);
        }
        sleep(POLL_INTERVAL).await;
    }
    longest
}
