//! Formats a snapshot piece by piece, so that its entries need not be in memory together.

use std::fmt;

use super::{Snapshot, VERSION, write_entry, write_key};

/// A snapshot whose text is taken in pieces. Together, the pieces equal the text of the whole
/// snapshot, provided that the leases are added in the order of their keys.
#[derive(Debug)]
pub struct SnapshotStream {
    /// The entries that have not been taken, and all pins, because the format lists them last.
    pub pending: Snapshot,
    /// Whether an entry has been taken.
    is_started: bool,
}

impl SnapshotStream {
    /// Starts with the contents of `snapshot`.
    pub fn new(snapshot: Snapshot) -> SnapshotStream {
        SnapshotStream { pending: snapshot, is_started: false }
    }

    /// Removes the pending entries, and returns their text.
    pub fn take_entries(&mut self) -> String {
        let mut text = String::new();
        for (key, entry) in std::mem::take(&mut self.pending.entries) {
            if !std::mem::replace(&mut self.is_started, true) {
                text = format!("version: {VERSION}\nentries:\n");
            }
            text += &fmt::from_fn(|f| write_key(&key, f).and_then(|()| write_entry(&entry, f))).to_string();
        }
        text
    }

    /// Returns the rest of the text.
    pub fn finish(mut self) -> String {
        let entries = self.take_entries();
        if self.is_started {
            format!("{entries}{}", fmt::from_fn(|f| self.pending.write_pins_and_time(f)))
        } else {
            self.pending.to_string()
        }
    }
}
