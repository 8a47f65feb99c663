//! Measures the CPU time, log syncs and written bytes of a service over a window. A figure that
//! cannot be measured is left out.
//!
//! Linux has two counts of written bytes, and neither is exact. The disk's count includes all other
//! programs. A process's count is of the page cache that it dirtied: with large folios, a write of
//! a few bytes may count as 256 KiB, although only one block reaches the disk.

use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};

use database::Url;
use futures_util::future::try_join_all;
use loadtest::connector::Connector;
use loadtest::{RunError, broken, process};
use nix::sys::stat::{major, minor};

use super::cost::Cost;
use super::{Figure, Figures};

/// The timeout for one member's metrics.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Time for the servers to finish the work that a request for their sync counts has caused.
const AFTERMATH: Duration = Duration::from_millis(200);
/// The unit of a block device's statistics, whatever its real sector size.
const SECTOR_BYTES: u64 = 512;
const SECONDS_PER_DAY: f64 = 86_400.0;

/// Where a service counts the syncs of its log.
pub(super) enum SyncCounter {
    Missing,
    /// The series with this name, in the `/metrics` of each endpoint.
    Metric(Box<Connector>, &'static str),
    /// PostgreSQL's statistics.
    Wal(Box<Url>),
}

impl SyncCounter {
    /// Each member's count, or `None` if a member has no such counter.
    async fn read(&self) -> Result<Option<Vec<f64>>, RunError> {
        match self {
            SyncCounter::Missing => Ok(None),
            SyncCounter::Metric(connector, name) => {
                let pages =
                    connector.endpoints.iter().map(|member| connector.page(member, "/metrics", TIMEOUT));
                let count = |page: &String| {
                    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
                };
                Ok(try_join_all(pages).await?.iter().map(count).collect())
            }
            SyncCounter::Wal(url) => {
                let connection = database::connect(url).await.map_err(broken)?;
                // PostgreSQL has this column only in versions 14 to 17.
                let rows = connection.query_typed("SELECT wal_sync::float8 FROM pg_stat_wal", &[]).await;
                Ok(rows.ok().map(|rows| rows.iter().map(|row| row.get(0)).collect()))
            }
        }
    }
}

/// The servers to measure.
pub(super) struct Meter {
    /// Empty for external servers.
    pub(super) pids: Vec<u32>,
    pub(super) syncs: SyncCounter,
}

/// The counters at the start of a window.
pub(super) struct Baseline {
    syncs: Option<Vec<f64>>,
    syncs_read_at: Instant,
    system: SystemCounters,
}

/// The counters of the operating system. Reading them causes no work for the servers.
struct SystemCounters {
    cost: Option<Cost>,
    dirtied_bytes: Option<u64>,
    disk_bytes: Option<u64>,
    read_at: Instant,
}

impl SystemCounters {
    fn read(pids: &[u32]) -> SystemCounters {
        let are_local = !pids.is_empty();
        SystemCounters {
            dirtied_bytes: are_local.then(|| process::dirtied_bytes(pids)).flatten(),
            disk_bytes: are_local.then(disk_bytes).flatten(),
            cost: Cost::baseline(pids),
            read_at: Instant::now(),
        }
    }
}

impl Meter {
    /// Starts a window. Sync counts are read outside it, because such a request is a large part of
    /// an idle server's work.
    pub(super) async fn open(&self) -> Result<Baseline, RunError> {
        let (syncs, syncs_read_at) = (self.syncs.read().await?, Instant::now());
        tokio::time::sleep(AFTERMATH).await;
        Ok(Baseline { syncs, syncs_read_at, system: SystemCounters::read(&self.pids) })
    }

    /// Ends a window in which `keep_alives` have succeeded, and returns its figures.
    pub(super) async fn close(&self, baseline: &Baseline, keep_alives: u64) -> Result<Figures, RunError> {
        let (before, after) = (&baseline.system, SystemCounters::read(&self.pids));
        let seconds = (after.read_at - before.read_at).as_secs_f64();
        let rate =
            |before: Option<u64>, after: Option<u64>| Some(after?.checked_sub(before?)? as f64 / seconds);
        let cpu = after.cost.as_ref().zip(before.cost.as_ref());
        let cpu_s = cpu.map(|(after, before)| after.cpu_since(before).as_secs_f64());
        let disk = rate(before.disk_bytes, after.disk_bytes);

        let syncs = self.syncs.read().await?;
        let sync_seconds = baseline.syncs_read_at.elapsed().as_secs_f64();
        let syncs = syncs.zip(baseline.syncs.as_ref()).map(|(after, before)| {
            after
                .iter()
                .zip(before)
                .map(|(after, before)| (after - before) / sync_seconds)
                .collect::<Vec<_>>()
        });

        let numbers = [
            ("keep_alives_per_s", Some(keep_alives as f64 / seconds)),
            ("server_cpu_percent", cpu_s.map(|cpu| cpu * 100.0 / seconds)),
            (
                "server_cpu_us_per_op",
                cpu_s.filter(|_| keep_alives > 0).map(|cpu| cpu * 1e6 / keep_alives as f64),
            ),
            ("syncs_per_s", syncs.iter().flatten().copied().reduce(f64::max)),
            ("disk_kb_per_s", disk.map(|bytes| bytes / 1e3)),
            ("disk_gb_per_day", disk.map(|bytes| bytes * SECONDS_PER_DAY / 1e9)),
            ("dirtied_kb_per_s", rate(before.dirtied_bytes, after.dirtied_bytes).map(|bytes| bytes / 1e3)),
        ];
        let numbers = numbers.into_iter().filter_map(|(name, number)| Some((name, Figure::Number(number?))));
        Ok(numbers.chain(syncs.map(|each| ("syncs_per_s_each", Figure::Numbers(each)))).collect())
    }
}

/// The bytes written to the block device of the temporary servers' folders. `None` if their file
/// system has no single device, as with tmpfs, overlayfs and Btrfs.
fn disk_bytes() -> Option<u64> {
    let device = std::fs::metadata(std::env::temp_dir()).ok()?.dev();
    let stat =
        std::fs::read_to_string(format!("/sys/dev/block/{}:{}/stat", major(device), minor(device))).ok()?;
    Some(stat.split_whitespace().nth(6)?.parse::<u64>().ok()? * SECTOR_BYTES)
}
