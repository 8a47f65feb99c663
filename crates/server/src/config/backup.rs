//! The settings of automatic backups.

use std::path::PathBuf;
use std::time::Duration;

use super::raw::RawSettings;
use super::value::{self, RawValue};

const KEEP_MAX: usize = 10_000;

/// Where and how often a member writes backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BackupSchedule {
    pub(crate) folder: PathBuf,
    /// At least a second, because the name of a backup has its time in seconds.
    pub(crate) every: Duration,
    /// The number of backups to keep; at least 1.
    pub(crate) keep: usize,
}

impl BackupSchedule {
    /// `None` unless `backup.folder` is set.
    pub(super) fn parse(raws: &RawSettings) -> Option<BackupSchedule> {
        let every = raws.get("backup.every", interval).unwrap_or(Duration::from_hours(6));
        let keep = raws.get("backup.keep", |raw| value::up_to(KEEP_MAX, raw)).unwrap_or(8);
        Some(BackupSchedule { folder: raws.get_path("backup.folder")?, every, keep })
    }
}

fn interval(raw: &RawValue) -> Result<Duration, String> {
    let expected = || "a duration with its unit (s, m or h) from 1s to 24h, such as \"6h\"".to_owned();
    value::duration(raw).ok().filter(|every| every.as_secs() > 0).ok_or_else(expected)
}
