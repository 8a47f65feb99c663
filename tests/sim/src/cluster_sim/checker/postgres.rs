//! Checks the PostgreSQL store. The invariants see each entry when it becomes visible in the
//! database, and are rewound when a failover loses entries.
//!
//! A failover relaxes them only as far as docs/reference/contract.md does:
//!
//! | lost in the failover | no longer checked |
//! |---|---|
//! | a grant's instance or its higher ttl, with an asynchronous standby | beliefs in that grant, and its early end |
//! | a whole grant, unless the cluster version has the pause of new grants and no token can repeat | the same |
//! | any entry, with an asynchronous standby | the runs of the job calls that were pending at its time |
//! | a term that is ahead of the new primary's clock | that terms, tokens and revisions exceed the lost ones |
//! | every entry since the cluster was created | that the loss is reported, and that revisions exceed the lost ones |
// promise:postgresql promise:database-failover

use lease::{Outcome, Revision, Time};
use replica::Answer;
use replica::postgres::{Body, Content, Entry, EntryId};

use super::{CHECKER, Checker, count_entry, record_check, trace_event};
use crate::cluster_sim::executor::now;
use crate::counters::Counter;
use crate::invariants::{AtMostOnce, CommittedEntry, LogHistory, LogOrder, Model, Recovery};
use crate::workload::etcd_namespace;

const AT_MOST_ONCE: &str = "an attempt takes effect at most once";

/// The state of the checks that only this store needs.
pub(super) struct LogChecker {
    pub(super) history: LogHistory,
    order: LogOrder,
    at_most_once: AtMostOnce,
    /// The newest state that has been as durable as the database's settings promise.
    durable: (Revision, Time),
    /// The highest revision of any entry, lost or not.
    highest_revision: u64,
    /// When each entry of the current log became visible.
    commit_times: Vec<u64>,
}

/// Selects the PostgreSQL store for this run.
pub(crate) fn begin() {
    let log = LogChecker {
        history: LogHistory::new(),
        order: LogOrder::default(),
        at_most_once: AtMostOnce::default(),
        durable: Default::default(),
        highest_revision: 0,
        commit_times: Vec::new(),
    };
    CHECKER.with_borrow_mut(|it| it.postgres = Some(log));
}

/// Runs a check, unless the run uses Raft. An error has the invariant's name and the violation.
fn check(run: impl FnOnce(&mut Checker, &mut LogChecker) -> Result<(), (&'static str, String)>) {
    let checked = CHECKER.with_borrow_mut(|it| {
        let Some(mut log) = it.postgres.take() else { return Ok(()) };
        let checked = run(it, &mut log);
        it.postgres = Some(log);
        checked
    });
    if let Err((invariant, what)) = checked {
        record_check(invariant, Err(what));
    }
}

/// Checks an entry that has become visible on the primary.
pub(crate) fn appended(entry: &Entry) {
    let (id, at) = (entry.id, now());
    let body = Body::decode(&entry.body).unwrap_or_else(|error| panic!("cannot decode {id:?}: {error}"));
    trace_event(|| format!("the database commits {id:?}: {:?}", body.content));
    check(|it, log| {
        let record = log.history.append(id, body.content);
        log.commit_times.push(at);
        log.order.appended(id, &record.content).map_err(|what| ("the log is in order", what))?;
        let (table, disruption) = (&log.history.table, it.disruption.so_far(at));
        log.highest_revision = log.highest_revision.max(table.revision().0);
        if let Content::Batch(batch) = &record.content {
            let applied = &record.result;
            count_entry(&mut it.summary, batch, applied);
            let entry = CommittedEntry { at, term: id.term, by: 0, batch, applied, table, disruption };
            log.at_most_once.committed(id.index, &entry).map_err(|what| (AT_MOST_ONCE, what))?;
            return it.committed(&entry);
        }
        it.model.replay(id.term, &record.content);
        if id.index == 1 || matches!(record.content, Content::Begin { lost: true, .. }) {
            it.invariants.renewed(&it.model.tokens(), table, at, disruption);
        }
        Ok(())
    });
}

/// Checks a server's table after the first entry of a term.
pub(crate) fn term_begun(server: u64, id: replica::log::LogId, table: &lease::Table) {
    trace_event(|| format!("m{server} applies entry {id}, the first of its term"));
    check(|_, log| log.history.applied(server, id, None, table).map_err(|what| ("replicas agree", what)));
}

/// Records that the entries up to `index` may be acknowledged.
pub(crate) fn durable(index: u64) {
    check(|_, log| {
        if let Some(record) = log.history.log[..index as usize].last() {
            let (revision, time, _) = record.position;
            log.durable = log.durable.max((revision, time));
        }
        Ok(())
    });
}

/// Checks that a change is durable when it is acknowledged, whether or not a failover follows.
pub(crate) fn answered(answer: &Answer) {
    let (outcome, at) = match answer {
        Answer::Decided { outcome, at } => (outcome, at),
        Answer::Slot { grant, at, .. } => (&Outcome::Granted(*grant), at),
        _ => return,
    };
    check(|_, log| {
        if matches!(outcome, Outcome::Refused(_)) || (at.revision, at.now) <= log.durable {
            return Ok(());
        }
        let what = format!("{outcome:?} was acknowledged at {at:?}, but only {:?} is durable", log.durable);
        Err(("acknowledged changes are durable", what))
    });
}

/// Records the response that a numbered attempt had no effect.
pub(crate) fn rejected(attempt: u64) {
    check(|_, log| log.at_most_once.rejected(attempt).map_err(|what| (AT_MOST_ONCE, what)));
}

/// Records a failover. The new primary's log ends at `last`, and its clock reads `seconds`.
pub(crate) fn failed_over(last: u64, seconds: u64, is_synchronous: bool) {
    trace_event(|| format!("the new primary has {last} entries, and its clock reads {seconds}"));
    check(|it, log| {
        let last_id =
            |log: &LogChecker| log.history.log.last().map_or(EntryId::default(), |record| record.id);
        let key_revision = |log: &LogChecker| log.history.table.keyspace(&etcd_namespace()).revision();
        let (before, revision_before) = (last_id(log), key_revision(log));
        let mut forgotten = Vec::new();
        if last < before.index {
            let unprotected = log.history.truncate(last);
            let lost_since = log.commit_times.split_off(last as usize)[0];
            if !is_synchronous {
                it.invariants.occurrences.commits_lost(lost_since..now());
                it.summary.counters.add(Counter::GrantLost, unprotected.len() as u64);
                let table = &log.history.table;
                let is_covered =
                    |token: &lease::Token| table.settings().can_pause() && table.grant(*token).is_none();
                let uncovered: Vec<_>;
                (forgotten, uncovered) = unprotected.into_iter().partition(is_covered);
                it.invariants.ledger.cut.extend(uncovered);
            }
            it.summary.counters.add(Counter::EntryLost, before.index - last);
            it.summary.counters.add(Counter::TermLost, u64::from(last_id(log).term < before.term));
            log.at_most_once.truncate(last);
            if last == 0 {
                it.repeatable_revision = log.highest_revision;
            }
            it.model = Model::default();
            for record in &log.history.log {
                it.model.replay(record.id.term, &record.content);
            }
        }
        let repeatable_term = log.order.failed_over(last_id(log), seconds);
        let recovery = Recovery {
            loses_entries: last < before.index,
            were_acknowledged: !is_synchronous,
            lost_revisions: key_revision(log) + 1..revision_before + 1,
            voids_rules: repeatable_term.is_some() || (key_revision(log) == 0 && revision_before > 0),
        };
        it.invariants.keys.recovered(now(), recovery);
        if let Some(term) = repeatable_term {
            it.invariants.ledger.cut.extend(forgotten);
            it.summary.counters.count(Counter::TermRepeatable);
            it.repeatable_term = it.repeatable_term.max(Some(term));
            it.repeatable_revision = log.highest_revision;
            it.invariants.tokens_rise.rewind(log.history.table.next_token());
        }
        Ok(())
    });
}
