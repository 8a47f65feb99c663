//! Encodes and decodes the keyspaces. The parent module describes the format.
//!
//! A change is stored without its new entry, which is the old entry of the key's next change, or
//! the key's current entry. Changes are therefore stored newest first.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{KEY_CHANGES, KEY_ENTRIES, KEYS, KEYSPACE, packed_within, section};
use crate::codec::{Reader, Writer};
use crate::keys::{Bytes, Entry, KeyChange, Keys, Keyspace};
use crate::{DecodeError, KEY_BYTES_MAX, Namespace};

/// A section is closed at this size. One more item can add about as much again.
const SECTION_BYTES: usize = 64 * 1024;
/// No real revision is this high. The limit keeps sums from overflowing.
const REVISION_MAX: i64 = 1 << 62;
/// The minimum size of an encoded entry or change.
const ITEM_BYTES_MIN: usize = 2 + 1 + 8 + 1;

/// The sections of the keys. There are none below the cluster version that supports keys.
pub(super) fn sections(keys: &Keys) -> impl Iterator<Item = Vec<u8>> + '_ {
    let head = (keys.floor() > 0).then(|| {
        section(KEYS, |writer| {
            writer.i64(keys.floor());
            writer.u32(keys.spaces.len() as u32);
            if keys.start() > keys.floor() {
                writer.i64(keys.start());
            }
        })
    });
    head.into_iter().chain(keys.spaces.iter().flat_map(|(namespace, space)| keyspace(namespace, space)))
}

fn keyspace<'a>(namespace: &Namespace, space: &'a Keyspace) -> impl Iterator<Item = Vec<u8>> + use<'a> {
    let head = section(KEYSPACE, |writer| {
        writer.text(namespace.as_str());
        writer.i64(space.revision);
        writer.i64(space.first);
        writer.u32(space.entries.len() as u32);
        writer.u32(space.history.len() as u32);
    });
    let entries = packed_within(SECTION_BYTES, KEY_ENTRIES, space.entries.values(), |writer, entry| {
        writer.blob(&entry.key);
        writer.entry(entry);
    });
    let changes = packed_within(SECTION_BYTES, KEY_CHANGES, space.history.iter().rev(), |writer, change| {
        writer.blob(&change.key);
        writer.i64(change.revision);
        writer.option(change.before.as_deref(), Writer::entry);
    });
    std::iter::once(head).chain(entries).chain(changes)
}

impl Writer<'_> {
    fn entry(&mut self, entry: &Entry) {
        self.blob(&entry.value);
        [entry.create_revision, entry.mod_revision, entry.version].into_iter().for_each(|it| self.i64(it));
        self.option(entry.lease, Writer::lease_ref);
    }
}

impl Reader<'_> {
    fn entry(&mut self, key: &Bytes) -> Result<Arc<Entry>, DecodeError> {
        Ok(Arc::new(Entry {
            key: key.clone(),
            value: self.blob()?,
            create_revision: self.revision()?,
            mod_revision: self.revision()?,
            version: self.revision()?,
            lease: self.option(Reader::lease_ref)?,
        }))
    }

    fn stored_key(&mut self) -> Result<Bytes, DecodeError> {
        let key = self.blob()?;
        if (1..=KEY_BYTES_MAX).contains(&key.len()) { Ok(key) } else { self.damaged_before(key.len()) }
    }

    fn revision(&mut self) -> Result<i64, DecodeError> {
        let revision = self.i64()?;
        if (1..=REVISION_MAX).contains(&revision) { Ok(revision) } else { self.damaged_before(8) }
    }
}

/// Partly decoded keys. `Table::check_keys` checks their contents afterwards.
#[derive(Default)]
pub(super) struct KeysDecoder {
    keys: Keys,
    /// The announced number of keyspaces.
    keyspaces: usize,
    /// The announced numbers of entries and changes that the last keyspace still lacks.
    missing: (usize, usize),
    /// The state of each key before the changes decoded so far.
    undone: BTreeMap<Bytes, Option<Arc<Entry>>>,
}

impl KeysDecoder {
    pub(super) fn head(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        let floor = reader.revision()?;
        self.keyspaces = reader.u32()? as usize;
        let has_start = reader.left() > 0;
        let start = if has_start { reader.revision()? } else { floor };
        if has_start && start <= floor {
            return reader.damaged_before(8);
        }
        self.keys = Keys::new(floor, start);
        Ok(())
    }

    pub(super) fn keyspace(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        let namespace = reader.text(Namespace::stored)?;
        let follows = self.keys.spaces.last_key_value().is_none_or(|(last, _)| *last < namespace);
        if !follows || self.missing != (0, 0) {
            return reader.damaged();
        }
        let mut space = Keyspace::new(reader.revision()?);
        space.first = reader.revision()?;
        self.missing = (reader.u32()? as usize, reader.u32()? as usize);
        self.undone.clear();
        self.keys.spaces.insert(namespace, Arc::new(space));
        Ok(())
    }

    pub(super) fn entries(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        let count = take_count(reader, &mut self.missing.0)?;
        let space = last_keyspace(&mut self.keys, reader)?;
        for _ in 0..count {
            let key = reader.stored_key()?;
            if space.entries.last_key_value().is_some_and(|(last, _)| *last >= key) {
                return reader.damaged_before(key.len());
            }
            space.insert(reader.entry(&key)?);
        }
        Ok(())
    }

    pub(super) fn changes(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        let count = take_count(reader, &mut self.missing.1)?;
        let space = last_keyspace(&mut self.keys, reader)?;
        for _ in 0..count {
            let (key, revision) = (reader.stored_key()?, reader.revision()?);
            let before = reader.option(|reader| reader.entry(&key))?;
            let after = self.undone.insert(key.clone(), before.clone());
            let after = after.unwrap_or_else(|| space.entries.get(&key).cloned());
            space.prepend(KeyChange { revision, key, before, after });
        }
        Ok(())
    }

    /// The keys, unless an announced part is missing.
    pub(super) fn finish(self) -> Option<Keys> {
        (self.missing == (0, 0) && self.keys.spaces.len() == self.keyspaces).then_some(self.keys)
    }
}

/// Reads the number of a section's items, and subtracts it from those that are `missing`.
fn take_count(reader: &mut Reader<'_>, missing: &mut usize) -> Result<usize, DecodeError> {
    let count = reader.count(ITEM_BYTES_MIN)?;
    if !(1..=*missing).contains(&count) {
        return reader.damaged_before(4);
    }
    *missing -= count;
    Ok(count)
}

fn last_keyspace<'a>(keys: &'a mut Keys, reader: &Reader<'_>) -> Result<&'a mut Keyspace, DecodeError> {
    keys.spaces.values_mut().next_back().map_or_else(|| reader.damaged(), |space| Ok(Arc::make_mut(space)))
}
