//! Indexes a history for the rules: calls with their responses, beliefs as intervals, the ordered
//! log, and the lifetime of each grant.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::Limits;
use super::fault_periods::FaultPeriods;
use crate::history::{Answer, Call, Change, Event, Fact, Invoke, NO_WATCH, Nanos, Record};

/// The input of the rules. A `usize` is an index into `records`, unless documented otherwise.
#[derive(Debug)]
pub struct Evidence<'a> {
    pub(crate) records: &'a [Record],
    pub(crate) limits: Limits,
    /// The calls, in order of invocation.
    pub(crate) ops: Vec<Op<'a>>,
    /// Pairs of responses to the same call.
    pub(crate) answered_twice: Vec<(usize, usize)>,
    /// The beliefs, ordered by their start.
    pub(crate) beliefs: Vec<Belief<'a>>,
    /// The first observation of each change, ordered by revision.
    pub(crate) log: Vec<LogEntry<'a>>,
    /// The grants of the log, by token.
    pub(crate) grants: BTreeMap<u64, Lifetime<'a>>,
    /// The changes of each lease, as indexes into `log`.
    pub(crate) leases: BTreeMap<&'a str, Vec<usize>>,
    /// For each returned token: the earliest call that can have won it, and its first response.
    pub(crate) won: BTreeMap<u64, (usize, usize)>,
    pub(crate) faults: FaultPeriods,
    /// The tokens that another client ended immediately.
    pub(crate) cut: BTreeSet<u64>,
    /// For each grant, the first record in which a client gives it up or requests its end. The log
    /// must not show a release or transfer before that record.
    pub(crate) given_up: BTreeMap<u64, usize>,
    /// The record of each client's crash.
    pub(crate) gone: BTreeMap<&'a str, usize>,
    /// The times of manual recoveries.
    pub(crate) recovered: Vec<Nanos>,
}

/// A call and its response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Op<'a> {
    pub(crate) invoke: &'a Invoke,
    pub(crate) invoked: usize,
    /// The lease of the call. For a call to a pool, it is the slot once a response has named one.
    pub(crate) lease: &'a str,
    /// The response and its index, if one arrived.
    pub(crate) answer: Option<(&'a Answer, usize)>,
}

/// An interval in which a client believed that it held a lease.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Belief<'a> {
    pub(crate) client: &'a str,
    pub(crate) lease: &'a str,
    pub(crate) token: u64,
    pub(crate) from: Nanos,
    pub(crate) to: Nanos,
    /// The records of its start and of its last renewal.
    pub(crate) began: usize,
    pub(crate) renewed: usize,
    /// The record that ended it early, if any.
    pub(crate) doubted: Option<usize>,
}

/// The first observation of a change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogEntry<'a> {
    pub(crate) event: &'a Event,
    pub(crate) index: usize,
}

/// A grant's start and end, as indexes into the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lifetime<'a> {
    pub(crate) lease: &'a str,
    pub(crate) holder: &'a str,
    pub(crate) confirmed: bool,
    pub(crate) granted: usize,
    pub(crate) ended: Option<(usize, &'a str)>,
}

impl<'a> Evidence<'a> {
    /// Indexes a history that is ordered by time.
    ///
    /// # Errors
    /// The history is malformed.
    pub fn new(records: &'a [Record], limits: Limits) -> Result<Evidence<'a>, HistoryError> {
        let mut evidence = Evidence {
            records,
            limits,
            ops: Vec::new(),
            answered_twice: Vec::new(),
            beliefs: Vec::new(),
            log: Vec::new(),
            grants: BTreeMap::new(),
            leases: BTreeMap::new(),
            won: BTreeMap::new(),
            faults: FaultPeriods::read(records, limits.settle),
            cut: BTreeSet::new(),
            given_up: BTreeMap::new(),
            gone: BTreeMap::new(),
            recovered: Vec::new(),
        };
        if let Some(index) = records.windows(2).position(|pair| pair[0].at > pair[1].at) {
            return Err(HistoryError { index: index + 1, why: "it is older than the record before it" });
        }
        evidence.read_calls()?;
        evidence.read_beliefs();
        evidence.read_log();
        evidence.read_ends();
        evidence.read_wins();
        Ok(evidence)
    }

    pub(crate) fn at(&self, index: usize) -> Nanos {
        self.records[index].at
    }

    /// When the history ends.
    pub(crate) fn end(&self) -> Nanos {
        self.records.last().map_or(0, |record| record.at)
    }

    /// When a change in the log was first seen.
    pub(crate) fn seen_at(&self, in_log: usize) -> Nanos {
        self.at(self.log[in_log].index)
    }

    /// The last change of a lease up to a revision, and the first one after it.
    pub(crate) fn around(&self, lease: &str, revision: u64) -> (Option<usize>, Option<usize>) {
        let Some(changes) = self.leases.get(lease) else { return (None, None) };
        let next = changes.partition_point(|i| self.log[*i].event.revision <= revision);
        (next.checked_sub(1).map(|i| changes[i]), changes.get(next).copied())
    }

    /// Whether the watches delivered every change from revision `from` to revision `to`.
    pub(crate) fn is_complete(&self, from: u64, to: u64) -> bool {
        let before = |revision: u64| self.log.partition_point(|entry| entry.event.revision < revision);
        let Some(entries) = self.log.get(before(from)..before(to + 1)) else { return false };
        let delivered = entries.iter().filter(|entry| entry.event.watch != NO_WATCH).count();
        from + delivered as u64 == to + 1
    }

    /// The token that holds the lease after this change, if the change names one.
    pub(crate) fn held_after(&self, in_log: usize) -> Option<u64> {
        match self.log[in_log].event.change {
            Change::Granted { token, .. } | Change::Confirmed { token } | Change::Valued { token, .. } => {
                Some(token)
            }
            Change::Ended { .. } | Change::Other => None,
        }
    }

    fn read_calls(&mut self) -> Result<(), HistoryError> {
        let mut by_number = BTreeMap::new();
        for (index, record) in self.records.iter().enumerate() {
            match &record.what {
                Fact::Invoke(invoke) => {
                    if by_number.insert(invoke.op, self.ops.len()).is_some() {
                        return Err(HistoryError { index, why: "its call number is a duplicate" });
                    }
                    if let Call::Release { token, .. }
                    | Call::Transfer { token }
                    | Call::Revoke { token, .. } = invoke.call
                    {
                        self.given_up.entry(token).or_insert(index);
                    }
                    self.ops.push(Op { invoke, invoked: index, lease: &invoke.lease, answer: None });
                }
                Fact::Return(answer) => {
                    let Some(op) = by_number.get(&answer.op) else {
                        return Err(HistoryError { index, why: "it answers a call that was not made" });
                    };
                    let op = &mut self.ops[*op];
                    op.lease = answer.lease.as_deref().unwrap_or(op.lease);
                    match &mut op.answer {
                        Some((_, first)) => self.answered_twice.push((*first, index)),
                        none => *none = Some((&answer.answer, index)),
                    }
                }
                Fact::Doubt(doubt) if doubt.why != "ended" => {
                    self.given_up.entry(doubt.token).or_insert(index);
                }
                Fact::Gone(gone) => drop(self.gone.insert(&gone.client, index)),
                Fact::Recovered(_) => self.recovered.push(record.at),
                _ => {}
            }
        }
        Ok(())
    }

    fn read_beliefs(&mut self) {
        let mut open: BTreeMap<(&str, &str, u64), Belief<'a>> = BTreeMap::new();
        for (index, record) in self.records.iter().enumerate() {
            match &record.what {
                Fact::Believe(news) => {
                    let key = (news.client.as_str(), news.lease.as_str(), news.token);
                    let fresh = Belief {
                        client: &news.client,
                        lease: &news.lease,
                        token: news.token,
                        from: record.at,
                        to: news.until,
                        began: index,
                        renewed: index,
                        doubted: None,
                    };
                    match open.get_mut(&key) {
                        // The belief was renewed before it lapsed.
                        Some(belief) if record.at <= belief.to => {
                            belief.to = belief.to.max(news.until);
                            belief.renewed = index;
                        }
                        _ => self.beliefs.extend(open.insert(key, fresh)),
                    }
                }
                Fact::Doubt(news) => {
                    let key = (news.client.as_str(), news.lease.as_str(), news.token);
                    if let Some(mut belief) = open.remove(&key) {
                        belief.to = belief.to.min(record.at);
                        belief.doubted = Some(index);
                        self.beliefs.push(belief);
                    }
                }
                _ => {}
            }
        }
        self.beliefs.extend(open.into_values());
        self.beliefs.sort_by_key(|belief| (belief.from, belief.began));
    }

    fn read_log(&mut self) {
        let mut first: BTreeMap<u64, LogEntry<'a>> = BTreeMap::new();
        for (index, record) in self.records.iter().enumerate() {
            if let Fact::Event(event) = &record.what {
                first.entry(event.revision).or_insert(LogEntry { event, index });
            }
        }
        self.log = first.into_values().collect();
        for (i, LogEntry { event, .. }) in self.log.iter().enumerate() {
            self.leases.entry(&event.lease).or_default().push(i);
            match &event.change {
                Change::Granted { token, holder, confirmed, .. } => {
                    let grant = Lifetime {
                        lease: &event.lease,
                        holder,
                        confirmed: *confirmed,
                        granted: i,
                        ended: None,
                    };
                    self.grants.entry(*token).or_insert(grant);
                }
                Change::Confirmed { token } => {
                    if let Some(grant) = self.grants.get_mut(token) {
                        grant.confirmed = true;
                    }
                }
                Change::Ended { token, why } => {
                    if let Some(grant) = self.grants.get_mut(token) {
                        grant.ended.get_or_insert((i, why));
                    }
                }
                Change::Valued { .. } | Change::Other => {}
            }
        }
    }

    fn read_wins(&mut self) {
        // A call can win a lease unnoticed, such as an acquire that is granted just as it times
        // out. A later claim then returns that grant. Track the first such call since the client's
        // last grant.
        let mut doubtful: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for op in self.ops.iter().filter(|op| op.claims()) {
            let key = (op.invoke.client.as_str(), op.invoke.lease.as_str());
            match op.answer {
                Some((Answer::Granted { token }, returned)) => {
                    let invoked = doubtful.remove(&key).unwrap_or(op.invoked);
                    let won = self.won.entry(*token).or_insert((invoked, returned));
                    *won = (won.0.min(invoked), won.1.min(returned));
                }
                Some((answer, _)) if !op.waits() && *answer != Answer::Unknown => {}
                _ => {
                    doubtful.entry(key).or_insert(op.invoked);
                }
            }
        }
    }

    fn read_ends(&mut self) {
        for op in &self.ops {
            let holder = |token: &u64| self.grants.get(token).map(|grant| grant.holder);
            match &op.invoke.call {
                Call::Revoke { token, now: true } => drop(self.cut.insert(*token)),
                Call::Release { token, .. }
                    if holder(token).is_some_and(|holder| holder != op.invoke.client) =>
                {
                    self.cut.insert(*token);
                }
                _ => {}
            }
        }
    }
}

impl Op<'_> {
    /// The token that it was granted.
    pub(crate) fn granted(&self) -> Option<u64> {
        match self.answer {
            Some((Answer::Granted { token }, _)) => Some(*token),
            _ => None,
        }
    }

    /// Whether the call waits in the queue.
    pub(crate) fn waits(&self) -> bool {
        matches!(self.invoke.call, Call::Acquire { .. } | Call::AcquireSlot { .. })
    }

    /// The requested ttl.
    pub(crate) fn ttl_ms(&self) -> Option<u64> {
        match self.invoke.call {
            Call::Claim { ttl_ms }
            | Call::Acquire { ttl_ms }
            | Call::AcquireSlot { ttl_ms, .. }
            | Call::Extend { ttl_ms, .. } => Some(ttl_ms),
            _ => None,
        }
    }

    /// The index of its response.
    pub(crate) fn returned(&self) -> Option<usize> {
        self.answer.map(|(_, index)| index)
    }

    /// Whether it may win a new grant.
    pub(crate) fn claims(&self) -> bool {
        self.waits() || matches!(self.invoke.call, Call::Claim { .. })
    }
}

/// The pool and the number in a slot's name, `POOL/NUMBER`.
pub(crate) fn pool_slot(lease: &str) -> Option<(&str, u32)> {
    let (pool, slot) = lease.rsplit_once('/')?;
    Some((pool, slot.parse().ok()?))
}

/// Why a list of records is not a valid history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryError {
    /// The index of the invalid record.
    pub index: usize,
    /// What is wrong with it.
    pub why: &'static str,
}

impl fmt::Display for HistoryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "record {} of the history is invalid: {}", self.index, self.why)
    }
}

impl std::error::Error for HistoryError {}
