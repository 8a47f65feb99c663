//! Decides when a follower becomes a candidate, and with which first entry.
//!
//! There are no votes. A candidate appends a term's first entry directly after the last entry that
//! it has applied. The append fails if any other server has written since.
//!
//! A term is at least the database's clock in seconds. It is therefore higher than any term lost in
//! a failover, even if no server remembers that term. For the same reason a term should not run
//! ahead of that clock, so at most one term begins in each second.
//!
//! This module is pure: it reads no clock and draws no random number.

use lease::Ttl;

use super::body::{Body, Content};
use super::database::{Append, DatabaseIdentity, DatabaseStatus, EntryId};
use super::error::{StoreError, TERM_MAX};
use crate::clock::{Mono, duration};
use crate::timing::Slowdown;

/// A follower becomes a candidate after this long without a new entry, plus its jitter, unless the
/// leader says that it still leads. The slowdown stretches this time.
pub(super) const ELECTION_TIMEOUT: Ttl = Ttl::from_millis(1_000);
/// The most that is added to the timeout, so that followers rarely compete.
const JITTER_MAX: Ttl = Ttl::from_millis(300);
/// The most time that one poll can add to the leader's measured silence. A longer gap means that
/// this server or the database was paused, and the leader may have been paused with it.
const POLL_GAP_MAX: Ttl = Ttl::from_millis(250);

/// The last applied entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Tip {
    pub(super) id: EntryId,
    /// `None` for a cluster's first entry, and for a snapshot's last entry until a poll returns it.
    pub(super) body: Option<Body>,
}

impl Tip {
    /// The server that may append further entries in this term.
    pub(super) fn leader(&self) -> Option<u64> {
        let body = self.body.as_ref()?;
        (!matches!(body.content, Content::Over { .. })).then_some(self.id.leader)
    }
}

/// The pause of new grants that a term begins with if the database may have lost entries.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PausePolicy {
    /// Zero if the cluster version has no pause.
    pub(super) length: Ttl,
    /// Whether the operator has declared that a failover loses no commit.
    pub(super) is_lossless: bool,
}

/// One server's part in elections.
#[derive(Debug)]
pub(super) struct Election {
    me: u64,
    /// This server's election timeout in nanoseconds.
    timeout: u64,
    /// The nanoseconds between successful polls since the last new entry.
    silence: u64,
    /// When the last poll ended; `None` if it failed.
    polled_at: Option<Mono>,
    /// The highest term that another leader is known or suspected to have used.
    seen_term: u64,
    /// The term of the discarded state, until a higher term is applied.
    discarded_term: Option<u64>,
    /// The database in which this server last noticed lost history as a candidate.
    lost_in: Option<DatabaseIdentity>,
    /// The last attempt to become leader. It may yet take effect.
    attempt: Option<Append>,
    /// Shrinks the measured silence.
    pub(super) slowdown: Slowdown,
    /// Set it before each call of [`Election::first_entry`].
    pub(super) pause: PausePolicy,
}

impl Election {
    pub(super) fn new(me: u64, random: u64) -> Election {
        Election {
            me,
            timeout: ELECTION_TIMEOUT.as_nanos() + random % JITTER_MAX.as_nanos(),
            silence: 0,
            polled_at: None,
            seen_term: 0,
            discarded_term: None,
            lost_in: None,
            attempt: None,
            slowdown: Slowdown::NONE,
            pause: PausePolicy::default(),
        }
    }

    /// Records that an entry or a snapshot of `term` was applied.
    pub(super) fn on_applied(&mut self, term: u64) {
        (self.silence, self.polled_at) = (0, None);
        self.seen_term = self.seen_term.max(term);
        self.discarded_term.take_if(|discarded| *discarded < term);
    }

    /// Records a poll that reached the end of the log.
    pub(super) fn on_poll(&mut self, now: Mono) {
        if let Some(before) = self.polled_at.replace(now) {
            let gap = self.slowdown.shrink(duration(now.since(before)));
            self.silence += gap.min(duration(POLL_GAP_MAX)).as_nanos() as u64;
        }
    }

    /// Records a failed poll. An outage of the database is no evidence against the leader.
    pub(super) fn on_failure(&mut self) {
        self.polled_at = None;
    }

    /// Records that the log has lost entries that this server had applied.
    pub(super) fn on_discarded(&mut self) {
        (self.discarded_term, self.lost_in) = (Some(self.seen_term), None);
    }

    /// Whether this server should try to lead. A `reluctant` server lets all others try first.
    pub(super) fn is_due(&self, tip: &Tip, reluctant: bool) -> bool {
        if reluctant {
            return self.silence >= self.timeout + ELECTION_TIMEOUT.as_nanos();
        }
        let is_invited = match tip.body.as_ref().map(|body| &body.content) {
            None => true,
            Some(Content::Over { successor: Some(successor) }) => *successor == self.me,
            Some(Content::Over { successor: None }) => tip.id.leader != self.me,
            // If this server wrote the last entry, it knows that the leader has stepped down.
            Some(_) => tip.id.leader == self.me,
        };
        is_invited || self.silence >= self.timeout
    }

    /// The first entry of a new term, or `None` if the candidate must wait for the next second.
    /// `epoch` is that of the table's next token.
    pub(super) fn first_entry(
        &mut self,
        tip: &Tip,
        epoch: u32,
        database: DatabaseStatus,
    ) -> Result<Option<(Append, Body)>, StoreError> {
        let DatabaseStatus { identity, seconds_since_2020: mut clock, .. } = database;
        lease::planted!(TermWithoutClock => clock = 0);
        let mut has_moved = tip.body.as_ref().is_some_and(|body| body.identity != identity);
        lease::planted!(IdentityIgnored => has_moved = false);
        let lost = has_moved || self.discarded_term.is_some();
        // A term that a failover lost may have begun in the current second, so skip that term
        // number. If the log has no term yet, only the timeline shows that a loss is possible.
        if (lost || tip.body.is_none() && identity.timeline > 1)
            && self.lost_in.replace(identity) != Some(identity)
        {
            self.seen_term = self.seen_term.max(clock);
        }
        // The declaration covers neither a restored dump, nor a loss that this server has seen.
        let is_failover =
            |body: &Body| DatabaseIdentity { timeline: identity.timeline, ..body.identity } == identity;
        let is_excused = self.pause.is_lossless
            && self.discarded_term.is_none()
            && tip.body.as_ref().is_some_and(is_failover);
        let pauses = lost && !is_excused && !lease::planted!(NoPauseAfterFailover);
        let pause = if pauses { self.pause.length } else { Ttl::ZERO };
        let body = Body { identity, content: Content::Begin { lost, pause } };
        let bytes = body.encode().into();
        // An id must never stand for two different entries, so only an identical attempt may repeat
        // its term.
        let unused = match &self.attempt {
            Some(attempt) if attempt.after == tip.id && attempt.body == bytes => attempt.term,
            Some(attempt) => attempt.term + 1,
            None => 0,
        };
        let term = (self.seen_term.max(tip.id.term).max(epoch.into()) + 1).max(unused).max(clock);
        if term > TERM_MAX {
            return Err(StoreError::TermOverflow { term });
        }
        // If the database's clock is further behind, it was set back. Waiting for it to catch up
        // could take arbitrarily long.
        if clock > 0 && term == clock + 1 {
            return Ok(None);
        }
        let append =
            Append { after: tip.id, term, leader: self.me, timeline: identity.timeline, body: bytes };
        self.attempt = Some(append.clone());
        Ok(Some((append, body)))
    }
}

#[cfg(test)]
mod tests;
