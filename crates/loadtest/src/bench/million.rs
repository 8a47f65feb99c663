//! Measures a very large table: extend latency during snapshots and during a mass expiry, and the
//! restart time of a member.
//!
//! | phase | results |
//! |---|---|
//! | claim all leases | `claims_per_s` |
//! | idle | `extend_…_ms` |
//! | fill the log until snapshots are taken | `snapshot_…_ms` |
//! | kill a member | `restart_ready_s` |
//! | extend all leases to one deadline | `extends_per_s` |
//! | wait until all have expired | `expired_s`, `expiry_…_ms` |
//!
//! A few *probe* sessions measure the latency. Their leases are interleaved with the others. Each
//! has one extend in flight and pauses after it, so that probes do not queue behind each other.
//! Their slowest extend shows the longest stall of the service. The log is filled cheaply by
//! claiming and releasing a few leases with large values.
//!
//! The benchmark checks that every member took a snapshot, and that no probe's extend was refused.
//! The service must count all leases before the deadline, and only the probes' leases after it.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::Args;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::Serialize;
use tenure_client::{Claim, Grant, Session, Step};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::cluster::Cluster;
use super::cost::Cost;
use super::requests::{claim_all, count_held, default_claim, granted, padded_claims};
use super::{Figure, Figures, Report, ServerOptions, broken, count, on_two_threads};
use crate::RunError;
use crate::connector::Connector;
use crate::latency::Latencies;

/// Number of sessions that hold the bulk of the leases, and steps per frame.
const SESSIONS: usize = 8;
const FRAME_STEPS: usize = 2_000;
/// Number of probe sessions, and leases per probe.
const PROBES: usize = 16;
const PROBE_LEASES: usize = 256;
const PROBE_PAUSE: Duration = Duration::from_millis(4);
const PROBE_TTL: Duration = Duration::from_secs(3_600);
/// The load that fills the log: claims per frame, bytes per value, and the interval between frames.
const FILLER_STEPS: usize = 400;
const FILLER_VALUE: usize = 1_000;
const FILLER_EVERY: Duration = Duration::from_millis(50);
const QUIET: Duration = Duration::from_secs(5);
/// Timeouts for the snapshots and for the mass expiry.
const SNAPSHOTS_WITHIN: Duration = Duration::from_secs(180);
const GONE_WITHIN: Duration = Duration::from_secs(120);
/// Number of snapshots to wait for, per member.
const SNAPSHOTS_EACH: usize = 1;
const TIMEOUT: Duration = Duration::from_secs(60);
/// Time allowed to claim or extend all leases: a fixed part, and a part per lease.
const ALL_WITHIN: Duration = Duration::from_secs(60);
const EACH_WITHIN: Duration = Duration::from_micros(60);

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub struct Million {
    /// Number of leases, with 32-byte names and holders.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = count(1_000..=2_000_000))]
    pub leases: usize,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3")]
    pub members: u64,
}

impl fmt::Display for Million {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} leases, with {PROBES} probe sessions that extend their own", self.leases)
    }
}

/// Runs the benchmark on a temporary cluster.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(million: Million, options: &ServerOptions) -> Result<Report<Million>, RunError> {
    let mut cluster = Cluster::start(million.members, options)?;
    let setting = cluster.environment();
    let figures = on_two_threads(run(million, &mut cluster))?;
    let checked = vec![
        format!("each member took at least {SNAPSHOTS_EACH} snapshot while the probes extended"),
        "no extend of a probe was refused".to_owned(),
        format!("the service counted all {} leases before their deadline, and none after it", million.leases),
    ];
    Ok(Report::new("million", million, setting, figures, checked))
}

async fn run(million: Million, cluster: &mut Cluster) -> Result<Figures, RunError> {
    let connector = cluster.connector().clone();
    let mut figures = Figures::new();
    let within = ALL_WITHIN + EACH_WITHIN * million.leases as u32;
    let began = Instant::now();
    let fleet = Fleet::claim(million.leases, within, &connector).await?;
    let claimed = Instant::now();
    figures.insert("claims_per_s", per_second(million.leases, claimed - began));
    let ((), quiet) = fleet
        .with_probes(async {
            sleep(QUIET).await;
            Ok(())
        })
        .await?;
    add(&mut figures, ["extend_p50_ms", "extend_p99_ms", "extend_max_ms"], &quiet);
    let (made, snapshots) = fleet.with_probes(fill_log(&connector, cluster)).await?;
    figures.insert("snapshots", Figure::Count(made as u64));
    add(&mut figures, ["snapshot_p50_ms", "snapshot_p99_ms", "snapshot_max_ms"], &snapshots);
    figures.insert("restart_ready_s", Figure::Number(restart(cluster)?.as_secs_f64()));
    if let Some(cost) = Cost::of(&cluster.pids()) {
        figures.insert("rss_bytes_each", Figure::Counts(cost.rss_bytes));
    }
    // Later than every current deadline, because an extend never shortens a grant.
    let deadline = (claimed + within).max(Instant::now() + within / 2);
    let began = Instant::now();
    fleet.extend_to(deadline).await?;
    figures.insert("extends_per_s", per_second(million.leases, began.elapsed()));
    if Instant::now() > deadline {
        return Err(RunError::Broken(format!("{} leases were not extended in time", million.leases)));
    }
    fleet.check_count(million.leases).await?;
    let (gone, expiry) = fleet.with_probes(fleet.expire(deadline)).await?;
    figures.insert("expired_s", Figure::Number(gone.as_secs_f64()));
    add(&mut figures, ["expiry_p50_ms", "expiry_p99_ms", "expiry_max_ms"], &expiry);
    Ok(figures)
}

fn per_second(count: usize, time: Duration) -> Figure {
    Figure::Number(count as f64 / time.as_secs_f64())
}

fn add(figures: &mut Figures, names: [&'static str; 3], times: &Latencies) {
    let q = times.quantiles();
    for (name, millis) in names.into_iter().zip([q.p50, q.p99, q.max]) {
        figures.insert(name, Figure::Number(millis));
    }
}

/// A session and its grants.
#[derive(Clone)]
struct Owner {
    session: Session,
    grants: Arc<Vec<Grant>>,
}

/// All holders: the bulk sessions and the probes.
struct Fleet {
    bulk: Vec<Owner>,
    probes: Vec<Owner>,
}

impl Fleet {
    /// Claims all leases. The probes' claims are interleaved with the bulk frames.
    async fn claim(leases: usize, within: Duration, connector: &Connector) -> Result<Fleet, RunError> {
        let (mut bulk, mut probes) = (Vec::new(), Vec::new());
        for number in 0..SESSIONS {
            let session = connector.session(number, TIMEOUT).await?;
            let part = (leases + SESSIONS - 1 - number) / SESSIONS;
            bulk.push(tokio::spawn(claim(session, format!("many{number}"), part, FRAME_STEPS, within)));
        }
        let frames = leases.div_ceil(SESSIONS * FRAME_STEPS).max(1);
        for number in 0..PROBES {
            let session = connector.session(number, TIMEOUT).await?;
            let frame = PROBE_LEASES.div_ceil(frames);
            let claims = claim(session, format!("other{number}"), PROBE_LEASES, frame, PROBE_TTL);
            probes.push(tokio::spawn(claims));
        }
        let mut fleet = Fleet { bulk: Vec::new(), probes: Vec::new() };
        for task in bulk {
            fleet.bulk.push(task.await.map_err(broken)??);
        }
        for task in probes {
            fleet.probes.push(task.await.map_err(broken)??);
        }
        Ok(fleet)
    }

    /// Runs the probes until `work` completes. Returns its result and their latencies.
    async fn with_probes<T>(
        &self,
        work: impl Future<Output = Result<T, RunError>>,
    ) -> Result<(T, Latencies), RunError> {
        let stop = Arc::new(AtomicBool::new(false));
        let mut tasks = JoinSet::new();
        for owner in &self.probes {
            tasks.spawn(extend_in_turn(owner.clone(), Arc::clone(&stop)));
        }
        let done = work.await;
        stop.store(true, Ordering::Release);
        let mut times = Latencies::default();
        while let Some(took) = tasks.join_next().await {
            took.map_err(broken)??.into_iter().for_each(|time| times.record(time));
        }
        Ok((done?, times))
    }

    /// Extends all bulk leases to the same deadline.
    async fn extend_to(&self, deadline: Instant) -> Result<(), RunError> {
        let extends = self.bulk.iter().map(async |owner| {
            for grants in owner.grants.chunks(FRAME_STEPS) {
                let ttl = deadline.saturating_duration_since(Instant::now());
                let steps = grants.iter().map(|grant| Step::Extend(grant.clone(), ttl)).collect();
                granted(&owner.session, steps).await?;
            }
            Ok(())
        });
        let extends: Vec<_> = extends.collect();
        stream::iter(extends).buffer_unordered(SESSIONS).try_collect::<()>().await
    }

    /// Waits until all bulk leases have expired. Returns the time since the deadline.
    async fn expire(&self, deadline: Instant) -> Result<Duration, RunError> {
        tokio::time::sleep_until(deadline.into()).await;
        loop {
            let left = self.counted().await?;
            let took = deadline.elapsed();
            if left == 0 {
                return Ok(took);
            }
            if took > GONE_WITHIN {
                return Err(RunError::Broken(format!(
                    "{left} leases are held {took:?} after their deadline"
                )));
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    async fn check_count(&self, leases: usize) -> Result<(), RunError> {
        match self.counted().await? {
            counted if counted == leases as u64 => Ok(()),
            counted => {
                Err(RunError::Broken(format!("{leases} leases are held, but the service counts {counted}")))
            }
        }
    }

    /// Asks the service how many bulk leases are held.
    async fn counted(&self) -> Result<u64, RunError> {
        Ok(count_held(&self.bulk[0].session).await? - (PROBES * PROBE_LEASES) as u64)
    }
}

/// Claims `count` leases with names and holders of 32 bytes, a frame at a time.
async fn claim(
    session: Session,
    group: String,
    count: usize,
    frame: usize,
    ttl: Duration,
) -> Result<Owner, RunError> {
    let grants = claim_all(&session, padded_claims(&group, count, ttl), frame).await?;
    Ok(Owner { session, grants: Arc::new(grants) })
}

async fn extend_in_turn(owner: Owner, stop: Arc<AtomicBool>) -> Result<Vec<Duration>, RunError> {
    let mut took = Vec::new();
    for grant in owner.grants.iter().cycle() {
        if stop.load(Ordering::Acquire) {
            break;
        }
        let sent = Instant::now();
        owner.session.extend(grant, PROBE_TTL).await.map_err(broken)?;
        took.push(sent.elapsed());
        sleep(PROBE_PAUSE).await;
    }
    Ok(took)
}

/// Fills the log until each member has taken its snapshots. Returns their total number.
async fn fill_log(connector: &Connector, cluster: &Cluster) -> Result<usize, RunError> {
    let session = connector.session(0, TIMEOUT).await?;
    let mut seen = snapshots(cluster.data()?)?;
    let before = seen.len();
    let wanted = before + SNAPSHOTS_EACH * cluster.pids().len();
    let began = Instant::now();
    while seen.len() < wanted {
        let claims = (0..FILLER_STEPS).map(|number| {
            let (name, value) = (format!("filler/{number}"), Some("x".repeat(FILLER_VALUE)));
            Step::Claim(Claim { ttl: PROBE_TTL, value, ..default_claim(name, "filler") })
        });
        let grants = granted(&session, claims.collect()).await?;
        session.bulk(grants.into_iter().map(Step::Release).collect()).await.map_err(broken)?;
        sleep(FILLER_EVERY).await;
        seen.extend(snapshots(cluster.data()?)?);
        if began.elapsed() > SNAPSHOTS_WITHIN {
            return Err(RunError::Broken(format!(
                "after {SNAPSHOTS_WITHIN:?} of filling the log, the members took only {} of {} \
                 snapshots",
                seen.len() - before,
                wanted - before
            )));
        }
    }
    Ok(seen.len() - before)
}

/// Lists all members' snapshot files. Each name contains the snapshot's last index, so a new
/// snapshot has a new path.
fn snapshots(data: &Path) -> Result<BTreeSet<PathBuf>, RunError> {
    let mut found = BTreeSet::new();
    for member in std::fs::read_dir(data)? {
        let Ok(files) = std::fs::read_dir(member?.path().join("snapshots")) else { continue };
        let paths = files.filter_map(|file| Some(file.ok()?.path()));
        let is_whole = |path: &PathBuf| path.extension().is_none();
        found.extend(paths.filter(is_whole));
    }
    Ok(found)
}

/// Kills a member, a follower if possible. Returns the time until it is ready again.
fn restart(cluster: &mut Cluster) -> Result<Duration, RunError> {
    tokio::task::block_in_place(|| {
        let member = cluster.follower()?;
        let killed = cluster.kill(&member)?;
        cluster.wait_for_restart(&member)?;
        Ok(killed.elapsed())
    })
}
