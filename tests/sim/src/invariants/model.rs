//! Every entry has the same effects as in the reference model, a naive implementation of the rules
//! from the tests of `lease`.
// promise:linearizability

// A crate cannot import another crate's tests, so the model is included by path.
#[path = "../../../../crates/lease/tests/model/twin/mod.rs"]
#[allow(
    clippy::unwrap_used,
    clippy::expect_used,
    dead_code,
    unreachable_pub,
    reason = "partly used test code, in which a panic is a violation"
)]
mod twin;

use lease::{Outcome, Recovery, Token};
use replica::postgres::Content;

use self::twin::Twin;
use super::{CheckResult, CommittedEntry};

pub(crate) struct Model(Twin);

impl Default for Model {
    fn default() -> Model {
        Model(Twin::new())
    }
}

impl Model {
    /// Applies an entry of the PostgreSQL store without checking it.
    pub(crate) fn replay(&mut self, term: u64, content: &Content) {
        match content {
            Content::Batch(batch) => self.0.apply(term, batch),
            Content::Begin { lost, pause } => {
                if *lost {
                    self.0.recover(term as u32, Recovery::SoleSurvivor);
                    self.0.revision = term << 22;
                }
                self.0.next_token = term << 32 | 1;
                self.0.pause_grants(*pause);
            }
            Content::Heartbeat | Content::Over { .. } => {}
        }
    }

    /// The tokens of all current grants.
    pub(crate) fn tokens(&self) -> Vec<Token> {
        self.0.leases.values().filter_map(|lease| Some(lease.grant.as_ref()?.token)).collect()
    }

    /// Checks a committed entry. Call it once for each entry, in order.
    pub(crate) fn committed(&mut self, entry: &CommittedEntry<'_>) -> CheckResult {
        self.0.apply(entry.term, entry.batch);
        if self.0.last != *entry.applied {
            return Err(format!(
                "the table produced {:?} from {:?}, but the model produced {:?}",
                entry.applied, entry.batch, self.0.last
            ));
        }
        let (table, twin) = (entry.table, &self.0);
        if (table.now(), table.revision().0, table.next_token().as_u64())
            != (twin.now, twin.revision, twin.next_token)
        {
            return Err(format!(
                "the table is at {}, revision {}, and the model at {}, revision {}",
                table.now(),
                table.revision().0,
                twin.now,
                twin.revision
            ));
        }
        // Only commands with this outcome change a job's record.
        if entry.applied.outcomes.contains(&Outcome::Done) {
            twin.check_records(table)?;
        }
        Ok(())
    }
}
