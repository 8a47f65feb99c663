//! Opens a log in two phases: `reader` validates all segments, and only then `repair` changes
//! files.

use std::sync::Arc;

use super::disk::Disk;
use super::error::OpenError;
use super::format::Identity;
use super::options::Options;
use super::reader::LogReader;
use super::repair::repair;
use super::replay::LogContents;
use super::writer::Writer;

/// Opens or creates the log in a folder. Validates all segments before it changes anything. On
/// success, the log's tail and the folder are synced.
pub fn open(
    disk: Arc<dyn Disk>,
    identity: Identity,
    options: Options,
) -> Result<(LogContents, Writer), OpenError> {
    let reader = LogReader::new(disk, identity, options)?.read()?;
    let cut = reader.validate()?;
    repair(reader, cut)
}

/// Returns the contents that [`open`] would, without changing the folder.
///
/// # Errors
/// The same as for [`open`].
pub fn read(disk: Arc<dyn Disk>, identity: Identity, options: Options) -> Result<LogContents, OpenError> {
    let reader = LogReader::new(disk, identity, options)?.read()?;
    let cut = reader.validate()?;
    let entry_reader = reader.entry_reader();
    Ok(reader.replay.finish(cut, entry_reader))
}
