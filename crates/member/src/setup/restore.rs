//! `tenure restore` and `tenure recover`: create the data folder of a new cluster's first member,
//! offline and atomically. A restore reads a backup. A recovery reads the folder of a *survivor*, a
//! remaining member of a cluster that has lost its majority.
//!
//! ```text
//! mark the folder ─▶ read and verify ─▶ write log and snapshot ─▶ write identity, unmark
//! ```
//!
//! The folder is marked first, because reading can be slow. If the process is killed, no server
//! starts from the folder, and the command can start over in it. `schema` restores into a
//! PostgreSQL database instead, and `rebuild` also sets up a new machine.
//!
//! The epoch (upper half) of the new
//! tokens is at least the number of seconds since 2020, so restoring a backup again gives higher
//! tokens. An implausible clock is therefore rejected.

#![allow(
    clippy::disallowed_types,
    reason = "the epoch of a restore must increase across clusters that share no state"
)]

mod error;
mod folder;
mod newest;
mod rebuild;
mod schema;

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use lease::Recovery;
use os::clock::SECONDS_2020;
use os::files;
use replica::{Backup, MemberStorage, RestoreSummary};

use crate::config::Config;
use crate::data::{Command, DataFolder, Identity, NewDataFolder, peer_listen_of};
use folder::{NewFolder, NewStore};

pub use error::{RebuildError, RestoreError};
pub use folder::{CaKeyPresence, Replacement};
pub use newest::newest_backup;
pub use rebuild::{Rebuild, Rebuilt};
pub use schema::{DatabaseTarget, restore_to_database};

/// The start of 2026. An earlier time predates this program, so it must be wrong.
const SECONDS_LEAST: u64 = 1_767_225_600;

/// The location and identity of the new cluster's first member.
#[derive(Clone, Debug)]
pub struct RestoreTarget {
    /// The data folder. It must be missing, empty, or contain only the identity that `tenure init`
    /// writes for a single member.
    pub data: PathBuf,
    /// The new cluster's id, which must never have been used. Random by default.
    pub cluster: Option<u128>,
    /// The member's id. Defaults to the survivor's id in a recovery, and to 1 in a restore.
    pub member: Option<u64>,
    /// The member's peer address. Defaults to its address in the old cluster, if known.
    pub address: Option<String>,
    /// If set, derives a complete member folder, with certificates and configuration, from an old
    /// member's folder. This overrides the data folder and the ids above.
    pub whole: Option<Replacement>,
    /// Allows a data folder on a volatile file system.
    pub allow_volatile_data: bool,
}

/// Options for restoring a backup.
#[derive(Clone, Debug)]
pub struct Restore<Target = RestoreTarget> {
    /// The backup.
    pub file: PathBuf,
    /// The member or the schema to create.
    pub new: Target,
    /// Frees leases at once when the restore ends their grants. Safe only if no holder can still
    /// believe in a grant.
    pub discard_grants: bool,
    /// Keeps client tokens valid, including those revoked after the backup was taken.
    pub keep_tokens: bool,
}

/// Options for recovering a cluster that has permanently lost its majority.
#[derive(Clone, Debug)]
pub struct Recover {
    /// The survivor's data folder, which is not changed.
    pub survivor: PathBuf,
    /// The member to create.
    pub new: RestoreTarget,
}

/// A summary of the survivor's state.
#[derive(Clone, Debug)]
pub struct Survivor {
    /// The old cluster's id.
    pub cluster: u128,
    /// The survivor's member id, which it keeps.
    pub member: u64,
    /// The old cluster's voters.
    pub voters: Vec<u64>,
    /// The term and the index of the last entry of its log.
    pub last: (u64, u64),
    /// How many leases are held.
    pub held: u64,
    /// Whether the old cluster has found that this folder lacks acknowledged data.
    pub has_lost_data: bool,
}

/// The cluster that a restore or recovery created.
#[derive(Clone, Debug)]
pub struct NewCluster {
    /// Its id.
    pub cluster: u128,
    /// Its first member's id.
    pub member: u64,
    /// That member's data folder.
    pub data: PathBuf,
    /// That member's peer address, if known.
    pub address: Option<String>,
    /// Whether the member's folder has the CA key needed to add members.
    pub has_ca: CaKeyPresence,
    /// What happened to the grants.
    pub restored: RestoreSummary,
}

/// Reads a backup and checks all of it.
///
/// # Errors
/// [`RestoreError`] names the file, the byte and what is wrong.
pub fn read_backup(path: &Path) -> Result<Backup, RestoreError> {
    read(path, open(path)?)
}

fn open(path: &Path) -> Result<File, RestoreError> {
    let failed = |error| RestoreError::Open { path: path.to_owned(), error };
    let file = File::open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.is_file() {
        Ok(file)
    } else {
        Err(failed(io::Error::other("it is not a regular file")))
    }
}

fn read(path: &Path, file: File) -> Result<Backup, RestoreError> {
    Ok(Backup::read(path.display().to_string(), Box::new(file))?)
}

/// Restores a backup.
///
/// # Errors
/// [`RestoreError`]. The folder is unchanged.
pub fn restore(restore: &Restore) -> Result<NewCluster, RestoreError> {
    let epoch = epoch(SystemTime::now())?;
    let file = open(&restore.file)?;
    let target = restore.new.take(Command::Restore, 1)?;
    target.fill(restore.read(file)?, epoch, restore.recovery())
}

impl<Target> Restore<Target> {
    fn read(&self, file: File) -> Result<Backup, RestoreError> {
        let backup = read(&self.file, file)?;
        Ok(if self.keep_tokens { backup.keeping_credentials() } else { backup })
    }

    fn recovery(&self) -> Recovery {
        if self.discard_grants { Recovery::DiscardGrants } else { Recovery::Restore }
    }
}

/// Creates a new cluster from a survivor's state. Its grants are kept, each with its full ttl.
/// Changes that only the lost members had are lost.
///
/// # Errors
/// [`RestoreError`]. Both folders are unchanged.
pub fn recover(recover: &Recover) -> Result<(Survivor, NewCluster), RestoreError> {
    let epoch = epoch(SystemTime::now())?;
    check_whole(&recover.survivor)?;
    let old = DataFolder::of_stopped(&recover.survivor)?;
    let Identity { cluster, member, begun, lost, .. } = old.identity();
    if !begun {
        return Err(RestoreError::NeverInStep { path: recover.survivor.clone() });
    }
    let mut target = recover.new.take(Command::Recover, member)?;
    target.listen = peer_listen_of(&recover.survivor);
    let home = home(cluster, member, old.log(), old.snapshots())?;
    let left = Backup::of_survivor(&home).map_err(RestoreError::Survivor)?;
    let last = (left.term(), left.index());
    let survivor =
        Survivor { cluster, member, voters: left.voters(), last, held: left.held(), has_lost_data: lost };
    Ok((survivor, target.fill(left, epoch, Recovery::SoleSurvivor)?))
}

/// Rejects a folder without an identity, a log or a snapshot folder.
fn check_whole(path: &Path) -> Result<(), RestoreError> {
    match ["identity.toml", "log", "snapshots"].into_iter().find(|part| !path.join(part).exists()) {
        Some(lacks) => Err(RestoreError::NoMember { path: path.to_owned(), lacks }),
        None => Ok(()),
    }
}

impl RestoreTarget {
    /// Takes the location and identity from the configuration of a single-member cluster.
    ///
    /// # Errors
    /// [`RestoreError::NotAlone`] or [`RestoreError::NeedsRaft`].
    pub fn configured(config: &Config) -> Result<RestoreTarget, RestoreError> {
        if config.store.is_some() {
            return Err(RestoreError::NeedsRaft);
        }
        let joins = config.peer_join.then_some("peer.join");
        let several = (config.peer_voters.len() > 1).then_some("peer.voters");
        match joins.or(several) {
            Some(setting) => Err(RestoreError::NotAlone { setting }),
            None => Ok(RestoreTarget {
                data: config.data.clone(),
                cluster: config.cluster,
                member: config.member,
                address: None,
                whole: None,
                allow_volatile_data: config.allow_volatile_data,
            }),
        }
    }

    /// Locks and marks the data folder before the source is read. No server starts from it until it
    /// is filled.
    fn take(&self, command: Command, member: u64) -> Result<PreparedTarget, RestoreError> {
        let folder = self.whole.as_ref().map(Replacement::begin).transpose()?;
        let ids = match &folder {
            Some(folder) => (rand::random(), folder.config.member.unwrap_or(member)),
            None => (self.cluster.unwrap_or_else(rand::random), self.member.unwrap_or(member)),
        };
        let root = folder.as_ref().map_or_else(|| self.data.clone(), NewFolder::data);
        let configured = folder.as_ref().map(|folder| &folder.config);
        let allow_volatile = self.allow_volatile_data || configured.is_some_and(|it| it.allow_volatile_data);
        let voter_address = configured.and_then(|it| it.peer_voters.get(&ids.1).cloned());
        let data = NewDataFolder::begin(&root, command, Some(ids), allow_volatile)?;
        let final_path =
            self.whole.as_ref().map_or_else(|| self.data.clone(), |whole| whole.folder.join("data"));
        Ok(PreparedTarget {
            data,
            folder,
            ids,
            address: self.address.clone(),
            voter_address,
            listen: None,
            final_path,
        })
    }
}

/// The new member's folders, locked and still empty.
struct PreparedTarget {
    data: NewDataFolder,
    /// The complete member folder, if requested.
    folder: Option<NewFolder>,
    /// The cluster's id, and the member's.
    ids: (u128, u64),
    /// The requested peer address.
    address: Option<String>,
    /// The old member's address in `peer.voters`.
    voter_address: Option<String>,
    /// The address of the peer listener, from the survivor's data folder.
    listen: Option<SocketAddr>,
    /// The final path of the data folder.
    final_path: PathBuf,
}

impl PreparedTarget {
    fn fill(self, backup: Backup, epoch: u32, how: Recovery) -> Result<NewCluster, RestoreError> {
        let PreparedTarget { data, mut folder, ids, address, voter_address, listen, final_path } = self;
        let (cluster, member) = ids;
        let old = backup.cluster();
        if cluster == old {
            return Err(RestoreError::SameCluster { cluster });
        }
        // Reuse a stored address only for a survivor. A backup is usually restored because the old
        // machines are gone.
        let is_survivor = how == Recovery::SoleSurvivor && backup.member() == member;
        let known = || backup.address_of(member).filter(|_| is_survivor);
        let port = address.as_ref().and_then(|address| address.rsplit_once(':')?.1.parse().ok());
        let address = address.or_else(known).or(voter_address);
        if let Some(folder) = &mut folder {
            folder.drop_ended_first_token(&backup);
        }
        let backup = backup.reached_at(address.clone().unwrap_or_default());
        let restored = backup.restore(&home(cluster, member, data.log(), data.snapshots())?, epoch, how)?;
        if let Some(listen) = listen {
            data.keep_peer_listen(listen)?;
        }
        data.finish(cluster, member)?;
        let has_ca = folder.map_or(Ok(CaKeyPresence::NotNeeded), |folder| {
            folder.finish(old, cluster, NewStore::Raft { member, listen, port })
        })?;
        Ok(NewCluster { cluster, member, data: final_path, address, has_ca, restored })
    }
}

fn home(cluster: u128, member: u64, log: PathBuf, snapshots: PathBuf) -> Result<MemberStorage, RestoreError> {
    let disk = |path: PathBuf| files::disk(&path).map_err(|error| RestoreError::Open { path, error });
    Ok(MemberStorage { cluster, member, log_disk: disk(log)?, snapshot_disk: disk(snapshots)? })
}

/// The seconds since 2020, which fit into a `u32` until 2156.
fn epoch(now: SystemTime) -> Result<u32, RestoreError> {
    let seconds = now.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs());
    if seconds < SECONDS_LEAST {
        Err(RestoreError::Clock { seconds })
    } else {
        Ok(u32::try_from(seconds - SECONDS_2020).unwrap_or(u32::MAX))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::error::ExitKind;

    #[test]
    fn epoch_counts_from_2020_and_needs_a_plausible_clock() {
        let at = |seconds| epoch(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        assert_eq!(at(SECONDS_LEAST).unwrap(), (SECONDS_LEAST - SECONDS_2020) as u32);
        assert!(at(SECONDS_LEAST + 1).unwrap() > at(SECONDS_LEAST).unwrap());
        let error = at(0).unwrap_err();
        assert_eq!(error.exit_kind(), ExitKind::Unavailable);
        assert!(error.to_string().contains("at 0 s since 1970"), "{error}");
        assert_eq!(at(u64::from(u32::MAX) + SECONDS_2020 + 9).unwrap(), u32::MAX, "in 2156");
    }
}
