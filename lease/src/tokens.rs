//! The index from tokens to records, for live grants and retained ends.
//!
//! Tokens come from one counter and end in roughly the same order. The index therefore keeps each
//! run of 256 tokens in a sorted vector. This takes 8 bytes per token, compared with 30 for a tree
//! or hash table. In a full chunk, a token's low byte is its position. Each missing token widens
//! the search by one.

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

#[derive(Clone, Copy, Debug)]
struct Entry {
    low: u8,
    trace: TokenState,
    slot: Slot,
}

const _: () = assert!(size_of::<Entry>() == 8);

#[derive(Debug, Default)]
pub(crate) struct Tokens {
    chunks: BTreeMap<u64, Vec<Entry>>,
}

impl Tokens {
    pub(crate) fn get(&self, token: Token) -> Option<(Slot, TokenState)> {
        let (high, low) = split(token);
        let chunk = self.chunks.get(&high)?;
        let entry = chunk[find(chunk, low).ok()?];
        Some((entry.slot, entry.trace))
    }

    /// Inserts or updates the entry of `token`.
    pub(crate) fn set(&mut self, token: Token, slot: Slot, trace: TokenState) {
        let (high, low) = split(token);
        let chunk = self.chunks.entry(high).or_default();
        let entry = Entry { low, trace, slot };
        match find(chunk, low) {
            Ok(at) => chunk[at] = entry,
            Err(at) => chunk.insert(at, entry),
        }
    }

    pub(crate) fn remove(&mut self, token: Token) {
        let (high, low) = split(token);
        let Some(chunk) = self.chunks.get_mut(&high) else { return };
        let Ok(at) = find(chunk, low) else { return };
        chunk.remove(at);
        if chunk.is_empty() {
            self.chunks.remove(&high);
        } else if chunk.len() < chunk.capacity() / 4 {
            chunk.shrink_to(chunk.len() * 2);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Token, Slot, TokenState)> {
        self.chunks.iter().flat_map(|(high, chunk)| {
            chunk.iter().map(move |entry| {
                (Token::from_u64(high << 8 | u64::from(entry.low)), entry.slot, entry.trace)
            })
        })
    }
}

fn split(token: Token) -> (u64, u8) {
    (token.as_u64() >> 8, token.as_u64() as u8)
}

/// Each missing token shifts the entry left by at most one, so its index is between `low - missing`
/// and `low`.
fn find(chunk: &[Entry], low: u8) -> Result<usize, usize> {
    let end = chunk.len().min(low as usize + 1);
    let start = (low as usize).saturating_sub(CHUNK - chunk.len()).min(end);
    match chunk[start..end].binary_search_by_key(&low, |entry| entry.low) {
        Ok(at) => Ok(start + at),
        Err(at) => Err(start + at),
    }
}
