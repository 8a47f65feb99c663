//! `meta.json`, which stands beside each `state.bin` of a controller's raft: without it, or with another checksum than the state has,
//! a controller passes the snapshot over.
//!
//! ```text
//!   raft/snapshots/TERM-INDEX-MILLIS/   the newest by term, then index, is restored
//!     state.bin                         Snapshot
//!     meta.json                         {"Version":1,"ID":"TERM-INDEX-MILLIS","Term":…,"Index":…,"Configuration":{"Servers":[…]},
//!                                        "Size":…,"CRC":"…", …}
//! ```
//!
//! Who the controllers are is nothing that this program knows, so a new one is made like one that they wrote.

use std::fmt;

use crc::{CRC_64_XZ, Crc};
use data_encoding::BASE64;
use serde_json::{Map, Value, json};

/// How far a new snapshot goes beyond the one that it is made like. What is in a controller's log behind that one is then covered, and
/// not applied on top. Raft takes a snapshot after 8,192 entries, but looks for that every few minutes only.
const AHEAD: u64 = 1_000_000;

/// What a controller's raft knows of a snapshot.
#[derive(Clone, Debug, PartialEq)]
pub struct Meta(Map<String, Value>);

/// Why a text is no `meta.json` that a snapshot can be made like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidMeta(&'static str);

impl fmt::Display for InvalidMeta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl std::error::Error for InvalidMeta {}

impl Meta {
    /// Reads one.
    ///
    /// # Errors
    /// What it lacks.
    pub fn read(text: &str) -> Result<Meta, InvalidMeta> {
        let fields: Map<String, Value> =
            serde_json::from_str(text).map_err(|_| InvalidMeta("it is no JSON object"))?;
        let has_number = |name: &str| fields.get(name).is_some_and(Value::is_u64);
        if !has_number("Term") || !has_number("Index") {
            return Err(InvalidMeta("it has no Term and Index"));
        }
        let servers = fields.get("Configuration").and_then(|of| of.get("Servers")?.as_array());
        match servers.is_some_and(|servers| !servers.is_empty()) {
            true => Ok(Meta(fields)),
            false => Err(InvalidMeta("it names no Servers in its Configuration")),
        }
    }

    fn number(&self, name: &str) -> u64 {
        self.0.get(name).and_then(Value::as_u64).unwrap_or_default()
    }

    /// By which the newest of several is known: term and index.
    pub fn place(&self) -> (u64, u64) {
        (self.number("Term"), self.number("Index"))
    }

    /// That of a newer snapshot of the same controllers, whose `state.bin` has these bytes. `millis` is the time, since 1970.
    #[must_use]
    pub fn after(&self, state: &[u8], millis: u64) -> Meta {
        let (term, index) = (self.number("Term"), self.number("Index").saturating_add(AHEAD));
        let mut fields = self.0.clone();
        // Go's crc64.ECMA, the most significant byte first.
        let checksum = Crc::<u64>::new(&CRC_64_XZ).checksum(state).to_be_bytes();
        let new = [
            ("ID", json!(format!("{term}-{index}-{millis}"))),
            ("Index", json!(index)),
            ("Size", json!(state.len())),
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

/// As raft writes it.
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
        let new = old.after(b"123456789", 1_700_000_000_000);
        assert_eq!(new.id(), "2-1008193-1700000000000");
        assert!(new.place() > old.place());
        let (before, after) = (&old.0, &new.0);
        // The check value of CRC-64/XZ, which Go's crc64.ECMA is: 995dc9bbdf1939fa.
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
