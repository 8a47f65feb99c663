//! A namespace's history: its most recent *ends* (records of how a grant ended), oldest first.
//! Snapshots share it copy-on-write.
//!
//! An end is dropped when it leaves the history. The exception is the last end of a key that is in
//! use, which stays in the key's record. A holder can thus learn how its grant ended even after a
//! long disconnection.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::record::Slot;
use crate::{End, Token, Ttl};

#[derive(Clone, Debug)]
pub(crate) struct Item {
    pub(crate) slot: Slot,
    pub(crate) end: Arc<End>,
    /// A copy of `end.token`, so that a search by token scans contiguous memory.
    pub(crate) token: Token,
    /// How long the grant lasted. It is not in a snapshot, so no rule may depend on it.
    pub(crate) held: Option<Ttl>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    items: Arc<VecDeque<Item>>,
}

impl History {
    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    pub(crate) fn push(&mut self, slot: Slot, end: Arc<End>, held: Option<Ttl>) {
        let token = end.token;
        Arc::make_mut(&mut self.items).push_back(Item { slot, end, token, held });
    }

    /// Removes the oldest end.
    pub(crate) fn pop(&mut self) -> Option<Item> {
        Arc::make_mut(&mut self.items).pop_front()
    }

    /// Removes the ends of one record, and returns them, oldest first.
    pub(crate) fn take(&mut self, slot: Slot) -> Vec<Item> {
        let taken = self.iter().filter(|item| item.slot == slot).cloned().collect();
        Arc::make_mut(&mut self.items).retain(|item| item.slot != slot);
        taken
    }

    /// Inserts an end in the order of time, and of tokens within one time.
    pub(crate) fn insert(&mut self, item: Item) {
        let order = |it: &Item| (it.end.at, it.token);
        let position =
            self.items.iter().rposition(|other| order(other) <= order(&item)).map_or(0, |at| at + 1);
        Arc::make_mut(&mut self.items).insert(position, item);
    }

    pub(crate) fn find(&self, token: Token) -> Option<&Arc<End>> {
        self.items.iter().rev().find(|item| item.token == token).map(|item| &item.end)
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Item> + ExactSizeIterator {
        self.items.iter()
    }
}
