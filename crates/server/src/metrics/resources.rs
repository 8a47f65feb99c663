//! The resources of a member that can run out: disk space, connections and certificates.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::wire::DiskUsage;
use auth::tls::{HandshakeCounters, Reload};
use member::connection_limit::ConcurrencyLimit;
use tokio::sync::watch;

use super::sample::BackupState;

/// How long a reading of the disk may take before the previous one is used.
const PROBE_WITHIN: Duration = Duration::from_millis(250);

/// The parts of a server that its metrics describe, besides the replica.
pub(crate) struct Resources {
    /// `None` if the log is in PostgreSQL.
    pub(crate) disk: Option<DiskProbe>,
    pub(crate) connections: Arc<ConcurrencyLimit>,
    /// `limits.connections`. The limit in effect is lower if too few files can be opened.
    pub(crate) connections_configured: usize,
    pub(crate) certificates: Vec<Arc<dyn Reload>>,
    /// Returns the URL of the client port, if its certificate is managed. A reload can change it.
    pub(crate) endpoint: Box<dyn Fn() -> Option<String> + Send + Sync>,
    /// The setting `tls.cluster_name`.
    pub(crate) cluster_name: Option<String>,
    /// The URL with that name.
    pub(crate) cluster_endpoint: Option<String>,
    /// The setting `peer.voters`.
    pub(crate) initial_voters: BTreeMap<u64, String>,
    /// The setting `peer.addresses`.
    pub(crate) address_overrides: BTreeMap<u64, String>,
    /// `None` unless `backup.folder` is set.
    pub(crate) backup: Option<watch::Receiver<BackupState>>,
    pub(crate) handshakes: Arc<HandshakeCounters>,
}

impl Default for Resources {
    fn default() -> Resources {
        Resources {
            disk: None,
            connections: ConcurrencyLimit::new(0),
            connections_configured: 0,
            certificates: Vec::new(),
            endpoint: Box::new(|| None),
            cluster_name: None,
            cluster_endpoint: None,
            initial_voters: BTreeMap::new(),
            address_overrides: BTreeMap::new(),
            backup: None,
            handshakes: Arc::default(),
        }
    }
}

/// Measures the data folder. A hung disk blocks only one thread, so the metrics stay available.
pub(crate) struct DiskProbe {
    log: PathBuf,
    snapshots: PathBuf,
    running: Arc<ConcurrencyLimit>,
    latest: Arc<Mutex<Option<DiskUsage>>>,
}

impl DiskProbe {
    /// Takes a first reading of the two folders.
    pub(crate) fn new(log: PathBuf, snapshots: PathBuf) -> DiskProbe {
        let latest = Arc::new(Mutex::new(measure(&log, &snapshots)));
        DiskProbe { log, snapshots, running: ConcurrencyLimit::new(1), latest }
    }

    /// The latest reading. `None` if the folders cannot be read.
    pub(crate) async fn read(&self) -> Option<DiskUsage> {
        if let Some(permit) = self.running.enter() {
            let (log, snapshots, latest) =
                (self.log.clone(), self.snapshots.clone(), Arc::clone(&self.latest));
            let probe = tokio::task::spawn_blocking(move || {
                let usage = measure(&log, &snapshots);
                *latest.lock().unwrap_or_else(PoisonError::into_inner) = usage;
                drop(permit);
            });
            drop(tokio::time::timeout(PROBE_WITHIN, probe).await);
        }
        self.latest.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn measure(log: &Path, snapshots: &Path) -> Option<DiskUsage> {
    Some(DiskUsage {
        log_bytes: folder_bytes(log)?,
        snapshot_bytes: folder_bytes(snapshots)?,
        ..file_system_usage(log)?
    })
}

/// The size and the free space of the file system that contains `path`.
pub(crate) fn file_system_usage(path: &Path) -> Option<DiskUsage> {
    let system = nix::sys::statvfs::statvfs(path).ok()?;
    Some(DiskUsage {
        free_bytes: (system.blocks_available() as u64).saturating_mul(system.fragment_size()),
        size_bytes: (system.blocks() as u64).saturating_mul(system.fragment_size()),
        ..DiskUsage::default()
    })
}

/// The total size of a folder's files. A file that is deleted meanwhile counts as empty.
fn folder_bytes(folder: &Path) -> Option<u64> {
    Some(std::fs::read_dir(folder).ok()?.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum())
}
