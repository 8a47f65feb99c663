//! Notes of the grants that this member's clients hold. The table knows neither a grant's
//! application, nor whether its holder was a standby.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use lease::{Time, Token};

use super::application::Application;
use crate::locked;

/// The most notes. A grant beyond this limit is left out of the figures.
const NOTES_MAX: usize = 100_000;
/// One application with many locks must leave room for the others.
const NOTES_OF_ONE_MAX: usize = NOTES_MAX / 10;
/// The notes that one upkeep checks.
const CHECKS_MAX: usize = 1_000;

/// Why a client has asked for a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To do one piece of work.
    Lock,
    /// To lead. The standby began to wait at `arrived_ms`.
    Standby {
        /// In Unix milliseconds.
        arrived_ms: u64,
    },
}

#[derive(Debug)]
pub(super) struct Note {
    pub(super) application: Arc<Application>,
    /// The start of the grant, on the lease clock.
    since: Time,
    /// The same on this member's clock, which also counts the time of an outage.
    pub(super) began: Instant,
    pub(super) purpose: Purpose,
}

#[derive(Debug, Default)]
pub struct Grants {
    notes: Mutex<BTreeMap<Token, Note>>,
    /// The last token that was checked.
    cursor: Mutex<Option<Token>>,
}

impl Grants {
    /// Notes a grant. A repeated claim leaves the first note.
    pub fn note(&self, token: Token, application: Arc<Application>, since: Time, purpose: Purpose) {
        let mut notes = locked(&self.notes);
        if notes.len() < NOTES_MAX
            && (purpose != Purpose::Lock || application.noted_grants.load(Relaxed) < NOTES_OF_ONE_MAX)
            && let Entry::Vacant(entry) = notes.entry(token)
        {
            application.noted_grants.fetch_add(1, Relaxed);
            entry.insert(Note { application, since, began: Instant::now(), purpose });
        }
    }

    /// Drops the note of a standby's grant, so that its end counts as no term.
    pub(super) fn forget_term(&self, token: Token) {
        let is_term = locked(&self.notes).get(&token).is_some_and(|note| note.purpose != Purpose::Lock);
        if is_term {
            self.take(token);
        }
    }

    pub(super) fn take(&self, token: Token) -> Option<Note> {
        let note = locked(&self.notes).remove(&token)?;
        note.application.noted_grants.fetch_sub(1, Relaxed);
        Some(note)
    }

    /// Checks the next notes, and drops those whose end this member has missed, as in a snapshot.
    /// `ended` gets tokens with their starts, and returns those that have ended. It runs without a lock.
    pub fn sweep(&self, ended: impl FnOnce(&[(Token, Time)]) -> Vec<Token>) {
        let after = locked(&self.cursor).map_or(Bound::Unbounded, Bound::Excluded);
        let notes = locked(&self.notes);
        let next = notes.range((after, Bound::Unbounded)).map(|(token, note)| (*token, note.since));
        let next: Vec<_> = next.take(CHECKS_MAX).collect();
        drop(notes);
        *locked(&self.cursor) = next.get(CHECKS_MAX - 1).map(|(token, _)| *token);
        for token in ended(&next) {
            self.take(token);
        }
    }
}
