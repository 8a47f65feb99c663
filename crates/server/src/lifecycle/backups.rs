//! Writes a backup to `backup.folder` whenever the newest one there is older than `backup.every`.
//!
//! The folder is the only record, so a restart keeps the schedule, and members can share a folder.
//! A backup gets its name, `tenure-CLUSTER-SECONDS.backup`, only once it is complete and synced.
//! Older ones are deleted after that.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use replica::FrozenState;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use crate::config::BackupSchedule;
use crate::metrics::BackupState;
use crate::os::clock::wall_seconds;
use crate::os::{files, upkeep};
use crate::service::Service;

/// The longest time between two looks at the folder, and so between retries.
const CHECK_EVERY: Duration = Duration::from_secs(60);
/// A backup that is dated further ahead is ignored. Otherwise a clock that was once wrong would stop
/// the backups, or have the newest deleted.
const SKEW_SECONDS: i64 = 60;
/// An unfinished file of this age was left by a killed process.
const ABANDONED_SECONDS: i64 = 60 * 60;

/// Runs until the runtime stops.
pub(crate) async fn keep(service: Arc<Service>, schedule: BackupSchedule, state: watch::Sender<BackupState>) {
    let pause = CHECK_EVERY.min(schedule.every / 4);
    let (cluster, member) = service.identity();
    let folder = Arc::new(BackupFolder { schedule, cluster, member });
    loop {
        let result = write_if_due(&service, &folder, &state).await;
        let error = result.err().map(|error| format!("{}: {error}", folder.schedule.folder.display()));
        if error.is_some() && error != state.borrow().error {
            tracing::error!(error, "a backup failed: check backup.folder");
        }
        state.send_modify(|state| state.error = error);
        tokio::time::sleep(pause).await;
    }
}

async fn write_if_due(
    service: &Arc<Service>,
    folder: &Arc<BackupFolder>,
    state: &watch::Sender<BackupState>,
) -> io::Result<()> {
    let listed = Arc::clone(folder);
    let newest = spawn_blocking(move || listed.list("backup")).await??.pop().map(|(time, _)| time);
    state.send_modify(|state| state.newest = newest);
    if newest.is_some_and(|time| wall_seconds() - time < folder.schedule.every.as_secs() as i64) {
        return Ok(());
    }
    // A member that is cut off must not replace good backups with its outdated state.
    while service.barrier().await.is_err() {
        upkeep::due().await;
    }
    let time = wall_seconds();
    let service = Arc::clone(service);
    let frozen = spawn_blocking(move || service.freeze()).await?;
    let folder = Arc::clone(folder);
    spawn_blocking(move || folder.add(&frozen, time)).await??;
    state.send_modify(|state| state.newest = Some(time));
    Ok(())
}

struct BackupFolder {
    schedule: BackupSchedule,
    cluster: u128,
    member: u64,
}

impl BackupFolder {
    fn prefix(&self) -> String {
        format!("tenure-{:032x}-", self.cluster)
    }

    /// This cluster's files with an extension, and their times, oldest first.
    fn list(&self, extension: &str) -> io::Result<Vec<(i64, PathBuf)>> {
        files::make_folders(&self.schedule.folder)?;
        let prefix = self.prefix();
        let time_in = |name: &str| {
            let (time, rest) = name.strip_prefix(&prefix)?.split_once('.')?;
            time.parse().ok().filter(|_| rest.trim_start_matches(char::is_numeric) == extension)
        };
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.schedule.folder)? {
            let entry = entry?;
            found.extend(entry.file_name().to_str().and_then(time_in).map(|time| (time, entry.path())));
        }
        found.retain(|(time, _)| *time <= wall_seconds() + SKEW_SECONDS);
        found.sort();
        Ok(found)
    }

    /// Writes a backup, and deletes the surplus.
    fn add(&self, frozen: &FrozenState, time: i64) -> io::Result<()> {
        for (_, path) in self.list("tmp")?.iter().filter(|(begun, _)| *begun < time - ABANDONED_SECONDS) {
            files::remove(path)?;
        }
        let path = self.schedule.folder.join(format!("{}{time}.backup", self.prefix()));
        let unfinished = path.with_extension(format!("{}tmp", self.member));
        let write = || {
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(&unfinished)?;
            frozen.encode(self.cluster, self.member, |piece| file.write_all(&piece))?;
            file.sync_all()?;
            files::rename(&unfinished, &path)
        };
        write().inspect_err(|_| drop(files::remove(&unfinished)))?;
        files::sync_folder(&self.schedule.folder)?;
        tracing::info!(path = %path.display(), "wrote a backup");
        self.list("backup")?.iter().rev().skip(self.schedule.keep).try_for_each(|(_, old)| files::remove(old))
    }
}
