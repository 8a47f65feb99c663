//! All clients see the same changes of keys, and a watch sees each of them once and in order.
//!
//! Writes, reads and watches together make up the known history. The simulated keyspace is too
//! small to be trimmed, so only a recovery may compact it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use lease::keys::{Bytes, Entry, KeyChange, KeyRange};

use super::{RuleResult, require};

pub(super) const OWN_REVISION: &str = "a write's header has its key's mod_revision";
pub(super) const EVERY_CHANGE: &str = "a watch sees every change once and in order";
pub(super) const COMPACTION: &str = "only a recovery compacts the history";

/// A page of a watch.
struct Page {
    keys: KeyRange,
    revisions: RangeInclusive<i64>,
    changes: BTreeSet<(i64, Bytes)>,
}

#[derive(Default)]
pub(super) struct Changes {
    /// The new value of each changed key, by revision. A deletion has none.
    known: BTreeMap<i64, BTreeMap<Bytes, Option<Bytes>>>,
    /// The newest revision that put each value.
    puts: BTreeMap<Bytes, i64>,
    pages: Vec<Page>,
    /// The revisions that each recovery has lost.
    pub(super) lost: Vec<Range<i64>>,
}

impl Changes {
    pub(super) fn put(&mut self, key: Bytes, value: Bytes, revision: i64) -> RuleResult {
        let other = self.puts.get(&value).copied().unwrap_or(revision);
        self.puts.insert(value.clone(), other.max(revision));
        let is_redone = || {
            self.lost.iter().any(|lost| lost.contains(&other.min(revision)) && lost.end < other.max(revision))
        };
        require(OWN_REVISION, other == revision || is_redone(), || {
            format!("the put of {} has the revisions {other} and {revision}", value.escape_ascii())
        })?;
        self.note(revision, key, Some(value))
    }

    pub(super) fn entry(&mut self, entry: &Entry) -> RuleResult {
        self.put(entry.key.clone(), entry.value.clone(), entry.mod_revision)
    }

    fn note(&mut self, revision: i64, key: Bytes, value: Option<Bytes>) -> RuleResult {
        let other = self.known.entry(revision).or_default().entry(key.clone()).or_insert(value.clone());
        require(EVERY_CHANGE, *other == value, || {
            format!("revision {revision} has two changes of {}", key.escape_ascii())
        })
    }

    pub(super) fn watched(
        &mut self,
        keys: KeyRange,
        revisions: RangeInclusive<i64>,
        changes: &[KeyChange],
    ) -> RuleResult {
        let mut seen = BTreeSet::new();
        for change in changes {
            let is_due = revisions.contains(&change.revision)
                && keys.contains(&change.key)
                && seen.last().is_none_or(|(last, _)| *last <= change.revision)
                && change.after.as_ref().is_none_or(|entry| entry.mod_revision == change.revision);
            require(EVERY_CHANGE, is_due && seen.insert((change.revision, change.key.clone())), || {
                format!("a watch of {keys:?} in {revisions:?} got {change:?} after {:?}", seen.last())
            })?;
            change.before.iter().chain(&change.after).try_for_each(|entry| self.entry(entry))?;
            self.note(change.revision, change.key.clone(), change.after.as_ref().map(|it| it.value.clone()))?;
        }
        // Every revision above the floor has a change, and only a page's first can be the floor.
        if *keys.key == [0] && *keys.end == [0] {
            let is_missing = |it: &i64| !seen.iter().any(|(revision, _)| revision == it);
            let missing = revisions.clone().skip(1).find(is_missing);
            require(EVERY_CHANGE, missing.is_none(), || format!("a watch of all keys skipped {missing:?}"))?;
        }
        self.pages.push(Page { keys, revisions, changes: seen });
        Ok(())
    }

    /// A recovery leaves a gap, so no change has the revision `first` or the one before.
    pub(super) fn compacted(&self, revision: i64, first: Option<i64>) -> RuleResult {
        let is_before_gap = |first| revision < first && self.known.range(first - 1..=first).next().is_none();
        require(COMPACTION, !self.lost.is_empty() && first.is_none_or(is_before_gap), || {
            format!("revision {revision} is compacted, and the first is {first:?}")
        })
    }

    pub(super) fn check_watches(&self) -> RuleResult {
        for Page { keys, revisions, changes } in self.pages.iter().filter(|page| !page.revisions.is_empty()) {
            // A watch of one key may outlast a recovery if it has seen none of the lost revisions.
            let skips = |lost: &Range<i64>| {
                keys.is_one() && revisions.contains(&lost.start) && revisions.contains(&lost.end)
            };
            for (revision, known) in self.known.range(revisions.clone()) {
                if self.lost.iter().any(|lost| lost.contains(revision) && skips(lost)) {
                    continue;
                }
                let is_missed =
                    |key: &&Bytes| keys.contains(key) && !changes.contains(&(*revision, (*key).clone()));
                if let Some(key) = known.keys().find(is_missed) {
                    let key = key.escape_ascii();
                    return Err((
                        EVERY_CHANGE,
                        format!("a watch of {revisions:?} missed {key} at {revision}"),
                    ));
                }
            }
        }
        Ok(())
    }
}
