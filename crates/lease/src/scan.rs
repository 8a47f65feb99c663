//! Reads that may visit every record.
//!
//! A long list or count runs on a copy-on-write view, so that the table is not locked meanwhile. It
//! still shows the state of one revision.

use std::sync::Arc;

use crate::record::Lease;
use crate::slab::{Page, walk};
use crate::{End, EndReason, JournalCursor, Key, LeaseView, Namespace, StoredTexts, Table};

/// An immutable view of a table's records.
#[derive(Debug)]
pub struct Records {
    pages: Vec<Arc<Page>>,
    /// The name of each namespace, by id.
    namespaces: Vec<Option<Namespace>>,
}

/// One record of a view: a lease that is in use, or in the history.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    namespace: &'a Namespace,
    lease: &'a Lease,
}

impl<'a> Record<'a> {
    /// Its key and holder.
    #[inline]
    pub fn texts(self) -> StoredTexts<'a> {
        StoredTexts::of(self.namespace, self.lease)
    }

    /// Whether it has a grant.
    #[inline]
    pub fn is_held(self) -> bool {
        self.lease.grant.is_some()
    }

    /// Whether it has a pin.
    pub fn is_pinned(self) -> bool {
        !self.lease.pins().is_empty()
    }

    /// If it is in a cooldown, why the preceding grant ended.
    pub fn cooldown_cause(self) -> Option<&'a EndReason> {
        self.lease.cooldown().map(|cooldown| &cooldown.why)
    }

    /// How its last grant ended.
    pub fn last_end(self) -> Option<&'a End> {
        self.lease.last_end().map(|end| &**end)
    }

    /// Copies it.
    pub fn view(self) -> LeaseView {
        self.lease.view(self.namespace)
    }
}

impl Table {
    /// Visits each record that has received a text outside ASCII since `cursor`, and advances the
    /// cursor. It may visit a record twice, and older records too.
    pub fn visit_non_ascii(&self, cursor: &mut JournalCursor, visit: impl FnMut(StoredTexts<'_>)) {
        let texts = |lease| {
            let lease: &Lease = lease;
            Some(StoredTexts::of(&self.spaces.get(lease.space).namespace, lease)).filter(|it| !it.is_ascii())
        };
        if let Some(slots) = self.non_ascii.after(cursor) {
            slots.filter_map(|slot| texts(self.slab.get(*slot)?)).for_each(visit);
        } else {
            self.slab.iter().filter_map(|(_, lease)| texts(lease)).for_each(visit);
        }
        self.non_ascii.advance(cursor);
    }

    /// Takes a view of the records. It costs one pointer for 32 of them.
    pub fn records(&self) -> Records {
        let mut namespaces = Vec::new();
        for (id, space) in self.spaces.iter() {
            namespaces.resize(namespaces.len().max(id as usize + 1), None);
            namespaces[id as usize] = Some(space.namespace.clone());
        }
        Records { pages: self.slab.share(), namespaces }
    }
}

impl Records {
    fn iter(&self) -> impl Iterator<Item = (&Namespace, &Lease)> {
        walk(&self.pages)
            .filter_map(|(_, lease)| Some((self.namespaces.get(lease.space as usize)?.as_ref()?, lease)))
    }

    /// All records, in no useful order.
    pub fn all(&self) -> impl Iterator<Item = Record<'_>> {
        self.iter().map(|(namespace, lease)| Record { namespace, lease })
    }

    /// Like [`Table::list`], for the leases that `is_wanted`.
    pub fn list(
        &self,
        is_wanted: impl Fn(StoredTexts<'_>) -> bool,
        after: Option<&Key>,
        limit: usize,
    ) -> Vec<LeaseView> {
        let after = after.map(|key| (&key.namespace, key.name.as_str()));
        let wanted = self.iter().filter(|(namespace, lease)| {
            lease.counts()
                && is_wanted(StoredTexts::of(namespace, lease))
                && Some((*namespace, lease.name())) > after
        });
        let mut leases: Vec<_> = wanted.collect();
        if leases.len() > limit {
            leases.select_nth_unstable_by_key(limit, |&(namespace, lease)| (namespace, lease.name()));
            leases.truncate(limit);
        }
        leases.sort_unstable_by_key(|&(namespace, lease)| (namespace, lease.name()));
        leases.into_iter().map(|(namespace, lease)| lease.view(namespace)).collect()
    }

    /// The number of held leases that `is_wanted`.
    pub fn count(&self, is_wanted: impl Fn(StoredTexts<'_>) -> bool) -> u64 {
        let held = self.iter().filter(|(_, lease)| lease.grant.is_some());
        held.filter(|(namespace, lease)| is_wanted(StoredTexts::of(namespace, lease))).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batches::{Batch, Command, Request};
    use crate::non_ascii::JOURNAL_MAX;
    use crate::{Claim, Holder, Instance, Name, Seq, TTL_DEFAULT, Time, Token};

    fn apply(table: &mut Table, command: Command) {
        let requests = vec![Request { not_after: None, command }];
        table.apply_batch(1, &Batch { term: 1, stamp: Time::ZERO, sweep: 0, requests });
    }

    fn claim(table: &mut Table, [namespace, name, holder]: [&str; 3]) {
        let key = Key { namespace: Namespace::parse(namespace).unwrap(), name: Name::unchecked(name) };
        let (holder, instance) = (Holder::unchecked(holder), Instance(1));
        apply(
            table,
            Command::Claim(Claim { key, holder, instance, seq: Seq(1), ttl: TTL_DEFAULT, value: None }),
        );
    }

    fn visited(table: &Table, cursor: &mut JournalCursor) -> Vec<String> {
        let mut names = Vec::new();
        table.visit_non_ascii(cursor, |texts| names.push(texts.name.to_owned()));
        names
    }

    #[test]
    fn reader_sees_each_new_text_once() {
        let (mut table, mut cursor) = (Table::new(0), JournalCursor::default());
        claim(&mut table, ["n", "a", "h"]);
        claim(&mut table, ["n", "é", "h"]);
        assert_eq!(visited(&table, &mut cursor), ["é"]);
        claim(&mut table, ["é", "b", "h"]);
        claim(&mut table, ["n", "ü", "h"]);
        apply(&mut table, Command::Release { token: Token::from_u64(1) });
        claim(&mut table, ["n", "a", "é"]);
        assert_eq!(visited(&table, &mut cursor), ["b", "ü", "a"]);
        assert_eq!(visited(&table, &mut cursor), [""; 0]);
    }

    #[test]
    fn reader_misses_nothing_after_an_overflow_or_a_new_table() {
        let (mut table, mut other, mut cursor) = (Table::new(0), Table::new(0), JournalCursor::default());
        claim(&mut table, ["n", "é", "h"]);
        claim(&mut other, ["n", "ä", "h"]);
        assert_eq!(visited(&other, &mut cursor), ["ä"]);
        assert_eq!(visited(&table, &mut cursor), ["é"]);
        claim(&mut table, ["n", "ü", "h"]);
        for _ in 0..JOURNAL_MAX {
            table.non_ascii.push(0);
        }
        assert_eq!(visited(&table, &mut cursor), ["é", "ü"]);
    }
}
