//! The keys that encrypt session tickets. They exist only in the members' memory.
//!
//! ```text
//! key 1   ├ seals ┼──── opens: one ticket lifetime ────┤
//! key 2           ├ seals ┼────────────────────────────────────┤
//!
//! ticket  key id u64 │ nonce (12 bytes) │ ChaCha20-Poly1305 ciphertext │ tag
//! ```
//!
//! A member creates a key when it has none that would outlive a new ticket. Members merge their
//! sets of keys, so it does no harm if several create one at the same time.
//!
//! Times are Unix seconds. No type here implements `Debug`, so that no key can be logged.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::rand::SystemRandom;
use serde::{Deserialize, Serialize};

/// How many keys follow each other within one ticket lifetime.
const ROTATIONS: u64 = 4;
/// The most keys that a member keeps. Beyond this, the oldest are dropped.
const KEYS_MAX: usize = 256;

/// The ticket keys of this member.
pub struct TicketKeys {
    /// `tls.ticket_lifetime`, in seconds; at least 1.
    lifetime: u64,
    set: Mutex<KeySet>,
}

/// The keys as members send them to each other.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySet {
    /// How many members had been removed from the cluster when these keys were created.
    pub removals: usize,
    /// Ordered by expiry.
    keys: BTreeSet<Key>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Key {
    /// The last second in which the key opens tickets.
    until: u64,
    id: u64,
    secret: [u8; 32],
}

impl Key {
    fn generate(until: u64) -> Option<Key> {
        let secret = aws_lc_rs::rand::generate(&SystemRandom::new()).ok()?.expose();
        Some(Key { until, id: rand::random(), secret })
    }

    fn cipher(&self) -> Option<LessSafeKey> {
        UnboundKey::new(&CHACHA20_POLY1305, &self.secret).ok().map(LessSafeKey::new)
    }
}

impl TicketKeys {
    /// Creates an empty set, for tickets with this lifetime.
    pub fn new(lifetime: Duration) -> TicketKeys {
        TicketKeys { lifetime: lifetime.as_secs().max(1), set: Mutex::default() }
    }

    /// The longest lifetime of a ticket, in seconds.
    pub(super) fn lifetime(&self) -> u64 {
        self.lifetime
    }

    /// Encrypts a ticket. It can be opened only with the same `context`.
    pub(super) fn seal(&self, mut contents: Vec<u8>, context: &[u8], now: u64) -> Option<Vec<u8>> {
        let key = self.sealing_key(now)?;
        // Random nonces are safe for 2^32 tickets, far more than a key seals in its six hours.
        let nonce: [u8; NONCE_LEN] = rand::random();
        key.cipher()?
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), &mut contents)
            .ok()?;
        Some([&key.id.to_le_bytes()[..], &nonce, &contents].concat())
    }

    /// Decrypts a ticket. Returns `None` if it is damaged, or has another key or context.
    pub(super) fn open(&self, ticket: &[u8], context: &[u8]) -> Option<Vec<u8>> {
        let (id, rest) = ticket.split_first_chunk()?;
        let (nonce, ciphertext) = rest.split_first_chunk()?;
        let cipher = self.set().keys.iter().rfind(|key| key.id == u64::from_le_bytes(*id))?.cipher()?;
        let (nonce, mut contents) = (Nonce::assume_unique_for_key(*nonce), ciphertext.to_vec());
        let length = cipher.open_in_place(nonce, Aad::from(context), &mut contents).ok()?.len();
        contents.truncate(length);
        Some(contents)
    }

    /// Drops expired keys, and returns the others. After the removal of a member, drops all keys:
    /// that member could use them to forge a ticket with any identity.
    pub fn refresh(&self, removals: usize, now: u64) -> KeySet {
        let mut set = self.set();
        if removals > set.removals {
            *set = KeySet { removals, keys: BTreeSet::new() };
        }
        self.prune(&mut set, now);
        set.clone()
    }

    /// Adds another member's keys, if both members know of the same removals.
    pub fn merge(&self, other: KeySet, now: u64) {
        let mut set = self.set();
        if other.removals == set.removals {
            set.keys.extend(other.keys);
            self.prune(&mut set, now);
        }
    }

    fn sealing_key(&self, now: u64) -> Option<Key> {
        let (mut set, needed_until) = (self.set(), now + self.lifetime);
        if set.keys.last().is_none_or(|newest| newest.until < needed_until) {
            set.keys.insert(Key::generate(needed_until + self.lifetime / ROTATIONS)?);
        }
        set.keys.last().cloned()
    }

    fn prune(&self, set: &mut KeySet, now: u64) {
        // Without the upper bound, a key from a clock that is far ahead would stop the rotation.
        set.keys.retain(|key| (now..=now + 2 * self.lifetime).contains(&key.until));
        while set.keys.len() > KEYS_MAX {
            set.keys.pop_first();
        }
    }

    fn set(&self) -> MutexGuard<'_, KeySet> {
        self.set.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
