//! A snapshot stores the whole state in one file, so that the log entries that it covers can be
//! purged. A backup has the same format: a header, any number of chunks, and a trailer.
//!
//! ```text
//! header    magic "TENUSNAP" │ version u16, from 1 │ group u16 = 0 │ header length u32
//!           cluster u128 │ writing member u64
//!           last entry: present u8, term u64, index u64
//!           membership's entry: present u8, term u64, index u64
//!           membership: length u32, bytes as in an entry's payload
//!           removed members (version 2 only): count u32, count x id u64, ascending
//!           crc32c u32 of all preceding bytes
//! chunk     'C' u8 │ length u32 │ crc32c u32 of the section │ section (crates/lease/src/snapshot.rs)
//! trailer   'E' u8 │ number of chunks u32 │ crc32c u32 of the chunks' checksums, in order
//! ```
//!
//! All numbers are little-endian. An absent entry has term and index 0. Version 2 is written only
//! if a member was ever removed. Every version keeps the header's length and checksum in the same
//! place, so that a newer format can be distinguished from damage.
//!
//! A snapshot is written to a temporary file, synced, and renamed to `snapshot-<term>-<index>`.
//! Then the folder is synced and older snapshots are deleted. A file with such a name is therefore
//! complete.
//!
//! If the newest snapshot is unreadable or its header does not match its name, the member refuses
//! to start, because the log may no longer have the entries that it covers.

mod backup;
mod error;
mod frozen;
#[cfg(any(test, feature = "parsers"))]
pub(crate) mod parsers;
pub(crate) mod parts;
mod read;
mod survivor;
#[cfg(test)]
mod tests;
mod write;

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::sync::Arc;

use lease::Table;

pub use backup::{Backup, BackupError, MemberStorage, RestoreSummary};
pub use error::SnapshotError;
pub use frozen::FrozenState;

use crate::log::{Disk, LogFile};
use crate::raft_types::{
    CommittedLeaderId, Peer, SnapshotMeta, log_id, record_id, roster, stored_membership,
};
use crate::shared::State;

const MAGIC: &[u8; 8] = b"TENUSNAP";
/// The newest supported format version.
const VERSION: u16 = 2;
/// The version of a snapshot without a list of removed members.
const VERSION_WITHOUT_REMOVALS: u16 = 1;
/// The offset of the last entry's id in the header.
const LAST_ENTRY_AT: u64 = 40;
const CHUNK: u8 = b'C';
const TRAILER: u8 = b'E';
/// The temporary name of a snapshot that is being received from another member.
const INCOMING: &str = "incoming.tmp";

/// A complete snapshot on disk.
#[derive(Clone)]
pub struct SnapshotFile {
    disk: Arc<dyn Disk>,
    name: String,
}

impl fmt::Debug for SnapshotFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.disk.path(&self.name))
    }
}

/// The cluster and member that a snapshot belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) cluster: u128,
    pub(crate) member: u64,
}

/// The part of a snapshot's state that is not in the lease table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Head {
    pub(crate) meta: SnapshotMeta,
    /// Ids of members that were removed.
    pub(crate) removed: BTreeSet<u64>,
}

impl Head {
    /// The head of a snapshot of `state`.
    pub(crate) fn of(state: &State) -> Head {
        let meta = SnapshotMeta {
            last_log_id: state.applied.map(log_id),
            last_membership: stored_membership(&state.roster),
        };
        Head { meta, removed: state.removed.clone() }
    }

    /// Replaces `state` by this head and its `table`. Returns the old table.
    pub(crate) fn install(self, table: Table, state: &mut State) -> Table {
        state.applied = self.meta.last_log_id.map(record_id);
        state.roster = roster(&self.meta.last_membership);
        state.removed = self.removed;
        std::mem::replace(&mut state.table, table)
    }
}

/// A snapshot file with its metadata, as openraft passes it around.
pub(crate) type Snapshot =
    openraft::Snapshot<CommittedLeaderId, openraft::Membership<u64, Peer>, SnapshotFile>;

/// A folder of snapshots.
#[derive(Clone)]
pub(crate) struct Snapshots {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) owner: Owner,
}

impl Snapshots {
    /// Loads and validates the newest snapshot.
    pub(crate) fn newest(&self) -> Result<Option<(Head, Table)>, SnapshotError> {
        self.newest_file()?.map(|(_, file)| file.read(self.owner)).transpose()
    }

    /// Deletes unfinished snapshots, and those before `newest`. A start that is refused must not call
    /// this, because its error says that nothing was changed.
    pub(crate) fn clean_up(&self, newest: &Head) -> Result<(), SnapshotError> {
        // Sync the folder first. If the last run was killed right after the rename, a power cut
        // could otherwise lose this snapshot after the older one is deleted.
        let removed = self
            .disk
            .sync_folder()
            .and_then(|()| self.remove_unfinished())
            .and_then(|()| self.remove_older(&name_of(&newest.meta)));
        removed.map_err(|error| SnapshotError::Io { path: self.disk.path(""), error })
    }

    /// Finds the newest snapshot, and reads only its header.
    pub(crate) fn newest_file(&self) -> Result<Option<(SnapshotMeta, SnapshotFile)>, SnapshotError> {
        let folder = |error| SnapshotError::Io { path: self.disk.path(""), error };
        let names = self.disk.list().map_err(folder)?;
        let Some(name) = names.into_iter().filter(|name| is_snapshot(name)).max() else { return Ok(None) };
        let file = SnapshotFile { disk: Arc::clone(&self.disk), name };
        let meta = file.meta(self.owner)?;
        match name_of(&meta) {
            named if named == file.name => Ok(Some((meta, file))),
            // An older copy has replaced the file. The entries that it lacks may be purged.
            named => Err(SnapshotError::Damaged {
                path: self.disk.path(&file.name),
                offset: LAST_ENTRY_AT,
                what: format!("its header is that of {named}"),
            }),
        }
    }

    /// The path of the snapshot with `head`, or of the folder for `None`.
    pub(crate) fn path(&self, head: Option<&Head>) -> String {
        self.disk.path(&head.map(|head| name_of(&head.meta)).unwrap_or_default())
    }

    /// Creates the temporary file for a snapshot from another member.
    pub(crate) fn create_incoming(&self) -> io::Result<Box<dyn LogFile>> {
        if self.disk.list()?.iter().any(|name| name == INCOMING) {
            self.disk.remove(INCOMING)?;
        }
        self.disk.create(INCOMING)
    }

    /// Validates the received snapshot, renames it, and deletes older snapshots.
    pub(crate) fn take_incoming(&self, file: Box<dyn LogFile>) -> io::Result<Snapshot> {
        file.sync_data()?;
        drop(file);
        let incoming = SnapshotFile { disk: Arc::clone(&self.disk), name: INCOMING.to_owned() };
        let (Head { meta, .. }, _) = incoming.read(self.owner).map_err(io::Error::other)?;
        let name = name_of(&meta);
        self.disk.rename(INCOMING, &name)?;
        self.disk.sync_folder()?;
        self.remove_older(&name)?;
        Ok(Snapshot { meta, snapshot: SnapshotFile { name, ..incoming } })
    }

    /// Removes only the snapshots older than `name`. A newer one may have arrived from another
    /// member meanwhile, and the log may already be purged up to it.
    fn remove_older(&self, name: &str) -> io::Result<()> {
        self.remove_where(|other| is_snapshot(other) && other < name)
    }

    /// Removes the temporary files of interrupted writes. Safe only at startup, when nothing is
    /// writing.
    fn remove_unfinished(&self) -> io::Result<()> {
        self.remove_where(|other| other.ends_with(".tmp"))
    }

    fn remove_where(&self, matches: impl Fn(&str) -> bool) -> io::Result<()> {
        for other in self.disk.list()?.iter().filter(|name| matches(name)) {
            self.disk.remove(other)?;
        }
        Ok(())
    }
}

fn name_of(meta: &SnapshotMeta) -> String {
    let (term, index) = meta.last_log_id.map_or((0, 0), |id| (id.leader_id.term, id.index));
    format!("snapshot-{term:016x}-{index:016x}")
}

fn is_snapshot(name: &str) -> bool {
    name.starts_with("snapshot-") && !name.ends_with(".tmp")
}
