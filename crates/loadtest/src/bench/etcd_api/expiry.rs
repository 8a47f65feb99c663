//! A round of `bench expiry --api etcd`: many leases, each with a key, reach one deadline together.
//!
//! etcd's API has only whole seconds, and granting all leases takes longer than the lateness that
//! is measured. So the leases come in *waves*, each with a TTL one second shorter than the last. A
//! wave gets one keep-alive, which is timed so that it sets the common deadline.
//!
//! ```text
//!     wave 0   grant, put ── keep-alive ──────── TTL 7 s ────────▶│
//!     wave 1            grant, put ── keep-alive ─── TTL 6 s ────▶│ deleted … deleted
//!     wave 2                     grant, put ── keep-alive ─ 5 s ─▶│                 │
//!                                                        deadline └─ last_gone_ms ──┘
//! ```
//!
//! The deadline is the service's own: see [`Members::lifetime`]. It counts from before the
//! keep-alives were sent, so `last_gone_ms` is an upper bound of the lateness.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::time::{sleep_until, timeout_at};

use super::members::{Members, TIMEOUT};
use crate::bench::Figure;
use crate::bench::requests::lateness;
use crate::bench::rounds::Round;
use crate::etcd::client::{Client, Deletions, KeepAlive};
use crate::{RunError, broken};

const PREFIX: &str = "bench/expiry/";
/// Leases in a wave. etcd can grant them, and create their keys, in well under a second.
const WAVE_LEASES: usize = 512;
/// The time for the grants and keys of the first wave. It also outlasts a new leader's grace.
const FIRST_WAVE_WITHIN: Duration = Duration::from_secs(1);
/// The TTL of the last wave, in seconds. Its leases must last until their keep-alive.
const TTL_MIN_S: usize = 5;
/// The time allowed for each expiry. etcd revokes at most 1,000 leases a second.
const EXPIRY_WITHIN: Duration = Duration::from_millis(2);
/// Keys that one transaction creates.
const TXN_KEYS: usize = 100;
/// The keep-alive streams. etcd serves the requests of one stream one after the other.
const STREAMS: usize = 8;

/// Leases that share a TTL, and the times of their keep-alives.
struct Wave {
    keys: Vec<String>,
    ttl: Duration,
    /// Before the first keep-alive was sent.
    sent: Instant,
    /// After the last response.
    answered: Instant,
}

/// Runs the round. The holder and the watch connect to the leader.
pub(in crate::bench) async fn round(members: &Members, leases: usize) -> Result<Round, RunError> {
    let url = &members.leader().await?.url;
    let holder = Client::connect(url).await.map_err(broken)?;
    let mut watcher = Client::connect(url).await.map_err(broken)?;
    let (_, revision) = watcher.holder_of(PREFIX).await.map_err(broken)?;
    let watch = watcher.deletions_under(PREFIX, revision + 1).await.map_err(broken)?;

    let keys: Vec<String> = (0..leases).map(|number| format!("{PREFIX}{number}")).collect();
    let first_ttl = Duration::from_secs((TTL_MIN_S + leases.div_ceil(WAVE_LEASES) - 1) as u64);
    let deadline = Instant::now() + FIRST_WAVE_WITHIN + members.lifetime(first_ttl);
    let give_up = deadline + TIMEOUT + EXPIRY_WITHIN * leases as u32;
    let (waves, gone) = tokio::try_join!(
        send_waves(members, holder, &keys, first_ttl, deadline),
        deletion_times(watch, leases, give_up),
    )?;
    if let Some((key, _)) = watcher.keys(PREFIX).await.map_err(broken)?.first() {
        return Err(broken(format!("{key} still exists, although the watch reported its deletion")));
    }
    judge(members, &waves, &gone, deadline)
}

/// Creates the leases and their keys, and makes them all end at `deadline`.
async fn send_waves(
    members: &Members,
    mut client: Client,
    keys: &[String],
    first_ttl: Duration,
    deadline: Instant,
) -> Result<Vec<Wave>, RunError> {
    let mut streams: Vec<KeepAlive> = Vec::new();
    for _ in 0..STREAMS {
        streams.push(client.keep_alive().await.map_err(broken)?);
    }
    let mut waves = Vec::new();
    for (number, keys) in (0..).zip(keys.chunks(WAVE_LEASES)) {
        let ttl = first_ttl - Duration::from_secs(number);
        let held = create(&client, keys, ttl).await?;
        sleep_until((deadline - members.lifetime(ttl)).into()).await;
        let sent = Instant::now();
        let keep_alives = held.iter().zip(streams.iter().cycle()).map(|((_, id), stream)| stream.extend(*id));
        if try_join_all(keep_alives).await.map_err(broken)?.contains(&false) {
            return Err(broken(format!("a lease with a TTL of {ttl:?} ended before its keep-alive")));
        }
        waves.push(Wave { keys: keys.to_vec(), ttl, sent, answered: Instant::now() });
    }
    Ok(waves)
}

/// Creates each key with a lease of its own, and returns the keys with their lease ids.
async fn create(client: &Client, keys: &[String], ttl: Duration) -> Result<Vec<(String, i64)>, RunError> {
    let ttl_s = ttl.as_secs().cast_signed();
    let grants = keys.iter().map(|_| async move { client.clone().grant(ttl_s).await });
    let held: Vec<_> = keys.iter().cloned().zip(try_join_all(grants).await.map_err(broken)?).collect();
    let txns = held.chunks(TXN_KEYS).map(|keys| async move { client.clone().create(keys, "holder").await });
    if try_join_all(txns).await.map_err(broken)?.iter().any(Option::is_some) {
        return Err(broken(format!("a key under {PREFIX} already exists")));
    }
    Ok(held)
}

/// Returns when the watch reported each deletion.
async fn deletion_times(
    mut watch: Deletions,
    count: usize,
    until: Instant,
) -> Result<BTreeMap<String, Instant>, RunError> {
    let mut gone = BTreeMap::new();
    while gone.len() < count {
        let keys = timeout_at(until.into(), watch.next()).await;
        let keys = keys.map_err(|_| broken(format!("only {} of {count} keys were deleted", gone.len())))?;
        let now = Instant::now();
        for key in keys.map_err(broken)? {
            if gone.insert(key.clone(), now).is_some() {
                return Err(broken(format!("{key} was deleted twice")));
            }
        }
    }
    Ok(gone)
}

/// Checks that no key was deleted early, and computes the figures.
fn judge(
    members: &Members,
    waves: &[Wave],
    gone: &BTreeMap<String, Instant>,
    deadline: Instant,
) -> Result<Round, RunError> {
    let (mut spread, mut after_ttl) = (Duration::ZERO, Duration::ZERO);
    for Wave { keys, ttl, sent, answered } in waves {
        let lifetime = members.lifetime(*ttl);
        spread = spread.max((*answered + lifetime).saturating_duration_since(deadline));
        for key in keys {
            let at = *gone.get(key).ok_or_else(|| broken(format!("{key} was not deleted")))?;
            lateness(at, *sent + lifetime, lifetime)?;
            after_ttl = after_ttl.max(at.saturating_duration_since(*sent + *ttl));
        }
    }
    let first = gone.values().copied().min().unwrap_or(deadline);
    let last = gone.values().copied().max().unwrap_or(deadline);
    let mut round = Round::default();
    for (name, time) in [
        ("last_gone_ms", last.saturating_duration_since(deadline)),
        ("first_to_last_gone_ms", last - first),
        ("deadline_spread_ms", spread),
        ("after_ttl_max_ms", after_ttl),
    ] {
        round.add(name, Figure::Number(time.as_secs_f64() * 1e3));
    }
    Ok(round)
}
