//! An index of a namespace's history by key and claimant. Snapshots do not store it.

use std::collections::BTreeSet;

use crate::record::Slot;
use crate::{End, Holder, Instance, Seq, Token};

#[derive(Debug, Default)]
pub(crate) struct EndedClaims(BTreeSet<Entry>);

/// The token keeps two ends with the same seq apart.
type Entry = (Slot, Instance, Holder, Seq, Token);

fn entry(slot: Slot, end: &End) -> Entry {
    (slot, end.instance, end.holder.clone(), end.seq, end.token)
}

impl EndedClaims {
    pub(crate) fn insert(&mut self, slot: Slot, end: &End) {
        self.0.insert(entry(slot, end));
    }

    pub(crate) fn remove(&mut self, slot: Slot, end: &End) {
        self.0.remove(&entry(slot, end));
    }

    /// Whether the index has exactly these ends.
    pub(crate) fn matches<'a>(&self, ends: impl Iterator<Item = (Slot, &'a End)>) -> bool {
        ends.map(|(slot, end)| entry(slot, end)).collect::<BTreeSet<_>>() == self.0
    }

    pub(crate) fn highest_seq(&self, slot: Slot, holder: &Holder, instance: Instance) -> Option<Seq> {
        let last = (slot, instance, holder.clone(), Seq(u64::MAX), Token::from_u64(u64::MAX));
        let found = self.0.range(..=last).next_back()?;
        (found.0 == slot && found.1 == instance && found.2 == *holder).then_some(found.3)
    }
}
