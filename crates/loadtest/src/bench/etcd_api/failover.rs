//! A round of `bench failover --api etcd`: an abandoned lease across a leader change.
//!
//! ```text
//!     grant, put ──── half of the TTL ──── kill -9 the leader ──── new leader ──── key deleted
//!     │                                    └──── new_leader_ms ────┘                         │
//!     └──────────────────────────────────── lifetime_s ──────────────────────────────────────┘
//! ```
//!
//! The lease gets no keep-alive. The killed member stays down, and a watch at another member
//! reports the deletion.

use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{sleep, sleep_until, timeout_at};

use super::members::{Members, POLL_INTERVAL, TIMEOUT};
use crate::bench::Figure;
use crate::bench::requests::lateness;
use crate::bench::rounds::Round;
use crate::etcd::client::{ClaimOutcome, Client};
use crate::{RunError, broken};

const KEY: &str = "bench/failover/abandoned";
/// Tenure's first leader pauses the lease clock for a grace period. Waiting this long keeps it out
/// of the results.
const GRACE_OVER: Duration = Duration::from_secs(1);

/// Runs the round.
pub(in crate::bench) async fn round(members: &Members, ttl_s: u64) -> Result<Round, RunError> {
    let ttl = Duration::from_secs(ttl_s);
    let mut client = Client::connect(&members.leader().await?.url).await.map_err(broken)?;
    sleep(GRACE_OVER).await;
    let sent = Instant::now();
    let ClaimOutcome::Created(id) = client.claim(KEY, "holder", ttl_s.cast_signed()).await.map_err(broken)?
    else {
        return Err(broken(format!("{KEY} already exists")));
    };

    sleep_until((sent + ttl / 2).into()).await;
    let leader = members.leader().await?;
    let (lease, revision) = client.holder_of(KEY).await.map_err(broken)?;
    if lease != Some(id) {
        let age = sent.elapsed();
        return Err(broken(format!("the lease of {ttl:?} was gone after {age:.1?}, before the kill")));
    }
    let killed = Instant::now();
    kill(Pid::from_raw(leader.pid.cast_signed()), Signal::SIGKILL).map_err(std::io::Error::from)?;

    let mut survivors = members.clone();
    survivors.ports.retain(|port| port.pid != leader.pid);
    let (new_leader, gone) = tokio::try_join!(
        async { survivors.leader().await.map(|_| killed.elapsed()) },
        // A new leader of etcd gives the lease its whole TTL again.
        deletion_time(&survivors, revision + 1, killed + ttl + TIMEOUT),
    )?;
    let lifetime = members.lifetime(ttl);
    lateness(gone, sent + lifetime, lifetime)?;

    let mut round = Round::default();
    round.add("lifetime_s", Figure::Number((gone - sent).as_secs_f64()));
    round.add("killed_after_s", Figure::Number((killed - sent).as_secs_f64()));
    round.add("new_leader_ms", Figure::Number(new_leader.as_secs_f64() * 1e3));
    Ok(round)
}

/// Returns when a watch reported the key's deletion. A member without a leader may end the watch.
/// It then resumes at the next member, as in etcd's clients.
async fn deletion_time(members: &Members, start_revision: i64, until: Instant) -> Result<Instant, RunError> {
    let mut cause = String::new();
    for port in members.ports.iter().cycle().take_while(|_| Instant::now() < until) {
        let watch = async {
            let mut client = Client::connect(&port.url).await?;
            client.until_deleted(KEY, start_revision).await.map_err(|status| status.to_string())
        };
        match timeout_at(until.into(), watch).await {
            Ok(Ok(())) => return Ok(Instant::now()),
            Ok(Err(error)) => cause = format!("; the last watch that failed: {error}"),
            Err(_) => break,
        }
        sleep(POLL_INTERVAL).await;
    }
    Err(broken(format!("the lease did not end within its TTL and {TIMEOUT:?} after the kill{cause}")))
}
