//! Each server's state is the result of a log that the database once had.
//!
//! Failovers turn the log into a tree. A server may stay on a lost branch for a while, but it must
//! not mix two branches.
//!
//! ```text
//!   1 ─ 2 ─ 3 ─ 4' ─ 5'    the current log
//!            └─ 4 ── 5     lost in a failover
//! ```

use std::collections::BTreeMap;
use std::rc::Rc;

use lease::{BatchResult, Revision, Table, Time, Token};
use replica::log::LogId;
use replica::postgres::{Content, EntryId};

use super::{CheckResult, same_bytes};

/// The table's revision, time and next token. It never decreases along a branch.
pub(crate) type Position = (Revision, Time, Token);

/// An entry and its effects.
pub(crate) struct Record {
    pub(crate) id: EntryId,
    pub(crate) content: Content,
    pub(crate) result: BatchResult,
    pub(crate) position: Position,
}

pub(crate) struct LogHistory {
    /// The current log, from index 1 on.
    pub(crate) log: Vec<Rc<Record>>,
    /// The result of `log`.
    pub(crate) table: Table,
    /// The whole log before each failover that lost entries.
    lost_logs: Vec<Vec<Rc<Record>>>,
}

impl LogHistory {
    pub(crate) fn new() -> LogHistory {
        LogHistory { log: Vec::new(), table: Table::new(0), lost_logs: Vec::new() }
    }

    pub(crate) fn append(&mut self, id: EntryId, content: Content) -> Rc<Record> {
        let result = apply(&mut self.table, id.term, &content);
        let record = Rc::new(Record { id, content, result, position: position(&self.table) });
        self.log.push(Rc::clone(&record));
        record
    }

    /// Drops the entries after `last`. Returns the grants that the rest of the log cannot protect:
    /// a dropped entry created them, bound them to an instance, or raised their ttl.
    pub(crate) fn truncate(&mut self, last: u64) -> Vec<Token> {
        self.lost_logs.push(self.log.clone());
        let lost = self.log.split_off(last as usize);
        self.table = replay(&self.log);
        let mut ttls = BTreeMap::new();
        for outcome in lost.iter().flat_map(|record| &record.result.outcomes) {
            for grant in super::grants(outcome) {
                let ttl = ttls.entry(grant.token).or_insert(grant.ttl);
                *ttl = grant.ttl.max(*ttl);
            }
        }
        ttls.retain(|token, ttl| {
            self.table.grant(*token).is_none_or(|(_, kept)| kept.ttl < *ttl || kept.instance.0 == 0)
        });
        ttls.into_keys().collect()
    }

    /// Checks a server's table after entry `id`, and the entry's result if it is a batch.
    pub(crate) fn applied(
        &self,
        server: u64,
        id: LogId,
        result: Option<&BatchResult>,
        table: &Table,
    ) -> CheckResult {
        let position = position(table);
        let mut records = self.logs_up_to(id).filter_map(<[_]>::last);
        if records.any(|record| record.position == position && result.is_none_or(|it| *it == record.result)) {
            return Ok(());
        }
        Err(format!("no log explains m{server}'s state after entry {id}: {position:?}, {result:?}"))
    }

    /// Checks a table that a server has loaded.
    pub(crate) fn restored(&self, server: u64, last: Option<LogId>, table: &Table) -> CheckResult {
        let label = format!("at entry {last:?}, m{server}'s restored");
        let check = |log| same_bytes(table, &replay(log), &label);
        let Some(id) = last.filter(|id| id.index > 0) else { return check(&[]) };
        let unknown = Err(format!("m{server} has loaded entry {id}, which no log had"));
        self.logs_up_to(id).fold(unknown, |checked, log| checked.or_else(|_| check(log)))
    }

    /// The current and lost logs that contain `id`, up to that entry.
    fn logs_up_to(&self, id: LogId) -> impl Iterator<Item = &[Rc<Record>]> {
        let logs = [&self.log].into_iter().chain(&self.lost_logs);
        logs.filter_map(move |log| log.get(..id.index as usize))
            .filter(move |log| log.last().is_some_and(|record| record.id.term == id.term))
    }
}

fn position(table: &Table) -> Position {
    (table.revision(), table.now(), table.next_token())
}

fn replay(log: &[Rc<Record>]) -> Table {
    let mut table = Table::new(0);
    for record in log {
        apply(&mut table, record.id.term, &record.content);
    }
    table
}

fn apply(table: &mut Table, term: u64, content: &Content) -> BatchResult {
    match content {
        Content::Batch(batch) => return table.apply_batch(term, batch),
        Content::Begin { lost, pause } => {
            table.begin_term(term as u32, *lost);
            table.pause_grants(*pause);
        }
        Content::Heartbeat | Content::Over { .. } => {}
    }
    BatchResult::default()
}
