//! The rows that one statement writes or deletes.

use std::collections::BTreeMap;

use lease::{GrantView, Key, Time, Ttl};
use serde_json::{Value, json};

/// The namespace and name of a row, as the database stores them.
pub(super) type RowKey = (String, String);

/// The characters that the database can store. A single other character would fail the statement
/// on every retry.
#[derive(Clone, Copy)]
pub(super) enum Charset {
    /// Everything except NUL, which only a value can contain. It becomes U+FFFD.
    Unicode,
    /// For other encodings than UTF-8: `é` becomes `\u{e9}`. Backslashes are escaped too, so that
    /// different names stay different.
    Ascii,
}

impl Charset {
    fn encode(self, text: &str) -> String {
        let mut encoded = String::with_capacity(text.len());
        for character in text.chars() {
            match (self, character) {
                (Charset::Unicode, '\0') => encoded.push(char::REPLACEMENT_CHARACTER),
                (Charset::Ascii, '\0' | '\\' | '\u{80}'..) => encoded.extend(character.escape_unicode()),
                _ => encoded.push(character),
            }
        }
        encoded
    }

    pub(super) fn row_key(self, key: &Key) -> RowKey {
        (self.encode(key.namespace.as_str()), self.encode(key.name.as_str()))
    }
}

/// A grant, and the time since it began.
pub(super) struct Holding {
    grant: GrantView,
    age: Ttl,
}

impl Holding {
    /// A grant from before cluster version 3 has no start time, so its age comes from its event.
    /// Without that event, the time since the last extend is the best estimate.
    pub(super) fn new(grant: GrantView, age: Option<Ttl>, now: Time) -> Holding {
        let since_extend =
            if grant.confirmed { grant.deadline.until(now.after(grant.ttl)) } else { Ttl::ZERO };
        let age = age.or(grant.since.map(|since| since.until(now)));
        Holding { grant, age: age.unwrap_or(since_extend) }
    }
}

/// The new contents of each row. `None` deletes the row.
pub(super) type Changes = BTreeMap<RowKey, Option<Holding>>;

/// Encodes the changes as a JSON array. A deleted row has only its key.
pub(super) fn to_json(changes: &Changes, charset: Charset) -> String {
    let rows = changes.iter().map(|((namespace, name), holding)| match holding {
        None => json!({ "namespace": namespace, "name": name }),
        Some(Holding { grant, age }) => json!({
            "namespace": namespace,
            "name": name,
            "holder": charset.encode(grant.holder.as_str()),
            "token": grant.token.as_u64().cast_signed(),
            "value": grant.value.as_ref().map(|value| charset.encode(value.as_str())),
            "age": age.as_millis(),
            "ttl": grant.ttl.as_millis(),
        }),
    });
    rows.collect::<Value>().to_string()
}
