//! The settings of automatic backups.

use std::path::PathBuf;
use std::time::Duration;

use input::duration::GoDuration;

use super::raw::RawSettings;
use super::value::{self, RawValue};

const KEEP_MAX: usize = 10_000;

/// Where and how often a member writes backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSchedule {
    /// The folder for the backups.
    pub folder: PathBuf,
    /// At least a second, because the name of a backup has its time in seconds.
    pub every: Duration,
    /// The number of backups to keep; at least 1.
    pub keep: usize,
    /// Whether joiners get these settings.
    pub(crate) is_inherited: bool,
}

impl BackupSchedule {
    /// `None` unless `backup.folder` is set.
    pub(super) fn parse(raws: &RawSettings) -> Option<BackupSchedule> {
        let every = raws.get("backup.every", interval).unwrap_or(Duration::from_hours(6));
        let keep = raws.get("backup.keep", |raw| value::up_to(KEEP_MAX, raw)).unwrap_or(8);
        let is_inherited = raws.get("backup.inherit", value::yes_or_no).unwrap_or(true);
        Some(BackupSchedule { folder: raws.get_path("backup.folder")?, every, keep, is_inherited })
    }

    /// The table `backup` for another member's file.
    pub(crate) fn settings(&self) -> toml::Table {
        let folder = std::path::absolute(&self.folder).unwrap_or_else(|_| self.folder.clone());
        let settings = [
            ("folder", folder.display().to_string().into()),
            ("every", GoDuration::from(self.every).to_string().into()),
            ("keep", (self.keep as i64).into()),
            ("inherit", self.is_inherited.into()),
        ];
        settings.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
    }
}

fn interval(raw: &RawValue) -> Result<Duration, String> {
    let expected = || "a duration with its unit (s, m or h) from 1s to 24h, such as \"6h\"".to_owned();
    value::duration(raw).ok().filter(|every| every.as_secs() > 0).ok_or_else(expected)
}
