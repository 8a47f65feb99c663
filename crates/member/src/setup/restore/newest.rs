//! Finds the newest automatic backup in a folder, and the settings beside a backup.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use os::clock::wall_seconds;

use super::{RebuildError, RestoreError};
use crate::data::names_in;
use crate::setup::settings::{SAVED_EXTENSION, SavedSettings};

/// How far the clock of the backup's writer may have been ahead of this machine's.
const SKEW_SECONDS: i64 = 60 * 60;

/// The newest file with a name of the form `tenure-CLUSTER-SECONDS.backup`, and its age.
///
/// # Errors
/// There is none, or the choice is doubtful.
pub fn newest_backup(folder: &Path) -> Result<(PathBuf, Duration), RebuildError> {
    let doubt = |what: String| {
        RebuildError::Usage(format!("{} has {what}: name the backup's file", folder.display()))
    };
    let names = names_in(folder).map_err(RestoreError::from)?;
    let backups: Vec<_> = names.iter().filter_map(|name| Some((time_and_cluster(name)?, name))).collect();
    let ((time, cluster), name) =
        backups.iter().max().ok_or_else(|| doubt("no automatic backup".to_owned()))?;
    if *time > wall_seconds() + SKEW_SECONDS {
        return Err(doubt(format!("a backup that is ahead of this machine's clock, {name}")));
    }
    let is_later = |other: &&String| {
        let is_manual = other.ends_with(".backup") && time_and_cluster(other).is_none();
        is_manual && folder.join(other).metadata().is_ok_and(|it| it.mtime() > *time)
    };
    if let Some(other) = names.iter().find(is_later) {
        return Err(doubt(format!("{other}, which may be newer than the last automatic backup, {name}")));
    }
    let newest = folder.join(name);
    let saved = settings_beside(&newest)?.unwrap_or_default();
    let former = saved.get("tls", "former_clusters").and_then(|it| it.as_str()).unwrap_or_default();
    // A predecessor that went on writing is still in use, so its successor may be only a trial.
    let began = backups.iter().filter(|((_, id), _)| id == cluster).map(|((time, _), _)| time).min();
    let has_ended = |time, id: &str| former.contains(id) && Some(time) <= began;
    match backups.iter().rfind(|((time, id), _)| id != cluster && !has_ended(time, id)) {
        Some((_, other)) => Err(doubt(format!("backups of different clusters, such as {name} and {other}"))),
        None => Ok((newest, Duration::from_secs(wall_seconds().saturating_sub(*time).max(0) as u64))),
    }
}

fn time_and_cluster(name: &str) -> Option<(i64, &str)> {
    let (cluster, time) = name.strip_prefix("tenure-")?.strip_suffix(".backup")?.split_once('-')?;
    (cluster.len() == 32).then_some((time.parse().ok()?, cluster))
}

/// `None` if the backup was not automatic, or is from a version that saved no settings.
pub(super) fn settings_beside(backup: &Path) -> Result<Option<SavedSettings>, RebuildError> {
    let path = backup.with_extension(SAVED_EXTENSION);
    let invalid = |cause: String| {
        let path = path.display();
        RebuildError::Usage(format!("{path} cannot be read ({cause}): correct it, or name another backup"))
    };
    // Beside `tenure.backup`, such a file is a member's configuration.
    let is_configuration = path.ends_with("tenure.toml");
    let bytes = match input::file::read(&path) {
        _ if is_configuration => return Ok(None),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        result => result.map_err(|error| invalid(error.to_string()))?,
    };
    let text = input::text::read(&bytes).map_err(|error| invalid(error.to_string()))?;
    toml::from_str(text).map(Some).map_err(|error| invalid(error.message().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_counts_only_if_its_predecessor_has_ended() {
        let folder = tempfile::tempdir().unwrap();
        let add = |cluster: u8, time: u32| {
            let path = folder.path().join(format!("tenure-{cluster:032x}-{time}.backup"));
            std::fs::write(&path, "").unwrap();
            path
        };
        let [.., newest] = [add(2, 9), add(1, 20), add(1, 100)];
        assert!(newest_backup(folder.path()).is_err());
        let settings = format!("settings.tls.former_clusters = \"{:032x}\"", 2);
        std::fs::write(newest.with_extension(SAVED_EXTENSION), settings).unwrap();
        assert_eq!(newest_backup(folder.path()).unwrap().0, newest);
        add(2, 30);
        assert!(newest_backup(folder.path()).is_err());
        std::fs::write(folder.path().join("manual.backup"), "").unwrap();
        assert!(newest_backup(folder.path()).unwrap_err().to_string().contains("manual.backup"));
    }
}
