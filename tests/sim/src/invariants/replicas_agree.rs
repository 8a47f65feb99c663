//! Replicas agree. An entry has the same effects on every member. A table loaded from disk or from
//! another member's snapshot equals the result of replaying the log.
// promise:linearizability

use std::collections::BTreeMap;

use lease::batches::Batch;
use lease::{BatchResult, Table};
use replica::log::LogId;

use super::{CheckResult, same_bytes};

struct Entry {
    id: LogId,
    batch: Batch,
    applied: BatchResult,
}

#[derive(Default)]
pub(crate) struct ReplicaAgreement {
    /// The first result reported for each log index. Entries without a batch are omitted.
    entries: BTreeMap<u64, Entry>,
}

impl ReplicaAgreement {
    /// Checks an applied entry. Returns true if this member is the first to apply it.
    pub(crate) fn applied(
        &mut self,
        member: u64,
        id: LogId,
        batch: &Batch,
        applied: &BatchResult,
    ) -> Result<bool, String> {
        let Some(first) = self.entries.get(&id.index) else {
            let (batch, applied) = (batch.clone(), applied.clone());
            self.entries.insert(id.index, Entry { id, batch, applied });
            return Ok(true);
        };
        if first.id == id && first.batch == *batch && first.applied == *applied {
            Ok(false)
        } else {
            Err(format!(
                "m{member} got {applied:?} from entry {id}, but the first result was {:?} from entry {}",
                first.applied, first.id
            ))
        }
    }

    /// Checks a table that a member has restored up to entry `index`.
    pub(crate) fn restored(&self, member: u64, index: Option<u64>, table: &Table) -> CheckResult {
        let mut made = Table::new(0);
        for entry in self.entries.range(..=index.unwrap_or(0)).map(|(_, entry)| entry) {
            made.apply_batch(entry.id.term, &entry.batch);
        }
        let upto = index.unwrap_or(0);
        same_bytes(table, &made, &format!("at entry {upto}, m{member}'s restored"))
    }
}
