//! The database servers: a primary, its standby, and the primaries that failovers have replaced.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use replica::postgres::{DatabaseError, DatabaseErrorKind, DatabaseIdentity, DatabaseStatus, Entry};

use super::tables::{Change, Tables};
use crate::cluster_sim::checker;
use crate::cluster_sim::executor::{now, with_rng};
use crate::rng::SECOND;

/// The first primary's wall clock at the start of a run, in nanoseconds since 2020.
const CLOCK_START: u64 = 200_000_000 * SECOND;

/// The database. Clones share its state.
#[derive(Clone)]
pub(crate) struct SimDatabase(Arc<Mutex<State>>);

/// Identifies one run of a database server. A connection ends with its run.
pub(super) type RunId = u64;

/// One database server.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) tables: Tables,
    pub(super) timeline: u32,
    /// Its wall clock at true time zero.
    clock_start: u64,
}

/// An uncommitted append. Readers do not see it, and other appends of its index wait for it.
pub(super) struct Transaction {
    pub(super) id: u64,
    pub(super) entry: Entry,
    pub(super) stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// The client's Sync message, which starts the commit, has not arrived.
    ClientRead { since: u64 },
    /// A crash may keep or lose the commit.
    Flush,
    /// The commit is on the primary's disk.
    StandbyWait,
}

/// The current faults. Each `_until` is the true time at which a fault ends.
#[derive(Clone, Copy, Default)]
pub(crate) struct Faults {
    pub(crate) disk_full_until: u64,
    pub(crate) disk_stalled_until: u64,
    /// The standby receives no changes.
    pub(crate) standby_stalled_until: u64,
    /// An administrator cancels every wait for the standby.
    pub(crate) waits_cancelled_until: u64,
    /// Many statements are lost, delayed or aborted.
    pub(crate) unreliable_until: u64,
    /// The delay between the next append and its Sync message.
    pub(crate) sync_delay: Option<u64>,
}

/// How a failover proceeds. All values are nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failover {
    /// The time until the new primary accepts connections.
    pub(crate) downtime: u64,
    /// How long the replaced primary still answers reads.
    pub(crate) old_primary_lasts: u64,
    /// How far the new primary's clock is behind the correct time.
    pub(crate) clock_behind: u64,
}

pub(crate) struct State {
    pub(crate) faults: Faults,
    /// Whether appends wait for the standby. It never changes.
    pub(crate) is_synchronous: bool,
    pub(super) primary: Node,
    /// The primary's run. Each crash and failover raises it.
    pub(super) run: RunId,
    /// The primary accepts no connections before this time.
    down_until: u64,
    /// There is at most one, because only the last entry has no successor.
    pub(super) transaction: Option<Transaction>,
    /// The id of the latest transaction.
    pub(super) last_transaction: u64,
    standby: Tables,
    /// Applying these to `standby` gives the primary's tables.
    unreplicated: Vec<Change>,
    /// Replaced primaries, and when each stops.
    replaced: BTreeMap<RunId, (Node, u64)>,
}

impl SimDatabase {
    pub(crate) fn new(is_synchronous: bool) -> SimDatabase {
        SimDatabase(Arc::new(Mutex::new(State {
            faults: Faults::default(),
            is_synchronous,
            primary: Node { tables: Tables::new(), timeline: 1, clock_start: CLOCK_START },
            run: 0,
            down_until: 0,
            transaction: None,
            last_transaction: 0,
            standby: Tables::new(),
            unreplicated: Vec::new(),
            replaced: BTreeMap::new(),
        })))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Node {
    fn seconds_at(&self, at: u64) -> u64 {
        (self.clock_start + at) / SECOND
    }

    pub(super) fn status(&self) -> DatabaseStatus {
        let identity = DatabaseIdentity { system: 1, timeline: self.timeline, table: 1 };
        DatabaseStatus { in_recovery: false, seconds_since_2020: self.seconds_at(now()), identity }
    }
}

impl State {
    /// Picks the server that a new connection reaches. A stale address may lead to a replaced one.
    pub(super) fn connect(&self) -> Option<RunId> {
        let stale = self.replaced.keys().copied().find(|run| self.node(*run).is_ok());
        stale.filter(|_| with_rng(|it| it.one_in(3))).or((self.down_until <= now()).then_some(self.run))
    }

    /// The server of `run`, if it still runs.
    pub(super) fn node(&self, run: RunId) -> Result<&Node, DatabaseError> {
        match self.replaced.get(&run) {
            _ if run == self.run => Ok(&self.primary),
            Some((node, until)) if now() < *until => Ok(node),
            _ => Err(error(DatabaseErrorKind::Connection)),
        }
    }

    pub(super) fn check_writable(&self, run: RunId) -> Result<(), DatabaseError> {
        self.node(run)?;
        if run != self.run {
            Err(error(DatabaseErrorKind::Refused))
        } else if now() < self.faults.disk_full_until {
            Err(error(DatabaseErrorKind::DiskFull))
        } else {
            Ok(())
        }
    }

    /// Makes a change visible on the primary, and returns the number of rows.
    pub(super) fn commit(&mut self, change: Change) -> u64 {
        if let Change::Append(entry) = &change {
            checker::postgres::appended(entry);
        }
        self.unreplicated.push(change.clone());
        let rows = self.primary.tables.apply(change);
        if !self.primary.tables.is_loadable() {
            let problem = "the newest snapshot lacks a part, or the log does not reach back to it";
            checker::record_check("the database has the whole state", Err(problem.to_owned()));
        }
        if self.faults.standby_stalled_until <= now() {
            for change in self.unreplicated.drain(..) {
                self.standby.apply(change);
            }
        }
        let durable = if self.is_synchronous { &self.standby } else { &self.primary.tables };
        checker::postgres::durable(durable.last_index());
        rows
    }

    /// Crashes the primary. Recovery makes a flushed commit visible, even if the standby lacks it.
    pub(crate) fn crash(&mut self, downtime: u64) {
        let survivor = self.transaction.take().filter(|transaction| match transaction.stage {
            Stage::ClientRead { .. } => false,
            Stage::Flush => with_rng(|it| it.one_in(2)),
            Stage::StandbyWait => true,
        });
        if let Some(transaction) = survivor {
            self.commit(Change::Append(transaction.entry));
        }
        self.run += 1;
        self.down_until = self.down_until.max(now() + downtime);
    }

    /// Promotes the standby, which loses the unreplicated changes. It gets a new standby at once.
    pub(crate) fn fail_over(&mut self, failover: Failover) {
        self.replaced.insert(self.run, (self.primary.clone(), now() + failover.old_primary_lasts));
        self.crash(failover.downtime);
        self.unreplicated.clear();
        self.faults.standby_stalled_until = 0;
        self.primary = Node {
            tables: self.standby.clone(),
            timeline: self.primary.timeline + 1,
            clock_start: CLOCK_START - failover.clock_behind,
        };
        let seconds = self.primary.seconds_at(self.down_until);
        checker::postgres::failed_over(self.standby.last_index(), seconds, self.is_synchronous);
    }
}

pub(super) fn error(kind: DatabaseErrorKind) -> DatabaseError {
    DatabaseError { kind, message: format!("simulated: {kind:?}") }
}
