//! The encoding of an entry's payload and of a membership.
//!
//! ```text
//! payload      kind u8: 0 blank │ 1 batch, then lease::batches::Batch's bytes │ 2 membership, then as below
//! membership   configs u16, each: members u16, each: id u64, ascending
//!              nodes u16, each: id u64, ascending, length u16 (its highest bit: draining), address in UTF-8
//! ```
//!
//! Integers are little-endian. The format versions of the log and the snapshot cover this encoding.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lease::batches::Batch;
use lease::{DecodeError, Namespace};
use openraft::{EntryPayload, Membership};

use crate::raft_types::{Data, Payload, Peer};

const BLANK: u8 = 0;
const BATCH: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// What the log had at the start, plus what has been written since.
#[derive(Default)]
pub(crate) struct LogGrowth {
    /// The bytes of the payloads.
    pub(crate) bytes: AtomicU64,
    pub(crate) entries: AtomicU64,
}

impl LogGrowth {
    pub(crate) fn count_entry(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.entries.fetch_add(1, Ordering::Relaxed);
    }
}

/// A payload that the log's writer thread will encode.
pub(crate) struct LogPayload {
    pub(crate) payload: Payload,
    pub(crate) written: Arc<LogGrowth>,
}

impl crate::log::Payload for LogPayload {
    fn encode(&self, into: &mut Vec<u8>) {
        let before = into.len();
        encode_payload(&self.payload, into);
        self.written.count_entry(into.len() - before);
    }
}

/// Appends a payload's bytes.
pub(crate) fn encode_payload(payload: &Payload, into: &mut Vec<u8>) {
    match payload {
        EntryPayload::Blank => into.push(BLANK),
        EntryPayload::Normal(Data(batch)) => {
            into.push(BATCH);
            batch.encode(into);
        }
        EntryPayload::Membership(membership) => {
            into.push(MEMBERSHIP);
            encode_membership(membership, into);
        }
    }
}

/// Decodes the output of [`encode_payload`].
pub(crate) fn decode_payload(bytes: &[u8]) -> Result<Payload, DecodeError> {
    match bytes.split_first() {
        Some((&BLANK, [])) => Ok(EntryPayload::Blank),
        Some((&BATCH, batch)) => Ok(EntryPayload::Normal(Data(Arc::new(Batch::decode(batch)?)))),
        Some((&MEMBERSHIP, membership)) => Ok(EntryPayload::Membership(decode_membership(membership)?)),
        _ => Err(DecodeError::damaged("an entry's payload", 0)),
    }
}

/// The bit in an address length that marks the member as draining.
const DRAINS: usize = 1 << 15;

pub(crate) fn encode_membership(membership: &Membership<u64, Peer>, into: &mut Vec<u8>) {
    let configs = membership.get_joint_config();
    put_count(configs.len(), into);
    for config in configs {
        put_count(config.len(), into);
        for id in config {
            into.extend_from_slice(&id.to_le_bytes());
        }
    }
    put_count(membership.nodes().count(), into);
    for (id, node) in membership.nodes() {
        into.extend_from_slice(&id.to_le_bytes());
        put_count(node.address.len() | if node.drains { DRAINS } else { 0 }, into);
        into.extend_from_slice(node.address.as_bytes());
    }
}

// Validation allows at most 64 members, 253 bytes for a host and 5 for a port. The highest bit is
// therefore free.
fn put_count(count: usize, into: &mut Vec<u8>) {
    debug_assert!(count <= usize::from(u16::MAX), "{count} does not fit into a membership record");
    into.extend_from_slice(&(count as u16).to_le_bytes());
}

pub(crate) fn decode_membership(bytes: &[u8]) -> Result<Membership<u64, Peer>, DecodeError> {
    let mut reader = Reader::new(bytes, "a membership");
    let mut configs = Vec::new();
    for _ in 0..reader.u16()? {
        let members = reader.u16()?;
        configs.push(reader.ids(members.into())?);
    }
    let mut nodes = BTreeMap::new();
    for _ in 0..reader.u16()? {
        let id = reader.u64()?;
        if nodes.last_key_value().is_some_and(|(last, _)| *last >= id) {
            return Err(reader.damaged());
        }
        let length = usize::from(reader.u16()?);
        let address = std::str::from_utf8(reader.take(length & !DRAINS)?).map_err(|_| reader.damaged())?;
        nodes.insert(id, Peer { drains: length & DRAINS != 0, ..Peer::at(address) });
    }
    if reader.is_at_end() {
        Membership::new(configs, nodes).map_err(|_| reader.damaged())
    } else {
        Err(reader.damaged())
    }
}

/// A bounds-checked reader for payloads and peer messages.
pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    offset: usize,
    what: &'static str,
    /// The last namespace read. The next key usually has the same one and shares its allocation.
    namespace: Option<Namespace>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8], what: &'static str) -> Reader<'a> {
        Reader { bytes, offset: 0, what, namespace: None }
    }

    pub(crate) fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let taken =
            self.bytes.get(self.offset..self.offset.saturating_add(length)).ok_or_else(|| self.damaged())?;
        self.offset += length;
        Ok(taken)
    }

    /// Takes the remaining bytes.
    pub(crate) fn rest(&mut self) -> &'a [u8] {
        let rest = &self.bytes[self.offset..];
        self.offset = self.bytes.len();
        rest
    }

    pub(crate) fn remaining(&self) -> usize {
        self.bytes.len() - self.offset
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.offset == self.bytes.len()
    }

    pub(crate) fn u8(&mut self) -> Result<u8, DecodeError> {
        Ok(self.take(1)?[0])
    }

    pub(crate) fn flag(&mut self) -> Result<bool, DecodeError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(self.damaged()),
        }
    }

    pub(crate) fn u16(&mut self) -> Result<u16, DecodeError> {
        self.array().map(u16::from_le_bytes)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_le_bytes)
    }

    pub(crate) fn u64(&mut self) -> Result<u64, DecodeError> {
        self.array().map(u64::from_le_bytes)
    }

    /// Reads a length-prefixed namespace.
    pub(crate) fn namespace(&mut self) -> Result<Namespace, DecodeError> {
        let length = usize::from(self.u16()?);
        let text = std::str::from_utf8(self.take(length)?).map_err(|_| self.damaged())?;
        let last = self.namespace.take().filter(|last| last.as_str() == text);
        let namespace = last.map_or_else(|| Namespace::parse(text), Ok).map_err(|_| self.damaged())?;
        self.namespace = Some(namespace.clone());
        Ok(namespace)
    }

    /// Reads a set of `count` ids, which must be strictly ascending.
    pub(crate) fn ids(&mut self, count: usize) -> Result<BTreeSet<u64>, DecodeError> {
        let mut ids = BTreeSet::new();
        for _ in 0..count {
            let id = self.u64()?;
            if ids.last().is_some_and(|last| *last >= id) {
                return Err(self.damaged());
            }
            ids.insert(id);
        }
        Ok(ids)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        self.take(N)?.try_into().map_err(|_| self.damaged())
    }

    pub(crate) fn damaged(&self) -> DecodeError {
        DecodeError::damaged(self.what, self.offset)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::parsers;
    use crate::parsers::edits::{edited, edits, within_bounds};

    fn membership() -> Membership<u64, Peer> {
        let nodes = [(1, "a:7401"), (2, "b:7401"), (3, ""), (9, "observer:7401")]
            .map(|(id, address)| (id, Peer { drains: id == 2, ..Peer::at(address) }));
        let configs = vec![BTreeSet::from([1, 2]), BTreeSet::from([1, 2, 3])];
        Membership::new(configs, BTreeMap::from(nodes)).unwrap_or_else(|error| panic!("{error}"))
    }

    fn encoded(payload: Payload) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_payload(&payload, &mut bytes);
        bytes
    }

    #[test]
    fn payload_round_trips() {
        for payload in [EntryPayload::Blank, EntryPayload::Membership(membership())] {
            assert_eq!(decode_payload(&encoded(payload.clone())), Ok(payload));
        }
    }

    #[test]
    fn truncated_or_overlong_payload_is_rejected() {
        let whole = encoded(EntryPayload::Membership(membership()));
        for length in 0..whole.len() {
            assert!(decode_payload(&whole[..length]).is_err(), "cut at {length}");
        }
        let mut longer = whole;
        longer.push(0);
        assert!(decode_payload(&longer).is_err());
        assert!(decode_payload(&[BLANK, 0]).is_err());
        assert!(decode_payload(&[77]).is_err());
    }

    #[test]
    fn unordered_or_duplicate_members_are_rejected() {
        let whole = encoded(EntryPayload::Membership(membership()));
        assert!(parsers::payload(&whole));
        // Bytes 5 and 13 are the ids 1 and 2 of the first config.
        for (first, second) in [(2, 1), (1, 1)] {
            let mut other = whole.clone();
            (other[5], other[13]) = (first, second);
            assert!(decode_payload(&other).is_err(), "{first}, {second}");
        }
    }

    proptest! {
        #[test]
        fn mutated_payload_round_trips_or_is_rejected(edits in edits(), with in any::<bool>()) {
            let command = lease::batches::Command::Release { token: lease::Token::from_u64(9) };
            let requests = vec![lease::batches::Request::new(None, command); 3];
            let batch = Batch::new(6, lease::Time::ZERO, 1, requests);
            let payload = if with { EntryPayload::Membership(membership()) } else { EntryPayload::Normal(Data(Arc::new(batch))) };
            within_bounds(&edited(encoded(payload), &edits), parsers::payload);
        }

        #[test]
        fn random_bytes_round_trip_or_are_rejected(bytes in proptest::collection::vec(0_u8..4, 0..80)) {
            within_bounds(&bytes, parsers::payload);
        }
    }
}
