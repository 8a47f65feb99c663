//! Turns changes into events, and groups them into responses.

use lease::keys::KeyChange;

use crate::kv::shape::{KEY_OVERHEAD_BYTES, entry_bytes, key_value};
use crate::wire::{Event, EventType, KeyValue};

/// A response ends with the revision that reaches this size. Many clients accept only 4 MiB.
const RESPONSE_BYTES: usize = 256 * 1024;

/// The changes of one response, in whole revisions.
#[derive(Default)]
pub(super) struct Events {
    changes: Vec<KeyChange>,
    /// About their size in the response.
    pub(super) bytes: usize,
}

impl Events {
    /// Splits `changes`, which are in order, between revisions. No group is empty.
    pub(super) fn group(changes: impl Iterator<Item = KeyChange>, with_previous: bool) -> Vec<Events> {
        let mut groups = Vec::new();
        let mut group = Events::default();
        for mut change in changes {
            if group.bytes >= RESPONSE_BYTES && group.last_revision() != change.revision {
                groups.push(std::mem::take(&mut group));
            }
            change.before = change.before.filter(|_| with_previous);
            group.bytes += change.after.as_deref().map_or(change.key.len() + KEY_OVERHEAD_BYTES, entry_bytes);
            group.bytes += change.before.as_deref().map_or(0, entry_bytes);
            group.changes.push(change);
        }
        if !group.changes.is_empty() {
            groups.push(group);
        }
        groups
    }

    pub(super) fn last_revision(&self) -> i64 {
        self.changes.last().map_or(0, |change| change.revision)
    }

    pub(super) fn to_wire(&self) -> Vec<Event> {
        self.changes.iter().map(event).collect()
    }
}

fn event(change: &KeyChange) -> Event {
    let (kind, kv) = match &change.after {
        Some(entry) => (EventType::Put, key_value(entry)),
        None => (
            EventType::Delete,
            KeyValue { key: change.key.to_vec(), mod_revision: change.revision, ..KeyValue::default() },
        ),
    };
    Event { kind: kind.into(), kv: Some(kv), prev_kv: change.before.as_deref().map(key_value) }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use lease::keys::Entry;

    use super::*;

    fn deletion(revision: i64, value_bytes: usize) -> KeyChange {
        let (key, value) = (b"a"[..].into(), vec![7; value_bytes].into());
        let entry = Entry { key, value, create_revision: 1, mod_revision: 1, version: 1, lease: None };
        KeyChange { revision, key: entry.key.clone(), before: Some(Arc::new(entry)), after: None }
    }

    #[test]
    fn responses_are_cut_only_between_revisions() {
        let sizes = |with_previous| {
            let changes = [2, 2, 2, 3, 4, 5].map(|revision| deletion(revision, RESPONSE_BYTES / 2));
            let groups = Events::group(changes.into_iter(), with_previous);
            groups.iter().map(|group| (group.changes.len(), group.last_revision())).collect::<Vec<_>>()
        };
        assert_eq!(sizes(true), [(3, 2), (2, 4), (1, 5)]);
        assert_eq!(sizes(false), [(6, 5)]);
    }

    #[test]
    fn delete_event_has_only_its_key_and_revision() {
        let kv = Some(KeyValue { key: b"a".to_vec(), mod_revision: 9, ..KeyValue::default() });
        let events = Events::group([deletion(9, 1)].into_iter(), false)[0].to_wire();
        assert_eq!(events, [Event { kind: EventType::Delete.into(), kv, prev_kv: None }]);
    }
}
