//! A compact encoding for keeping many events in memory. It is never stored or sent, so it has no
//! version.
//!
//! ```text
//! event   revision u64, kind u8, key (except for settings), then by kind:
//!
//! kind 1  granted     token u64, holder text, confirmed u8, value: option text
//!      2  confirmed   token u64
//!      3  valued      token u64, value text
//!      4  ended       end, as in a snapshot
//!      5  ending      token u64, why text, successor: option text
//!      6  pinned      entity text
//!      7  unpinned    entity text
//!      8  settings    version u64
//! ```

use super::{Reader, Writer};
use crate::{DecodeError, Entity, Event, EventKind, Holder, Reason, Revision, Value};

const SETTINGS: u8 = 8;

impl Event {
    /// Appends the event's bytes.
    pub fn encode(&self, into: &mut Vec<u8>) {
        let mut to = Writer(into);
        to.u64(self.revision.0);
        to.u8(kind_of(&self.what));
        if let Some(key) = self.what.key() {
            to.key(key);
        }
        match &self.what {
            EventKind::Granted { holder, token, confirmed, value, .. } => {
                to.u64(token.as_u64());
                to.text(holder.as_str());
                to.u8(u8::from(*confirmed));
                to.option(value.as_ref(), |to, value| to.text(value.as_str()));
            }
            EventKind::Confirmed { token, .. } => to.u64(token.as_u64()),
            EventKind::Valued { token, value, .. } => {
                to.u64(token.as_u64());
                to.text(value.as_str());
            }
            EventKind::Ended { end, .. } => to.ended(end),
            EventKind::Ending { token, why, heir, .. } => {
                to.u64(token.as_u64());
                to.text(why.as_str());
                to.option(heir.as_ref(), |to, heir| to.text(heir.as_str()));
            }
            EventKind::Pinned { entity, .. } | EventKind::Unpinned { entity, .. } => to.text(entity.as_str()),
            EventKind::Settings { version } => to.u64(*version),
        }
    }

    /// Decodes the output of [`Event::encode`].
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Event, DecodeError> {
        let mut from = Reader::new(bytes, "an event");
        let revision = Revision(from.u64()?);
        let what = from.what()?;
        from.end()?;
        Ok(Event { revision, what })
    }

    /// Reads only the namespace and name from an encoded event. Returns `None` for a settings
    /// event.
    pub fn encoded_key(bytes: &[u8]) -> Option<(&str, &str)> {
        let mut from = Reader::new(bytes, "an event");
        from.u64().ok()?;
        let kind = from.u8().ok()?;
        if kind == SETTINGS { None } else { Some((from.str().ok()?, from.str().ok()?)) }
    }
}

fn kind_of(what: &EventKind) -> u8 {
    match what {
        EventKind::Granted { .. } => 1,
        EventKind::Confirmed { .. } => 2,
        EventKind::Valued { .. } => 3,
        EventKind::Ended { .. } => 4,
        EventKind::Ending { .. } => 5,
        EventKind::Pinned { .. } => 6,
        EventKind::Unpinned { .. } => 7,
        EventKind::Settings { .. } => SETTINGS,
    }
}

impl Reader<'_> {
    fn what(&mut self) -> Result<EventKind, DecodeError> {
        let kind = self.u8()?;
        if kind == SETTINGS {
            return Ok(EventKind::Settings { version: self.u64()? });
        }
        let key = self.key()?;
        Ok(match kind {
            1 => EventKind::Granted {
                key,
                token: self.token()?,
                holder: self.text(Holder::stored)?,
                confirmed: self.flag()?,
                value: self.option(|from| from.text(Value::stored))?,
            },
            2 => EventKind::Confirmed { key, token: self.token()? },
            3 => EventKind::Valued { key, token: self.token()?, value: self.text(Value::stored)? },
            4 => EventKind::Ended { key, end: self.ended()? },
            5 => EventKind::Ending {
                key,
                token: self.token()?,
                why: self.text(Reason::stored)?,
                heir: self.option(|from| from.text(Holder::stored))?,
            },
            6 => EventKind::Pinned { key, entity: self.text(Entity::stored)? },
            7 => EventKind::Unpinned { key, entity: self.text(Entity::stored)? },
            _ => return self.damaged(),
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::{End, EndReason, Instance, Key, Name, Namespace, Seq, Time, Token, Ttl};

    use super::*;

    fn each() -> Vec<EventKind> {
        let key = || Key { namespace: Namespace::parse("db").unwrap(), name: Name::parse("a/ü").unwrap() };
        let holder = || Holder::parse("h/1").unwrap();
        let why = || Reason::parse("moved").unwrap();
        let entity = || Entity::parse("e").unwrap();
        let value = || Value::parse("10.0.0.1").unwrap();
        let token = Token::from_u64(7);
        let end = |why| End {
            token,
            holder: holder(),
            instance: Instance(3),
            seq: Seq(4),
            why,
            at: Time::from_nanos(5),
            remained: Ttl::from_nanos(6),
        };
        vec![
            EventKind::Granted { key: key(), holder: holder(), token, confirmed: true, value: None },
            EventKind::Granted {
                key: key(),
                holder: holder(),
                token,
                confirmed: false,
                value: Some(value()),
            },
            EventKind::Confirmed { key: key(), token },
            EventKind::Valued { key: key(), token, value: value() },
            EventKind::Ended { key: key(), end: end(EndReason::Expired) },
            EventKind::Ended { key: key(), end: end(EndReason::Revoked(why())) },
            EventKind::Ending { key: key(), token, why: why(), heir: None },
            EventKind::Ending { key: key(), token, why: why(), heir: Some(holder()) },
            EventKind::Pinned { key: key(), entity: entity() },
            EventKind::Unpinned { key: key(), entity: entity() },
            EventKind::Settings { version: 9 },
        ]
    }

    #[test]
    fn events_round_trip_and_wrong_lengths_are_rejected() {
        for what in each() {
            let event = Event { revision: Revision(42), what };
            let mut bytes = Vec::new();
            event.encode(&mut bytes);
            assert_eq!(Event::decode(&bytes), Ok(event.clone()));
            let key = event.what.key().map(|key| (key.namespace.as_str(), key.name.as_str()));
            assert_eq!(Event::encoded_key(&bytes), key);
            for cut in 0..bytes.len() {
                assert!(Event::decode(&bytes[..cut]).is_err(), "{event:?} cut at {cut}");
            }
            bytes.push(0);
            assert!(Event::decode(&bytes).is_err(), "{event:?} with a trailing byte");
        }
    }
}
