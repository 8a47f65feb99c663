//! Tracks the stored names and holders that are not ASCII.
//!
//! Only these can have several Unicode spellings. The table does not know spellings, so a reader
//! keeps its own index of them. A short *journal* of the latest such records lets the reader update
//! its index without a scan. No outcome or snapshot depends on the journal.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::record::{Lease, Slot};
use crate::{Holder, Key, Name, Namespace};

/// The entries in the journal. A reader that is further behind scans the whole table.
pub(crate) const JOURNAL_MAX: usize = 65_536;

/// The latest records that were created or granted with a text outside ASCII.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    /// The position after the last entry of `slots`.
    end: JournalCursor,
    /// Oldest first. A slot may have been emptied or reused since.
    slots: VecDeque<Slot>,
}

/// A reader's position in the journal of one table. The default belongs to no table.
#[derive(Clone, Debug, Default)]
pub struct JournalCursor {
    /// Its address identifies the table, because installing a snapshot replaces the table.
    table: Arc<()>,
    /// The number of entries before the position.
    entries: u64,
}

/// The texts of one record, as they are stored.
#[derive(Clone, Copy, Debug)]
pub struct StoredTexts<'a> {
    /// The namespace of its key.
    pub namespace: &'a Namespace,
    /// The name of its key.
    pub name: &'a str,
    /// The holder of its grant, or empty.
    pub holder: &'a str,
}

impl<'a> StoredTexts<'a> {
    pub(crate) fn of(namespace: &'a Namespace, lease: &'a Lease) -> StoredTexts<'a> {
        StoredTexts { namespace, name: lease.name(), holder: lease.holder() }
    }

    /// Copies the key.
    pub fn to_key(&self) -> Key {
        Key { namespace: self.namespace.clone(), name: Name::unchecked(self.name) }
    }

    /// Copies the holder.
    pub fn to_holder(&self) -> Holder {
        Holder::unchecked(self.holder)
    }

    pub(crate) fn is_ascii(&self) -> bool {
        self.namespace.as_str().is_ascii() && self.name.is_ascii() && self.holder.is_ascii()
    }
}

impl Journal {
    pub(crate) fn push(&mut self, slot: Slot) {
        if self.slots.len() == JOURNAL_MAX {
            self.slots.pop_front();
        }
        self.slots.push_back(slot);
        self.end.entries += 1;
    }

    /// Moves `cursor` behind the last entry.
    pub(crate) fn advance(&self, cursor: &mut JournalCursor) {
        cursor.clone_from(&self.end);
    }

    /// The entries after `cursor`, or `None` if the journal does not have all of them.
    pub(crate) fn after(&self, cursor: &JournalCursor) -> Option<impl Iterator<Item = &Slot> + use<'_>> {
        let unread = self.end.entries.checked_sub(cursor.entries)?;
        let first = self.slots.len().checked_sub(usize::try_from(unread).ok()?)?;
        Arc::ptr_eq(&cursor.table, &self.end.table).then(|| self.slots.range(first..))
    }
}
