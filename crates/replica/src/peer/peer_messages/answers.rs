//! The encoding of answers, as drawn in the parent module.

use lease::{DecodeError, Holder, Name, Outcome, POOL_SLOTS_MAX, Revision, Time, Token, Ttl};

use crate::codec::Reader;
use crate::peer::frame::{option, put_option, put_text, put_u32, put_u64, text};
use crate::response::{Answer, Reading, TokenMismatch, Unavailable};

pub(super) fn put_answer(answer: &Answer, to: &mut Vec<u8>) {
    match answer {
        Answer::Decided { outcome, at } => {
            put_reading(1, at, to);
            outcome.encode(to);
        }
        Answer::NotYours { mismatch, held, at } => {
            put_reading(2, at, to);
            to.push(match mismatch {
                TokenMismatch::OtherLease => 0,
                TokenMismatch::OtherInstance => 1,
                TokenMismatch::NoInstance => 2,
            });
            put_option(held.as_ref(), to, |(holder, token), to| {
                put_text(holder.as_str(), to);
                put_u64(token.as_u64(), to);
            });
        }
        Answer::Queued { at } => put_reading(3, at, to),
        Answer::NotWaiting { at } => put_reading(4, at, to),
        Answer::Replaced { at } => put_reading(5, at, to),
        // `NotBegun` is only known to be true on this member, so peers receive `Unavailable`.
        Answer::Unavailable(why) | Answer::NotBegun(why) => {
            to.push(6);
            let (why, retry_after) = match why {
                Unavailable::Overloaded { retry_after } => (0, *retry_after),
                Unavailable::NoLeader => (1, Ttl::ZERO),
                // A leader never reports `Unanswered`.
                Unavailable::Behind | Unavailable::Unanswered => (2, Ttl::ZERO),
                Unavailable::Stopping => (3, Ttl::ZERO),
                Unavailable::DiskFull => (4, Ttl::ZERO),
                Unavailable::DiskStalled => (5, Ttl::ZERO),
            };
            to.push(why);
            put_u64(retry_after.as_nanos(), to);
        }
        Answer::Unknown => to.push(7),
        Answer::Unauthenticated => to.push(11),
        Answer::NotGranted { at } => put_reading(8, at, to),
        Answer::Slot { slot, grant, at } => {
            put_reading(9, at, to);
            put_u32(*slot as usize, to);
            Outcome::Granted(*grant).encode(to);
        }
        Answer::OneQueued { name, at } => {
            put_reading(10, at, to);
            put_text(name.as_str(), to);
        }
    }
}

/// Decodes an answer, which must use all of `from`.
pub(super) fn answer(mut from: Reader<'_>) -> Result<Answer, DecodeError> {
    let kind = from.u8()?;
    let answer = match kind {
        1 => Answer::Decided { at: reading(&mut from)?, outcome: Outcome::decode(from.rest())? },
        2 => {
            let at = reading(&mut from)?;
            let mismatch = match from.u8()? {
                0 => TokenMismatch::OtherLease,
                1 => TokenMismatch::OtherInstance,
                2 => TokenMismatch::NoInstance,
                _ => return Err(from.damaged()),
            };
            let held =
                option(&mut from, |from| Ok((text(from, Holder::parse)?, Token::from_u64(from.u64()?))))?;
            Answer::NotYours { mismatch, held, at }
        }
        3 => Answer::Queued { at: reading(&mut from)? },
        4 => Answer::NotWaiting { at: reading(&mut from)? },
        5 => Answer::Replaced { at: reading(&mut from)? },
        8 => Answer::NotGranted { at: reading(&mut from)? },
        6 => {
            let (why, retry_after) = (from.u8()?, Ttl::from_nanos(from.u64()?));
            Answer::Unavailable(match why {
                0 => Unavailable::Overloaded { retry_after },
                _ if retry_after > Ttl::ZERO => return Err(from.damaged()),
                1 => Unavailable::NoLeader,
                2 => Unavailable::Behind,
                3 => Unavailable::Stopping,
                4 => Unavailable::DiskFull,
                5 => Unavailable::DiskStalled,
                _ => return Err(from.damaged()),
            })
        }
        7 => Answer::Unknown,
        11 => Answer::Unauthenticated,
        9 => match (reading(&mut from)?, from.u32()?, Outcome::decode(from.rest())?) {
            (at, slot @ ..POOL_SLOTS_MAX, Outcome::Granted(grant)) => Answer::Slot { slot, grant, at },
            _ => return Err(from.damaged()),
        },
        10 => Answer::OneQueued { at: reading(&mut from)?, name: text(&mut from, Name::parse)? },
        _ => return Err(from.damaged()),
    };
    if from.is_at_end() { Ok(answer) } else { Err(from.damaged()) }
}

fn put_reading(kind: u8, at: &Reading, to: &mut Vec<u8>) {
    to.push(kind);
    put_u64(at.revision.0, to);
    put_u64(at.now.as_nanos(), to);
}

fn reading(from: &mut Reader<'_>) -> Result<Reading, DecodeError> {
    Ok(Reading { revision: Revision(from.u64()?), now: Time::from_nanos(from.u64()?) })
}
