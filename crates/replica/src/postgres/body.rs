//! The column `body` of the table `log`. Integers are little-endian.
//!
//! ```text
//! body      crc32c u32 of all following bytes │ version u8 = 1
//!           the database when the term began: system identifier u64, timeline u32, table oid u32
//!           kind u8, content
//! content   0 heartbeat  nothing
//!           1 batch      lease::batches::Batch's bytes
//!           2 begin      lost u8: 1 if the database may have lost entries before this one. From
//!                        cluster version 14 on also 2: the same, then the pause of new grants u64 ns
//!           3 over       present u8, and if it is 1, the successor's id u64
//! ```
//!
//! Every version keeps the checksum and the version in the same place, so that a newer format can
//! be distinguished from damage. The first entry of a new or restored cluster has an empty body.
//!
//! The rows of a snapshot in `snapshot_parts`, joined in the order of `part`, have the format of a
//! snapshot file with an empty membership.

use std::sync::Arc;

use lease::batches::Batch;
use lease::{DecodeError, Ttl};

use super::database::DatabaseIdentity;
use crate::codec::Reader;
use crate::peer::frame::{option, put_option, put_u64};

const VERSION: u8 = 1;
const CHECKSUM_BYTES: usize = 4;

const HEARTBEAT: u8 = 0;
const BATCH: u8 = 1;
const BEGIN: u8 = 2;
const OVER: u8 = 3;
const LOST_WITH_PAUSE: u8 = 2;

/// The decoded body of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Body {
    /// The database in which the entry's term began. Every entry repeats it, because the clean-up
    /// deletes the term's first entry.
    pub identity: DatabaseIdentity,
    /// What the entry does.
    pub content: Content,
}

/// The kinds of entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// Shows that the leader is alive and still leads.
    Heartbeat,
    /// Commands, or a tick.
    Batch(Arc<Batch>),
    /// The first entry of a term.
    Begin {
        /// Whether the database may have lost entries.
        lost: bool,
        /// How long new grants are paused. Zero unless `lost`.
        pause: Ttl,
    },
    /// The last entry of a term that its leader ends voluntarily.
    Over {
        /// The server that may become leader at once; `None` for any.
        successor: Option<u64>,
    },
}

impl Body {
    /// Encodes the body.
    pub fn encode(&self) -> Vec<u8> {
        let mut to = vec![0; CHECKSUM_BYTES];
        to.push(VERSION);
        to.extend(self.identity.system.to_le_bytes());
        to.extend(self.identity.timeline.to_le_bytes());
        to.extend(self.identity.table.to_le_bytes());
        match &self.content {
            Content::Heartbeat => to.push(HEARTBEAT),
            Content::Batch(batch) => {
                to.push(BATCH);
                batch.encode(&mut to);
            }
            Content::Begin { lost, pause: Ttl::ZERO } => to.extend([BEGIN, u8::from(*lost)]),
            Content::Begin { pause, .. } => {
                to.extend([BEGIN, LOST_WITH_PAUSE]);
                put_u64(pause.as_nanos(), &mut to);
            }
            Content::Over { successor } => {
                to.push(OVER);
                put_option(successor.as_ref(), &mut to, |id, to| put_u64(*id, to));
            }
        }
        let (checksum, rest) = to.split_at_mut(CHECKSUM_BYTES);
        checksum.copy_from_slice(&crc32c::crc32c(rest).to_le_bytes());
        to
    }

    /// Decodes the output of [`Body::encode`].
    ///
    /// # Errors
    /// The bytes are empty, damaged, or of a newer version.
    pub fn decode(bytes: &[u8]) -> Result<Body, DecodeError> {
        let mut from = Reader::new(bytes, "an entry's body");
        if from.u32()? != crc32c::crc32c(&bytes[CHECKSUM_BYTES..]) {
            return Err(from.damaged());
        }
        let version = from.u8()?;
        if version != VERSION {
            return Err(DecodeError {
                newer: (version > VERSION).then_some((version, VERSION)),
                ..from.damaged()
            });
        }
        let identity = DatabaseIdentity { system: from.u64()?, timeline: from.u32()?, table: from.u32()? };
        let content = match from.u8()? {
            HEARTBEAT => Content::Heartbeat,
            BATCH => Content::Batch(Arc::new(Batch::decode(from.rest())?)),
            BEGIN => match from.u8()? {
                lost @ (0 | 1) => Content::Begin { lost: lost == 1, pause: Ttl::ZERO },
                LOST_WITH_PAUSE => match Ttl::from_nanos(from.u64()?) {
                    Ttl::ZERO => return Err(from.damaged()),
                    pause => Content::Begin { lost: true, pause },
                },
                _ => return Err(from.damaged()),
            },
            OVER => Content::Over { successor: option(&mut from, |from| from.u64())? },
            _ => return Err(from.damaged()),
        };
        if from.is_at_end() { Ok(Body { identity, content }) } else { Err(from.damaged()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(content: Content) -> Body {
        Body { identity: DatabaseIdentity { system: 7, timeline: 8, table: 9 }, content }
    }

    #[test]
    fn layout_is_stable() {
        let bytes = body(Content::Begin { lost: true, pause: Ttl::ZERO }).encode();
        assert_eq!(bytes[CHECKSUM_BYTES..], [1, 7, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 9, 0, 0, 0, 2, 1]);
    }

    #[test]
    fn every_kind_decodes_unless_it_is_cut_or_changed() {
        let tick = Batch::new(3, lease::Time::from_nanos(5), 1, Vec::new());
        let contents = [
            Content::Heartbeat,
            Content::Batch(Arc::new(tick)),
            Content::Begin { lost: false, pause: Ttl::ZERO },
            Content::Begin { lost: true, pause: lease::GRANT_PAUSE },
            Content::Over { successor: None },
            Content::Over { successor: Some(4) },
        ];
        for body in contents.map(body) {
            let bytes = body.encode();
            assert_eq!(Body::decode(&bytes), Ok(body));
            for bit in 0..bytes.len() * 8 {
                let mut changed = bytes.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                assert_eq!(Body::decode(&changed).unwrap_err().newer, None);
                assert!(Body::decode(&bytes[..bit / 8]).is_err());
            }
        }
    }

    #[test]
    fn newer_version_is_not_reported_as_damage() {
        let bytes = [&crc32c::crc32c(&[2]).to_le_bytes()[..], &[2]].concat();
        assert_eq!(Body::decode(&bytes).unwrap_err().newer, Some((2, 1)));
    }
}
