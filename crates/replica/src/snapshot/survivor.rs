//! Reads the state of a sole surviving member, to start a new cluster after the quorum is
//! permanently lost.
//!
//! All log entries are applied, even those not known to be committed, because they may have been
//! acknowledged. Entries that only the lost members had are gone, even if they were acknowledged.
//! [`lease::Recovery::SoleSurvivor`] protects the grants that the table knows.

use std::sync::Arc;

use openraft::EntryPayload;

use super::backup::{Backup, MemberStorage, RestoreOptions};
use super::{Head, Owner, Snapshots};
use crate::codec::decode_payload;
use crate::log::{self, Identity};
use crate::raft_types::{Data, Membership, SnapshotMeta, log_id};
use crate::{StartError, check_gap};

impl Backup {
    /// Reads a stopped member's newest snapshot, and applies every later log entry. Changes no
    /// file.
    ///
    /// # Errors
    /// The [`StartError`] that starting the member would give.
    pub fn of_survivor(home: &MemberStorage) -> Result<Backup, StartError> {
        let owner = Owner { cluster: home.cluster, member: home.member };
        let snapshots = Snapshots { disk: Arc::clone(&home.snapshot_disk), owner };
        let newest = match snapshots.newest_file()? {
            Some((_, file)) => Some(file.read(owner)?),
            None => None,
        };
        let identity = Identity { cluster: home.cluster, node: home.member, group: 0 };
        let options = log::Options { expect: log::ExpectedContents::Log, ..log::Options::default() };
        let mut found = log::read(Arc::clone(&home.log_disk), identity, options)?;
        check_gap(&snapshots, newest.as_ref().map(|(head, _)| head), found.purged.map(|id| id.index))?;
        let (Head { meta, .. }, mut table) =
            newest.unwrap_or_else(|| (Head::default(), lease::Table::new(0)));
        let covered = meta.last_log_id.map(|id| id.index);
        let SnapshotMeta { mut last_log_id, mut last_membership, .. } = meta;
        found.entries.retain(|entry| Some(entry.id.index) > covered);
        found.read_payloads::<StartError>(|id, payload| {
            let id = log_id(id);
            match decode_payload(payload)? {
                EntryPayload::Blank => {}
                EntryPayload::Membership(membership) => {
                    last_membership = Membership::new(Some(id), membership)
                }
                EntryPayload::Normal(Data(batch)) => drop(table.apply_batch(id.leader_id.term, &batch)),
            }
            last_log_id = Some(id);
            Ok(())
        })?;
        let meta = SnapshotMeta { last_log_id, last_membership };
        Ok(Backup { owner, meta, table, bytes: 0, options: RestoreOptions::default() })
    }
}
