//! Writes a backup to `backup.folder` whenever the newest one there is older than `backup.every`,
//! or has other bearer tokens than the cluster. A restore would otherwise revive a revoked token.
//!
//! The folder is the only record, so a restart keeps the schedule, and members can share a folder.
//! A backup gets its name, `tenure-CLUSTER-SECONDS.backup`, only once it is complete and synced.
//! The member's settings are saved beside it before that, and older backups are deleted afterwards.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use member::config::{BackupSchedule, Config};
use member::setup::settings::{SAVED_EXTENSION, SavedSettings};
use os::clock::wall_seconds;
use os::files;
use replica::FrozenState;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use crate::metrics::BackupState;
use crate::service::Service;

/// The longest time between two looks at the folder, and so between retries.
const CHECK_EVERY: Duration = Duration::from_secs(60);
/// A backup that is dated further ahead is ignored. Otherwise a clock that was once wrong would stop
/// the backups, or have the newest deleted.
const SKEW_SECONDS: i64 = 60;
/// An unfinished file of this age was left by a killed process.
const ABANDONED_SECONDS: i64 = 60 * 60;

/// Runs until the runtime stops.
pub(crate) async fn keep(
    service: Arc<Service>,
    config: Config,
    schedule: BackupSchedule,
    state: watch::Sender<BackupState>,
) {
    let pause = CHECK_EVERY.min(schedule.every / 4);
    let (cluster, member) = service.identity();
    let folder = Arc::new(BackupFolder { config, schedule, cluster, member });
    let mut is_first = true;
    loop {
        let result = write_if_due(&service, &folder, &state, std::mem::take(&mut is_first)).await;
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
    is_first: bool,
) -> io::Result<()> {
    let listed = Arc::clone(folder);
    let newest = spawn_blocking(move || listed.list("backup")).await??.pop().map(|(time, _)| time);
    state.send_modify(|state| state.newest = newest);
    if is_first {
        // A member that still replays its log lacks the latest tokens.
        catch_up(service).await;
    }
    if !service.expects_backups() {
        catch_up(service).await;
        service.set_backup_marker().await;
    }
    let folder = Arc::clone(folder);
    if let Some(time) = newest.filter(|time| wall_seconds() - time < folder.schedule.every.as_secs() as i64) {
        // Missing settings remain a failure until they can be saved.
        let listed = Arc::clone(&folder);
        let saved = spawn_blocking(move || listed.save_settings(time, None).map(|()| listed.tokens_at(time)));
        if has_tokens(service, saved.await??).await {
            return Ok(());
        }
    }
    // A member that is cut off must not replace good backups with its outdated state.
    catch_up(service).await;
    let time = wall_seconds();
    // A change between these two reads causes another backup.
    let tokens = service.digest_of_tokens();
    let service = Arc::clone(service);
    let frozen = spawn_blocking(move || service.freeze()).await?;
    let write = move || {
        // A backup without settings is better than none.
        let settings_result = folder.save_settings(time, Some(tokens));
        folder.add(&frozen, time).map(|()| settings_result)
    };
    let settings_result = spawn_blocking(write).await??;
    state.send_modify(|state| state.newest = Some(time));
    settings_result
}

/// Whether the cluster's tokens have this digest. Another member's backup may be ahead of this member.
async fn has_tokens(service: &Service, digest: Option<String>) -> bool {
    if digest == Some(service.digest_of_tokens()) {
        return true;
    }
    catch_up(service).await;
    digest == Some(service.digest_of_tokens())
}

async fn catch_up(service: &Service) {
    while service.barrier().await.is_err() {
        os::upkeep::due().await;
    }
}

struct BackupFolder {
    config: Config,
    schedule: BackupSchedule,
    cluster: u128,
    member: u64,
}

impl BackupFolder {
    fn prefix(&self) -> String {
        format!("tenure-{:032x}-", self.cluster)
    }

    fn path(&self, time: i64, extension: &str) -> PathBuf {
        self.schedule.folder.join(format!("{}{time}.{extension}", self.prefix()))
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

    /// Saves the settings for the backup of this time, unless it has some.
    fn save_settings(&self, time: i64, tokens: Option<String>) -> io::Result<()> {
        let path = self.path(time, SAVED_EXTENSION);
        if path.try_exists()? {
            return Ok(());
        }
        let text = SavedSettings::text(&self.config, tokens)
            .map_err(|error| io::Error::other(format!("the backup lacks the settings, because {error}")))?;
        self.write(&path, |file| file.write_all(text.as_bytes()))
    }

    /// The digest of the tokens in the backup of this time.
    fn tokens_at(&self, time: i64) -> Option<String> {
        let text = fs::read_to_string(self.path(time, SAVED_EXTENSION)).ok()?;
        toml::from_str::<SavedSettings>(&text).ok()?.tokens
    }

    /// Writes a backup, and deletes the surplus.
    fn add(&self, frozen: &FrozenState, time: i64) -> io::Result<()> {
        self.remove_abandoned(time - ABANDONED_SECONDS)?;
        let path = self.path(time, "backup");
        self.write(&path, |file| frozen.encode(self.cluster, self.member, |piece| file.write_all(&piece)))?;
        tracing::info!(path = %path.display(), "wrote a backup");
        let mut kept = self.list("backup")?;
        let mut surplus = Vec::new();
        // Otherwise a few changes of tokens would displace all older backups.
        if let [.., (first, _), _, (last, _)] = kept[..]
            && last - first < self.schedule.every.as_secs() as i64
        {
            surplus.push(kept.remove(kept.len() - 2));
        }
        surplus.extend(kept.drain(..kept.len().saturating_sub(self.schedule.keep)));
        for (_, old) in &surplus {
            files::remove(old)?;
            files::remove(&old.with_extension(SAVED_EXTENSION))?;
        }
        Ok(())
    }

    /// Deletes unfinished files, and settings without a backup. Another member may need newer ones.
    fn remove_abandoned(&self, before: i64) -> io::Result<()> {
        let mut found = self.list(SAVED_EXTENSION)?;
        found.retain(|(time, _)| matches!(self.path(*time, "backup").try_exists(), Ok(false)));
        found.extend(self.list("tmp")?);
        found.iter().filter(|(time, _)| *time < before).try_for_each(|(_, path)| files::remove(path))
    }

    /// Writes a file atomically, even if another member writes the same one.
    fn write(&self, path: &Path, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let unfinished = path.with_extension(format!("{}tmp", self.member));
        let write = || {
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(&unfinished)?;
            fill(&mut file)?;
            file.sync_all()?;
            files::rename(&unfinished, path)
        };
        write().inspect_err(|_| drop(files::remove(&unfinished)))?;
        files::sync_folder(&self.schedule.folder)
    }
}
