//! The index from tokens to records, for live grants and retained ends.
//!
//! ```text
//!     token   │ upper 48 bits: a tree │ 8 bits: a chunk of chunks │ 8 bits: a chunk of entries │
//! ```
//!
//! Tokens come from one counter and end in roughly the same order, so most chunks are full. A token
//! takes 6 bytes, compared with 30 in a tree or hash table. With a million consecutive tokens, the
//! tree has 16 keys, and only the entry itself misses the CPU cache.

use std::collections::BTreeMap;

use crate::Token;
use crate::record::Slot;

const CHUNK: usize = 256;

/// The state of an indexed token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenState {
    /// Its grant is live.
    Live,
    /// Its end is in the namespace's history.
    InHistory,
    /// Its end has left the history, but is retained as the last end of a key in use.
    LastEnd,
}

/// A slot and a state. The slot is stored as bytes, so that an entry needs no padding.
type Entry = ([u8; 4], TokenState);

const _: () = assert!(size_of::<(u8, Entry)>() == 6);

/// The index. It has no empty chunks.
#[derive(Debug, Default)]
pub(crate) struct Tokens {
    groups: BTreeMap<u64, Chunk<Chunk<Entry>>>,
}

impl Tokens {
    pub(crate) fn get(&self, token: Token) -> Option<(Slot, TokenState)> {
        let (high, middle, low) = split(token);
        let (slot, state) = self.groups.get(&high)?.get(middle)?.get(low)?;
        Some((Slot::from_le_bytes(*slot), *state))
    }

    /// Inserts or updates the entry of `token`.
    pub(crate) fn set(&mut self, token: Token, slot: Slot, state: TokenState) {
        let (high, middle, low) = split(token);
        let group = self.groups.entry(high).or_insert(Chunk::EMPTY);
        let entry = (slot.to_le_bytes(), state);
        *group.get_or_insert(middle, Chunk::EMPTY).get_or_insert(low, entry) = entry;
    }

    pub(crate) fn remove(&mut self, token: Token) {
        let (high, middle, low) = split(token);
        let Some(group) = self.groups.get_mut(&high) else { return };
        let Some(chunk) = group.get_mut(middle) else { return };
        chunk.remove(low);
        if chunk.0.is_empty() {
            group.remove(middle);
        }
        if group.0.is_empty() {
            self.groups.remove(&high);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Token, Slot, TokenState)> {
        let chunks = self.groups.iter().flat_map(|(high, group)| group.iter(*high));
        let entries = chunks.flat_map(|(prefix, chunk)| chunk.iter(prefix));
        entries.map(|(token, (slot, state))| (Token::from_u64(token), Slot::from_le_bytes(*slot), *state))
    }
}

fn split(token: Token) -> (u64, u8, u8) {
    let number = token.as_u64();
    (number >> 16, (number >> 8) as u8, number as u8)
}

/// A map from one byte of a token to a value, sorted by that byte.
#[derive(Debug)]
struct Chunk<T>(Vec<(u8, T)>);

impl<T> Chunk<T> {
    const EMPTY: Chunk<T> = Chunk(Vec::new());

    fn get(&self, key: u8) -> Option<&T> {
        self.find(key).ok().map(|at| &self.0[at].1)
    }

    fn get_mut(&mut self, key: u8) -> Option<&mut T> {
        self.find(key).ok().map(|at| &mut self.0[at].1)
    }

    fn get_or_insert(&mut self, key: u8, value: T) -> &mut T {
        let at = self.find(key).unwrap_or_else(|at| {
            self.0.insert(at, (key, value));
            at
        });
        &mut self.0[at].1
    }

    fn remove(&mut self, key: u8) {
        let Ok(at) = self.find(key) else { return };
        self.0.remove(at);
        if self.0.len() < self.0.capacity() / 4 {
            self.0.shrink_to(self.0.len() * 2);
        }
    }

    /// The values, each with its key appended to `prefix`.
    fn iter(&self, prefix: u64) -> impl Iterator<Item = (u64, &T)> {
        self.0.iter().map(move |(key, value)| (prefix << 8 | u64::from(*key), value))
    }

    /// In a full chunk, the key is the position. Each missing key lowers the position by at most
    /// one, so it is between `key - missing` and `key`.
    fn find(&self, key: u8) -> Result<usize, usize> {
        let (highest, missing) = (usize::from(key), CHUNK - self.0.len());
        if missing == 0 {
            return Ok(highest);
        }
        let end = self.0.len().min(highest + 1);
        let start = highest.saturating_sub(missing).min(end);
        match self.0[start..end].binary_search_by_key(&key, |(key, _)| *key) {
            Ok(at) => Ok(start + at),
            Err(at) => Err(start + at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_matches_a_map_from_full_to_empty() {
        const COUNT: u32 = 140_000;
        let token = |n: u32| Token::from_u64((7 << 32) - 1_000 + u64::from(n));
        let scattered = || (0..COUNT).map(|n| n * 377 % COUNT);
        let (mut tokens, mut model) = (Tokens::default(), BTreeMap::new());
        for n in scattered() {
            tokens.set(token(n), 0, TokenState::Live);
            tokens.set(token(n), n, TokenState::LastEnd);
            model.insert(token(n), (n, TokenState::LastEnd));
        }
        for stride in [1, 3, 900, 2 * COUNT] {
            for n in scattered().filter(|n| (n + 1) % stride != 0) {
                tokens.remove(token(n));
                model.remove(&token(n));
            }
            assert!((0..=COUNT).all(|n| tokens.get(token(n)) == model.get(&token(n)).copied()));
            assert!(tokens.iter().eq(model.iter().map(|(token, (slot, state))| (*token, *slot, *state))));
        }
        assert!(tokens.groups.is_empty());
    }
}
