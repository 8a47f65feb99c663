//! A snapshot's `meta.json`. A controller ignores a snapshot if this file is missing or its
//! checksum does not match.
//!
//! ```text
//!   raft/snapshots/TERM-INDEX-MILLIS/   the newest by term, then index, is restored
//!     state.bin                         the leases
//!     meta.json                         Version, ID, Term, Index, Configuration, Size, CRC, …
//! ```
//!
//! Tenure does not know the list of controllers, so it derives new metadata from an existing file.

use std::fmt;

use crc::{CRC_64_XZ, Crc, Digest};
use data_encoding::BASE64;
use serde_json::{Map, Value, json};

/// How far the new snapshot's index is ahead of the old snapshot's. The new index must lie beyond
/// the end of the controller's log, or Juju would apply the remaining entries on top of the new
/// snapshot. Juju takes a snapshot after 8,192 entries, but checks that count only every few
/// minutes.
const AHEAD: u64 = 1_000_000;

/// The contents of a `meta.json`.
#[derive(Clone, Debug, PartialEq)]
pub struct Meta(Map<String, Value>);

/// Why a `meta.json` cannot be used as a template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidMeta(&'static str);

/// Go's crc64.ECMA. A `meta.json` has its most significant byte first.
static CRC: Crc<u64> = Crc::<u64>::new(&CRC_64_XZ);

/// The size and checksum of a `state.bin` that is written in pieces.
pub struct StateDigest {
    size: usize,
    crc: Digest<'static, u64>,
}

impl StateDigest {
    /// Adds the next piece.
    pub fn update(&mut self, piece: &[u8]) {
        self.size += piece.len();
        self.crc.update(piece);
    }
}

impl Default for StateDigest {
    fn default() -> StateDigest {
        StateDigest { size: 0, crc: CRC.digest() }
    }
}

impl fmt::Debug for StateDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StateDigest").field("size", &self.size).finish_non_exhaustive()
    }
}

impl Meta {
    /// Parses a `meta.json`.
    ///
    /// # Errors
    /// The JSON is invalid, or a required field is missing.
    pub fn read(text: &str) -> Result<Meta, InvalidMeta> {
        let fields: Map<String, Value> =
            serde_json::from_str(text).map_err(|_| InvalidMeta("expected a JSON object"))?;
        let has_number = |name: &str| fields.get(name).is_some_and(Value::is_u64);
        if !has_number("Term") || !has_number("Index") {
            return Err(InvalidMeta("Term or Index is missing"));
        }
        let servers = fields.get("Configuration").and_then(|of| of.get("Servers")?.as_array());
        if servers.is_some_and(|servers| !servers.is_empty()) {
            Ok(Meta(fields))
        } else {
            Err(InvalidMeta("Configuration lists no Servers"))
        }
    }

    fn number(&self, name: &str) -> u64 {
        self.0.get(name).and_then(Value::as_u64).unwrap_or_default()
    }

    /// The term and index, by which snapshots are ordered.
    pub fn position(&self) -> (u64, u64) {
        (self.number("Term"), self.number("Index"))
    }

    /// The metadata for a newer snapshot with this `state.bin` and the same controllers. `millis`
    /// is the Unix time.
    #[must_use]
    pub fn after(&self, state: &StateDigest, millis: u64) -> Meta {
        let (term, index) = (self.number("Term"), self.number("Index").saturating_add(AHEAD));
        let mut fields = self.0.clone();
        let checksum = state.crc.clone().finalize().to_be_bytes();
        let new = [
            ("ID", json!(format!("{term}-{index}-{millis}"))),
            ("Index", json!(index)),
            ("Size", json!(state.size)),
            ("CRC", json!(BASE64.encode(&checksum))),
        ];
        fields.extend(new.map(|(name, value)| (name.to_owned(), value)));
        Meta(fields)
    }

    /// The name of the snapshot's folder.
    pub fn id(&self) -> &str {
        self.0.get("ID").and_then(Value::as_str).unwrap_or_default()
    }
}

/// Formats the file's contents.
impl fmt::Display for Meta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", Value::Object(self.0.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = r#"{"Version":1,"ID":"2-8193-1549445326123","Index":8193,"Term":2,"Peers":"kA==",
        "Configuration":{"Servers":[{"Suffrage":0,"ID":"0","Address":"10.0.0.1:17070"}]},
        "ConfigurationIndex":1,"Size":3,"CRC":"AAAAAAAAAAA="}"#;

    fn read(text: &str) -> Meta {
        Meta::read(text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn new_meta_has_the_states_checksum_and_the_same_servers() {
        let old = read(OLD);
        let mut state = StateDigest::default();
        state.update(b"1234");
        state.update(b"56789");
        let new = old.after(&state, 1_700_000_000_000);
        assert_eq!(new.id(), "2-1008193-1700000000000");
        assert!(new.position() > old.position());
        let (before, after) = (&old.0, &new.0);
        // Go's crc64.ECMA is CRC-64/XZ, whose check value is 995dc9bbdf1939fa.
        assert_eq!((&after["CRC"], &after["Size"]), (&json!("mV3Ju98ZOfo="), &json!(9)));
        for same in ["Version", "Term", "Peers", "Configuration", "ConfigurationIndex"] {
            assert_eq!(before[same], after[same], "{same}");
        }
        assert_eq!(read(&new.to_string()), new);
    }

    #[test]
    fn meta_without_servers_or_index_is_refused() {
        for text in [
            "",
            "[]",
            "{}",
            r#"{"Term":1,"Index":2}"#,
            r#"{"Term":1,"Index":2,"Configuration":{"Servers":[]}}"#,
        ] {
            assert!(Meta::read(text).is_err(), "{text}");
        }
    }
}
