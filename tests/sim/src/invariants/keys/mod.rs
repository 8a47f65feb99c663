//! The rules of etcd's keys, leases and locks. They are judged by what clients sent and saw, in
//! true time. `changes` has the rules of watches.
//!
//! A [`Recovery`] relaxes them only as follows:
//!
//! | lost in the recovery | no longer checked |
//! |---|---|
//! | anything | that a lease which was reported as gone before it stays gone |
//! | a put | that a watch or a read does not see it again, if the leader has proposed it anew |
//! | acknowledged entries | that the leases requested before it last for their ttl |
//! | acknowledged changes of keys | exclusion and order, for the lock keys created before it |
//! | the upgrade to keys, or a term that may be repeated | everything |

mod changes;

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use lease::keys::{Bytes, Entry, KeyChange, KeyRange};

use self::changes::Changes;
use crate::clock::Seconds;

/// The error has the rule's name and the violation.
pub(crate) type RuleResult = Result<(), (&'static str, String)>;

const ONE_BELIEVER: &str = "one believer for each etcd lock";
const TOKENS_RISE: &str = "create_revision rises from holder to holder";
const REVISIONS_RISE: &str = "no response has a stale revision";
const NOT_GONE_EARLY: &str = "a live lease is not reported as gone";
const KEYS_END: &str = "no key outlasts its lease";

/// What a client has just learned or begun. `sent` is when it sent the request.
#[derive(Clone, Debug)]
pub(crate) enum Observation {
    /// A lease was granted or kept alive. The client counts its belief from `sent`.
    Kept { lease: i64, sent: u64, lives_until: u64, believed_until: u64 },
    /// The client is about to revoke its lease.
    Revoking { lease: i64 },
    /// The lease cannot be used, or has lost its key.
    Denied { lease: i64 },
    /// The lease has ended.
    Gone { lease: i64, sent: u64 },
    /// The client holds a lock, until it unlocks or its belief in the lease ends.
    Locked { lock: usize, lease: i64, create_revision: i64 },
    /// The client is about to unlock.
    Unlocking { lease: i64 },
    /// The response to a put has this revision in its header. No other put has the same value.
    Written { key: Bytes, value: Bytes, sent: u64, revision: i64 },
    /// A response has these entries. `sent` is `None` for a stale read.
    Read { entries: Vec<Arc<Entry>>, sent: Option<u64>, revision: i64 },
    /// A watch has reported these as all changes of `keys` in `revisions`.
    Watched { keys: KeyRange, revisions: RangeInclusive<i64>, changes: Vec<KeyChange> },
    /// The revision was refused as compacted. A watch also learns the first one that is not.
    Compacted { revision: i64, first: Option<i64> },
}

/// A failover of the database, or a restore.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recovery {
    pub(crate) loses_entries: bool,
    /// Whether a client may have had the response to a lost entry.
    pub(crate) were_acknowledged: bool,
    pub(crate) lost_revisions: Range<i64>,
    /// Whether tokens or revisions may repeat, or the keyspace is back at revision 0.
    pub(crate) voids_rules: bool,
}

#[derive(Default)]
struct Lease {
    /// When its grant was requested.
    requested: u64,
    lives_until: u64,
    believed_until: u64,
    /// When a client last sent a request that found it gone, and when it had the response.
    gone: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug)]
struct Hold {
    lease: i64,
    create_revision: i64,
    is_unlocked: bool,
}

#[derive(Default)]
pub(crate) struct KeyRules {
    leases: BTreeMap<i64, Lease>,
    /// The latest hold of each lock that no recovery excuses.
    holds: BTreeMap<usize, Hold>,
    /// When the highest revision of a write's response rose, and to what.
    written: Vec<(u64, i64)>,
    changes: Changes,
    /// Each recovery, with its time.
    recoveries: Vec<(u64, Recovery)>,
    /// Lock keys up to this revision may have been lost, or may have returned.
    excused_revision: i64,
}

impl KeyRules {
    pub(crate) fn recovered(&mut self, now: u64, recovery: Recovery) {
        if recovery.were_acknowledged && !recovery.lost_revisions.is_empty() {
            self.excused_revision = self.excused_revision.max(recovery.lost_revisions.end - 1);
            self.holds.clear();
        }
        self.changes.lost.push(recovery.lost_revisions.clone());
        self.recoveries.push((now, recovery));
    }

    /// Whether a recovery has voided all rules.
    pub(crate) fn is_void(&self) -> bool {
        self.recoveries.iter().any(|(_, recovery)| recovery.voids_rules)
    }

    /// The highest revision of the writes that were answered before `time`.
    pub(crate) fn written_before(&self, time: u64) -> i64 {
        self.written[..self.written.partition_point(|(at, _)| *at < time)].last().map_or(0, |(_, it)| *it)
    }

    /// Checks an observation. `strays` says whether a member's clock drifts by more than rho.
    pub(crate) fn observe(&mut self, now: u64, strays: bool, observation: Observation) -> RuleResult {
        if self.is_void() {
            return Ok(());
        }
        match observation {
            Observation::Kept { lease: id, sent, lives_until, believed_until } => {
                let was_gone = self.was_gone(id, sent);
                let lease = self.leases.entry(id).or_insert(Lease { requested: sent, ..Lease::default() });
                (lease.lives_until, lease.believed_until) = (lives_until, believed_until);
                require(NOT_GONE_EARLY, !was_gone, || format!("lease {id} was gone, and then kept alive"))
            }
            Observation::Revoking { lease } => {
                self.leases.entry(lease).or_default().lives_until = 0;
                Ok(())
            }
            Observation::Denied { lease } => self.check_may_be_gone(now, strays, lease),
            Observation::Gone { lease, sent } => {
                if !self.was_gone(lease, now) {
                    self.leases.entry(lease).or_default().gone = Some((sent, now));
                }
                self.check_may_be_gone(now, strays, lease)
            }
            Observation::Locked { lock, lease, create_revision } => {
                self.locked(now, strays, lock, Hold { lease, create_revision, is_unlocked: false })
            }
            Observation::Unlocking { lease } => {
                self.holds.values_mut().for_each(|hold| hold.is_unlocked |= hold.lease == lease);
                Ok(())
            }
            Observation::Written { key, value, sent, revision } => {
                self.changes.put(key, value, revision)?;
                if revision > self.written_before(u64::MAX) {
                    self.written.push((now, revision));
                }
                self.check_fresh(sent, revision - 1)
            }
            Observation::Read { entries, sent, revision } => {
                entries.iter().try_for_each(|entry| self.changes.entry(entry))?;
                let Some(sent) = sent else { return Ok(()) };
                self.check_fresh(sent, revision)?;
                let has_outlasted =
                    |entry: &&Arc<Entry>| entry.lease.is_some_and(|it| self.was_gone(it.id, sent));
                let entry = entries.iter().find(has_outlasted);
                require(KEYS_END, entry.is_none(), || {
                    format!("a read that began after the end found {entry:?}")
                })
            }
            Observation::Watched { keys, revisions, changes } => {
                self.changes.watched(keys, revisions, &changes)
            }
            Observation::Compacted { revision, first } => self.changes.compacted(revision, first),
        }
    }

    /// Checks that no watch has missed a change that any client has seen by now.
    pub(crate) fn check_watches(&self) -> RuleResult {
        if self.is_void() { Ok(()) } else { self.changes.check_watches() }
    }

    fn has_recovered_since(&self, time: u64, is_wanted: fn(&Recovery) -> bool) -> bool {
        self.recoveries.iter().any(|(at, recovery)| *at >= time && is_wanted(recovery))
    }

    /// Whether a client knew before `time` that the lease had ended.
    fn was_gone(&self, lease: i64, time: u64) -> bool {
        let gone = self.leases.get(&lease).and_then(|lease| lease.gone);
        gone.is_some_and(|(sent, answered)| {
            answered < time && !self.has_recovered_since(sent, |it| it.loses_entries)
        })
    }

    fn check_may_be_gone(&self, now: u64, strays: bool, id: i64) -> RuleResult {
        let Some(lease) = self.leases.get(&id).filter(|_| !strays) else { return Ok(()) };
        let is_lost =
            self.has_recovered_since(lease.requested, |it| it.loses_entries && it.were_acknowledged);
        require(NOT_GONE_EARLY, is_lost || lease.lives_until <= now, || {
            format!("lease {id} lives until {}", Seconds(lease.lives_until))
        })
    }

    fn check_fresh(&self, sent: u64, seen: i64) -> RuleResult {
        let written = self.written_before(sent);
        require(REVISIONS_RISE, written <= seen, || {
            format!("a request saw revision {seen}, but began after the write of revision {written}")
        })
    }

    fn locked(&mut self, now: u64, strays: bool, lock: usize, hold: Hold) -> RuleResult {
        if strays || hold.create_revision <= self.excused_revision {
            return Ok(());
        }
        let Some(last) = self.holds.insert(lock, hold) else { return Ok(()) };
        let until = self.leases.get(&last.lease).map_or(0, |lease| lease.believed_until);
        require(ONE_BELIEVER, last.is_unlocked || until <= now, || {
            format!("lock {lock} has {hold:?}, but {last:?} is believed in until {}", Seconds(until))
        })?;
        require(TOKENS_RISE, last.create_revision < hold.create_revision, || {
            format!("lock {lock} has {hold:?} after {last:?}")
        })
    }
}

fn require(rule: &'static str, holds: bool, problem: impl FnOnce() -> String) -> RuleResult {
    if holds { Ok(()) } else { Err((rule, problem())) }
}

#[cfg(test)]
mod tests;
