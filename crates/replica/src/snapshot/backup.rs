//! Reads a backup, which has the format of a snapshot, and starts a new cluster from it.
//!
//! ```text
//! member ──▶ FILE ──read──▶ Backup ──restore──▶ snapshots/snapshot-<term>-<index>
//!                                               log/segment-…1 with a vote and a purge
//! ```
//!
//! A restore gives the state a new cluster id, a single voter and a new token epoch.
//! [`lease::Recovery`] determines what happens to the grants.
//!
//! The new log has two records. A vote keeps the member from voting again in a term of the backup.
//! A purge covers all entries of the snapshot. Startup therefore needs no special case, and notices
//! if the log is lost later.
//!
//! Both folders must be empty. The caller removes them on failure, and writes the data folder's
//! identity last.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::sync::mpsc::channel;

use lease::batches::{Batch, Command, Request};
use lease::{Change, Credential, CredentialId, Filter, Recovery, Revision, Table, Token};

use super::read::Reader;
use super::{Head, Owner, SnapshotError, Snapshots};
use crate::log::{self, Disk, Identity, Log, LogFile, Record, Vote};
use crate::raft_types::{LogId, Membership, Peer, SnapshotMeta};

/// A fully validated state, read from a backup file or from a member's data folder.
pub struct Backup {
    pub(super) owner: Owner,
    pub(super) meta: SnapshotMeta,
    pub(crate) table: Table,
    pub(super) bytes: u64,
    pub(super) options: RestoreOptions,
}

/// The operator's choices for a restore.
#[derive(Debug, Default)]
pub(super) struct RestoreOptions {
    /// The first member's peer address in the new cluster. Empty if unknown.
    address: String,
    /// Whether a restore keeps the clients' credentials, whatever happens to the grants.
    keeps_credentials: bool,
    /// Adds the token of the new cluster's operator.
    new_credential: Option<Change>,
}

/// A member's identity and storage folders.
pub struct MemberStorage {
    /// The cluster id. For a restore, a new random id.
    pub cluster: u128,
    /// The member id. For a restore, the id of the only voter.
    pub member: u64,
    /// The log folder. Must be empty for a restore.
    pub log_disk: Arc<dyn Disk>,
    /// The snapshot folder. Must be empty for a restore.
    pub snapshot_disk: Arc<dyn Disk>,
}

/// The summary of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestoreSummary {
    /// The number of ended grants.
    pub ended: u64,
    /// The grants that a restore has revoked instead, because they have keys. They end after their ttl.
    pub kept: u64,
    /// The number of keys that are blocked for their grant's ttl, including those of an earlier
    /// restore.
    pub unclaimable: u64,
    /// The lowest token that the new cluster will issue.
    pub next_token: Token,
    /// The number of deleted client credentials.
    pub forgotten: usize,
    /// Whether the backup has credentials, but no record of the first operator's token.
    pub lacks_first_token_record: bool,
}

/// Why a backup cannot be read or restored.
#[derive(Debug)]
pub enum BackupError {
    /// The file cannot be used.
    File(SnapshotError),
    /// The backup covers no log entry. A serving member never writes such a file.
    Empty {
        /// The file's path.
        path: String,
    },
    /// The restored state could not be written.
    Write(String),
}

impl Backup {
    /// Reads a backup, and validates its checksums, trailer and table. `path` is used in errors.
    ///
    /// # Errors
    /// [`BackupError`] names the file, the offset and the fault.
    pub fn read(path: String, file: Box<dyn LogFile>) -> Result<Backup, BackupError> {
        let mut reader = Reader::new(path.clone(), file).map_err(BackupError::File)?;
        let (owner, Head { meta, .. }) = reader.header().map_err(BackupError::File)?;
        if meta.last_log_id.is_none() {
            return Err(BackupError::Empty { path });
        }
        let bytes = reader.length();
        let table = reader.table().map_err(BackupError::File)?;
        Ok(Backup { owner, meta, table, bytes, options: RestoreOptions::default() })
    }

    /// The id of the source cluster.
    pub fn cluster(&self) -> u128 {
        self.owner.cluster
    }

    /// The member that wrote it.
    pub fn member(&self) -> u64 {
        self.owner.member
    }

    /// The index of the last included entry.
    pub fn index(&self) -> u64 {
        self.meta.last_log_id.map_or(0, |id| id.index)
    }

    /// The cluster's voters at that entry.
    pub fn voters(&self) -> Vec<u64> {
        self.meta.last_membership.membership().voter_ids().collect()
    }

    /// The state's revision.
    pub fn revision(&self) -> Revision {
        self.table.revision()
    }

    /// How many leases are held.
    pub fn held(&self) -> u64 {
        self.table.count(&Filter::default())
    }

    /// The term of the last included entry.
    pub fn term(&self) -> u64 {
        self.meta.last_log_id.map_or(0, |id| id.leader_id.term)
    }

    /// The file's length, or 0 if the state was read from a data folder.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// A member's peer address as of the last entry, if it had one.
    pub fn address_of(&self, member: u64) -> Option<String> {
        let node = self.meta.last_membership.membership().get_node(&member)?;
        Some(node.address.clone()).filter(|address| !address.is_empty())
    }

    /// Whether the credential exists and is revoked.
    pub fn is_revoked(&self, id: CredentialId) -> bool {
        self.table.settings().credentials.get(&id).is_some_and(|credential| credential.revoked)
    }

    /// Whether `id` may be a first operator's token that was deleted without a record.
    pub fn may_have_forgotten(&self, id: CredentialId) -> bool {
        self.lacks_first_token_record() && !self.table.settings().credentials.contains_key(&id)
    }

    fn lacks_first_token_record(&self) -> bool {
        let settings = self.table.settings();
        settings.first_tokens.is_empty() && !settings.credentials.is_empty()
    }

    /// Sets the peer address of the new cluster's first member.
    pub fn reached_at(self, address: String) -> Backup {
        Backup { options: RestoreOptions { address, ..self.options }, ..self }
    }

    /// Keeps the clients' credentials in the new cluster. Any that were revoked after the backup
    /// become valid again.
    pub fn keeping_credentials(self) -> Backup {
        Backup { options: RestoreOptions { keeps_credentials: true, ..self.options }, ..self }
    }

    /// Adds a credential to the new cluster, if its limit allows one.
    pub fn with_credential(mut self, id: CredentialId, credential: Credential) -> Backup {
        self.options.new_credential = Some(Change::Credential(id, Some(credential)));
        self
    }

    /// Writes a new cluster's initial state into the empty folders of `home`. `epoch` is the
    /// seconds since 2020.
    ///
    /// # Errors
    /// After [`BackupError::Write`], no member can be started from the folders.
    pub fn restore(
        mut self,
        home: &MemberStorage,
        epoch: u32,
        how: Recovery,
    ) -> Result<RestoreSummary, BackupError> {
        let Some(last) = self.meta.last_log_id else {
            return Err(BackupError::Empty { path: String::new() });
        };
        let restored = self.recover(home.cluster, epoch, how);
        let alone = openraft::Membership::new(
            vec![BTreeSet::from([home.member])],
            BTreeMap::from([(home.member, Peer::at(self.options.address))]),
        );
        let alone = alone.map_err(|error| BackupError::Write(error.to_string()))?;
        let meta =
            SnapshotMeta { last_log_id: Some(last), last_membership: Membership::new(Some(last), alone) };
        // The new cluster has no removed members.
        let head = Head { meta, ..Head::default() };
        let owner = Owner { cluster: home.cluster, member: home.member };
        let snapshots = Snapshots { disk: Arc::clone(&home.snapshot_disk), owner };
        snapshots
            .write(&head, &self.table.freeze())
            .map_err(|error| BackupError::Write(format!("{}: {error}", home.snapshot_disk.path(""))))?;
        begin_log(home, last)?;
        Ok(restored)
    }

    /// Turns the table into that of the new cluster `cluster`.
    pub(crate) fn recover(&mut self, cluster: u128, epoch: u32, how: Recovery) -> RestoreSummary {
        let (held, known) = (self.held(), self.table.settings().credentials.len());
        let lacks_first_token_record = self.lacks_first_token_record();
        // No older program has run the new cluster, and only the newest version can pause.
        if self.table.settings().cluster_version < lease::CLUSTER_VERSION_KNOWN {
            self.change(Change::ClusterVersion(lease::CLUSTER_VERSION_KNOWN));
        }
        self.table.recover(epoch, how);
        if how != Recovery::DiscardGrants {
            self.table.pause_grants(lease::GRANT_PAUSE);
        }
        let credentials = if self.options.keeps_credentials { Recovery::SoleSurvivor } else { how };
        self.table.readdress(cluster, credentials);
        self.table.follow(self.owner.cluster, how);
        let forgotten = known - self.table.settings().credentials.len();
        if let Some(change) = self.options.new_credential.take() {
            self.change(change);
        }
        RestoreSummary {
            ended: held - self.held(),
            kept: if how == Recovery::Restore { self.held() } else { 0 },
            unclaimable: self.table.unclaimable(),
            next_token: self.table.next_token(),
            lacks_first_token_record,
            forgotten,
        }
    }

    fn change(&mut self, change: Change) {
        let set = Command::Set { version: self.table.settings().version, changes: vec![change] };
        let batch = Batch::new(self.term(), self.table.now(), 0, vec![Request::new(None, set)]);
        self.table.apply_batch(batch.term, &batch);
    }
}

/// Creates a log that starts after `last`.
fn begin_log(home: &MemberStorage, last: LogId) -> Result<(), BackupError> {
    let identity = Identity { cluster: home.cluster, node: home.member, group: 0 };
    let failed = |error: &dyn fmt::Display| BackupError::Write(error.to_string());
    let opened = log::open(Arc::clone(&home.log_disk), identity, log::Options::default());
    let (_, writer) = opened.map_err(|error| failed(&error))?;
    // A disk failure is reported through `done`.
    let log = Log::start(writer, Box::new(|_| {})).map_err(|error| failed(&error))?;
    let (term, index) = (last.leader_id.term, last.index);
    let vote = Vote { term: term + 1, node: home.member, committed: false };
    let records = vec![Record::Vote(vote), Record::Purge { upto: log::LogId { term, index } }];
    let (sender, done) = channel();
    log.append(records, Box::new(move |result| drop(sender.send(result))));
    // This waits until the records are durable or have failed.
    log.stop();
    match done.try_recv() {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => Err(BackupError::Write(format!("{}: {error}", home.log_disk.path("")))),
        Err(error) => Err(failed(&error)),
    }
}

impl fmt::Debug for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Backup of {:032x} at entry {}", self.cluster(), self.index())
    }
}

impl fmt::Display for BackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BackupError::File(SnapshotError::Damaged { path, offset, what }) => {
                write!(f, "{path} is damaged at byte {offset}: {what}; use another copy of the backup")
            }
            BackupError::File(SnapshotError::NoSnapshot { path }) => {
                write!(
                    f,
                    "{path} is not a backup: it has no backup header; name the file that `tenure \
                     backup` wrote"
                )
            }
            BackupError::File(error) => error.fmt(f),
            BackupError::Empty { path } => {
                write!(
                    f,
                    "{path} is not a backup of a cluster: it has no entry; use another copy of the backup"
                )
            }
            BackupError::Write(what) => write!(f, "the backup could not be restored: {what}"),
        }
    }
}

impl std::error::Error for BackupError {}
