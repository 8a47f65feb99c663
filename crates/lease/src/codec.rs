//! The binary encoding of a batch of commands, and the primitives that snapshots share with it.
//!
//! All numbers are little-endian. A *text* is a u16 length followed by that many bytes of UTF-8.
//! *Bytes* are the same with any content. An *option* is the byte 0, or the byte 1 followed by the value.
//!
//! ```text
//! batch     ┌───────────┬────────┬─────────┬─────────┬─────────┬──────────────────────────┐
//!           │ version   │ term   │ stamp   │ sweep   │ count   │ count x request          │
//!           │ u8        │ u64    │ u64 ns  │ u32     │ u32     │                          │
//!           └───────────┴────────┴─────────┴─────────┴─────────┴──────────────────────────┘
//!
//! request   ┌───────────┬──────────────────────────┬──────────────────────────────────────┐
//!           │ kind u8   │ not_after: option u64 ns │ the command, by its kind             │
//!           └───────────┴──────────────────────────┴──────────────────────────────────────┘
//!
//! kind 1  claim       key, holder text, instance u64, seq u64, ttl u64 ns, value: option text
//!      2  grant next  key, successor
//!      3  extend      token u64, ttl u64 ns
//!      4  release     token u64
//!      5  transfer    token u64, successor
//!      6  revoke      token u64, why text, when u8 (0 at its deadline, 1 now), option successor
//!      7  pin         key, entity text, why text
//!      8  unpin       key, entity text
//!      9  set         version u64, count u32, count x change
//!     10  claim all   count u32 (2 to 16), count x claim: one namespace, different names
//!     11  extend with value      token u64, ttl u64 ns, value text
//!     12  release with cooldown  token u64, cooldown u64 ns
//!     13  initialize  cluster version u32
//!     14  grant next with seq    key, successor, seq u64 (not 0)
//!     15  report      token u64, report
//!     16  forget job  key
//!     17  txn         namespace text, branch
//!     18  end cooldown           token u64
//!     19  reclaim namespace      namespace text, token of its last end u64
//!     20  reclaim keyspace       namespace text, revision i64
//!     21  report attempt         token u64, report, details (from cluster version 12 on)
//!     22  change job  key, time u64 Unix ms, job change (likewise)
//!     23  rename      old key, new key, count u32, count x (old spelling text, new spelling text)
//!                     (from cluster version 14 on)
//!     24  initialize with token  cluster version u32, first token u64 (likewise)
//!     25  resume grants          nothing (likewise)
//!     26  start run   claim of the job's name, report without an end, details, revision of the
//!                     job's record u64, cooldown of the marker u64 ns (likewise)
//!     27  finish run  key, occurrence text, token u64, outcome, ran u64 ms, exit code: option u8,
//!                     time u64 Unix ms, reason: option text, overrun u8, cooldown u64 ns (likewise)
//!     28  change problems        count u32 (at most 32), count x (problem id, problem change) (likewise)
//!    128  added to the kind of a command that can make grants, unless all their options are zero:
//!         the options of each claim, or of the successor, follow the command (likewise)
//!
//! options    needs instance u8, pool size: option u32
//! key        namespace text, name text
//! successor  holder text, instance u64, ttl u64 ns, confirm u64 ns
//! change     u8 = 1: cluster version u32
//!            u8 = 2: namespace text, option limits
//!            u8 = 3: id u64, option credential
//!            u8 = 4: namespace text, longest cooldown of a release u64 ns
//!            u8 = 5: id of the first operator's token u64
//!            u8 = 6: id u64, option invitation
//! invitation hash 32 bytes, creator's token: option u64, expires u64 s,
//!            purpose u8 (0 servers; 1, voters u8; 2, replaced voter u64),
//!            uses left u8, count u32, count x (public key 32 bytes, member u64)
//! limits     ttl_min u64 ns, ttl_max u64 ns, cooldown u64 ns, leases_max u64, history_max u32
//! credential hash 32 bytes, principal text, role, namespace: option text, lease: option text,
//!            audience 16 bytes, expires: option u64 s, flags u8 (1 revoked, 2 dated),
//!            only if dated: creation u64 Unix ms; claims per second: option u32,
//!            and only for an app: count u32, count x lease text
//! role       u8: 0 unit, 1 app-admin, 2 reader, 3 operator, 4 auditor, 5 backup, 6 app
//! report     occurrence text, start u64 Unix ms, flags u8; with flag 1: outcome, ran u64 ms,
//!            exit code: option u8; with flag 2: cron text, zone text
//! details    reported u64 Unix ms, reason: option text, time limit: option u64 ms,
//!            limit on attempts: option u32, once each u8, respelled u8
//! job change u8 = 1: register  cron text, zone text, respelled u8
//!            u8 = 2: pause     principal text
//!            u8 = 3: resume
//!            u8 = 4: run       occurrence text, scheduled u64 Unix ms, principal text
//!            u8 = 5: request   the same, id: option text, again u8, number of earlier requests u64
//!                              (from cluster version 13 on)
//! problem id code text, namespace text, name text
//! problem change  u8 = 1: start (time u64 Unix ms, machine text, cause text); 2: end; 3: dismiss;
//!            4: notified, phase u8 (0 open, 1 dismissed, 2 ended)
//! outcome    u8: 0 succeeded, 1 failed, 2 terminated, 3 timed out, 4 wait timed out
//! branch     count u32, count x compare; twice (success, failure): count u32, count x operation
//! compare    key bytes, end bytes, relation u8 (0 =, 1 >, 2 <, 3 ≠), target u8, and its operand:
//!            0 version i64, 1 create revision i64, 2 mod revision i64, 3 value bytes, 4 lease i64
//! operation  u8 = 1: range   key bytes, end bytes, revision i64
//!            u8 = 2: put     key bytes, value: option bytes,
//!                            lease u8: 0 none, 1 keep, 2 followed by id i64, token u64
//!            u8 = 3: delete  key bytes, end bytes
//!            u8 = 4: branch
//! ```
//!
//! Kinds 10 to 12 need cluster version 3. Kind 14 and change 4 need cluster version 4, role 6
//! needs 5, kinds 15 and 16 need 6, and kind 17 needs 7. Kind 18, change 5 and a dated credential
//! need 8, and kinds 19 and 20 need 9. A batch that sets the cluster version to N, from 3 on, has
//! version N - 1. All other batches have version 1. Older programs therefore stop at exactly that
//! batch.
//!
//! The decoder never panics, and checks every length against the remaining bytes before it
//! allocates. Its errors name the structure and the byte offset. It rejects:
//!
//! * an unknown version, kind or tag
//! * an option or `when` byte other than 0 and 1
//! * a text that is too long for its type or is not UTF-8
//! * a transaction that exceeds a limit, has an empty key, or writes a key twice
//! * trailing bytes
//!
//! A batch has no checksum of its own. The checksum of the enclosing log record detects bit flips
//! that turn one valid batch into another.

mod batch;
mod event;
mod outcome;
mod parts;
pub(crate) mod problems;
mod report;
mod txn;

use crate::{CredentialId, DecodeError, Invitation, InvitationPurpose, Joiner, Namespace, SecretHash};

/// Appends encoded values to a buffer.
pub(crate) struct Writer<'a>(pub(crate) &'a mut Vec<u8>);

impl Writer<'_> {
    pub(crate) fn u8(&mut self, number: u8) {
        self.0.push(number);
    }

    pub(crate) fn u32(&mut self, number: u32) {
        self.0.extend_from_slice(&number.to_le_bytes());
    }

    pub(crate) fn u64(&mut self, number: u64) {
        self.0.extend_from_slice(&number.to_le_bytes());
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    pub(crate) fn text(&mut self, text: &str) {
        debug_assert!(
            text.len() <= usize::from(u16::MAX),
            "a text of {} bytes exceeds its limit",
            text.len()
        );
        self.0.extend_from_slice(&(text.len() as u16).to_le_bytes());
        self.0.extend_from_slice(text.as_bytes());
    }

    pub(crate) fn option<T>(&mut self, thing: Option<T>, write: impl FnOnce(&mut Self, T)) {
        self.u8(u8::from(thing.is_some()));
        if let Some(thing) = thing {
            write(self, thing);
        }
    }
}

/// Decodes values from a byte slice.
pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    what: &'static str,
    /// The last decoded namespace. The next key usually has the same one, and shares its
    /// allocation.
    namespace: Option<Namespace>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8], what: &'static str) -> Reader<'a> {
        Reader { bytes, at: 0, what, namespace: None }
    }

    /// Returns an error at the current offset.
    pub(crate) fn damaged<T>(&self) -> Result<T, DecodeError> {
        Err(self.error_at(self.at))
    }

    /// Returns an error at the start of the value just read, which is `bytes` long.
    pub(crate) fn damaged_before<T>(&self, bytes: usize) -> Result<T, DecodeError> {
        Err(self.error_at(self.at - bytes))
    }

    fn error_at(&self, offset: usize) -> DecodeError {
        DecodeError::damaged(self.what, offset)
    }

    /// Reads a version from 1 to `known`. The error names the version if it is newer.
    pub(crate) fn version(&mut self, known: u8) -> Result<u8, DecodeError> {
        match self.u8()? {
            found if (1..=known).contains(&found) => Ok(found),
            found if found > known => {
                Err(DecodeError { newer: Some((found, known)), ..self.error_at(self.at - 1) })
            }
            _ => self.damaged_before(1),
        }
    }

    pub(crate) fn left(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Rejects trailing bytes.
    pub(crate) fn end(&self) -> Result<(), DecodeError> {
        match self.left() {
            0 => Ok(()),
            _ => self.damaged(),
        }
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], DecodeError> {
        let Some(bytes) = self.bytes.get(self.at..).and_then(|rest| rest.get(..len)) else {
            return self.damaged();
        };
        self.at += len;
        Ok(bytes)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N)?);
        Ok(array)
    }

    pub(crate) fn u8(&mut self) -> Result<u8, DecodeError> {
        Ok(self.array::<1>()?[0])
    }

    pub(crate) fn u32(&mut self) -> Result<u32, DecodeError> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    pub(crate) fn u64(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    /// Reads a count of items of at least `least` bytes each. Rejects a count that cannot fit.
    pub(crate) fn count(&mut self, least: usize) -> Result<usize, DecodeError> {
        let count = self.u32()? as usize;
        if count > self.left() / least { self.damaged_before(4) } else { Ok(count) }
    }

    pub(crate) fn flag(&mut self) -> Result<bool, DecodeError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => self.damaged_before(1),
        }
    }

    pub(crate) fn option<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, DecodeError> {
        if self.flag()? { read(self).map(Some) } else { Ok(None) }
    }

    /// Reads a text without copying it.
    pub(crate) fn str(&mut self) -> Result<&'a str, DecodeError> {
        let len = usize::from(u16::from_le_bytes(self.array()?));
        let bytes = self.take(len)?;
        std::str::from_utf8(bytes).or_else(|_| self.damaged_before(len))
    }

    /// Reads a text, and validates and converts it with `accept`.
    pub(crate) fn text<T>(&mut self, accept: impl FnOnce(&str) -> Option<T>) -> Result<T, DecodeError> {
        let text = self.str()?;
        accept(text).ok_or_else(|| self.error_at(self.at - text.len()))
    }
}

const SERVERS: u8 = 0;
const VOTERS: u8 = 1;
const REPLACE: u8 = 2;

impl Writer<'_> {
    pub(crate) fn invitation(&mut self, it: &Invitation) {
        self.bytes(&it.hash.0);
        self.option(it.creator.map(|id| id.0), Writer::u64);
        self.u64(it.expires);
        match it.purpose {
            InvitationPurpose::Servers => self.u8(SERVERS),
            InvitationPurpose::Voters(voters) => self.bytes(&[VOTERS, voters]),
            InvitationPurpose::Replace(member) => {
                self.u8(REPLACE);
                self.u64(member);
            }
        }
        self.u8(it.uses_left);
        self.u32(it.joiners.len() as u32);
        for joiner in &it.joiners {
            self.bytes(&joiner.key);
            self.u64(joiner.member);
        }
    }
}

impl Reader<'_> {
    pub(crate) fn invitation(&mut self) -> Result<Invitation, DecodeError> {
        let hash = SecretHash(self.array()?);
        let creator = self.option(Reader::u64)?.map(CredentialId);
        let expires = self.u64()?;
        let purpose = match self.u8()? {
            SERVERS => InvitationPurpose::Servers,
            VOTERS => InvitationPurpose::Voters(self.u8()?),
            REPLACE => InvitationPurpose::Replace(self.u64()?),
            _ => return self.damaged_before(1),
        };
        let uses_left = self.u8()?;
        let joiners =
            (0..self.count(32 + 8)?).map(|_| Ok(Joiner { key: self.array()?, member: self.u64()? }));
        Ok(Invitation {
            hash,
            creator,
            expires,
            purpose,
            uses_left,
            joiners: joiners.collect::<Result<_, _>>()?,
        })
    }
}
