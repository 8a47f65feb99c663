//! The line format of Juju's `lease.log`, which records the start and end of each grant.
//!
//! ```text
//!  2019/02/06 09:00:00.123456 claimed "8e6e…:application-leadership#mysql#" for "mysql/0"
//!  2019/02/06 09:01:12.654321 expired "8e6e…:application-leadership#mysql#"
//!                                      model:namespace#lease#
//! ```
//!
//! * `claimed` marks every new grant: by claim, from the queue, by transfer or to a successor. As
//!   in Juju, extends are not logged.
//! * `expired` marks every end: expiry, release, revoke, transfer or restore. Juju has no release,
//!   and also writes `expired` for a revoke.
//! * A lease outside Juju's namespaces has no model: `":default#db/primary#"`.
//! * Names are escaped, so they cannot forge a line or a part of an id. In an id, `#` is `\u{23}`.

use std::fmt::{self, Write as _};

use lease::{EscapedText, Event, EventKind, Key};
use time::OffsetDateTime;

use crate::JujuNamespace;

/// Whether the event is logged.
pub fn has_line(event: &Event) -> bool {
    matches!(event.what, EventKind::Granted { .. } | EventKind::Ended { .. })
}

/// Formats an event, or returns `None` if it is not logged.
pub fn line(event: &Event, at: &Stamp) -> Option<String> {
    match &event.what {
        EventKind::Granted { key, holder, .. } => {
            Some(format!("{at} claimed {} for \"{}\"", Id(key), Part(holder.as_str(), false)))
        }
        EventKind::Ended { key, .. } => Some(format!("{at} expired {}", Id(key))),
        _ => None,
    }
}

/// Displays a timestamp as `2019/02/06 09:00:00.123456`.
pub struct Stamp(pub OffsetDateTime);

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (date, time) = (self.0.date(), self.0.time());
        let (year, month, day) = (date.year(), u8::from(date.month()), date.day());
        let (hour, minute, second, micro) = time.as_hms_micro();
        write!(f, "{year:04}/{month:02}/{day:02} {hour:02}:{minute:02}:{second:02}.{micro:06}")
    }
}

/// A lease's id, in quotes.
struct Id<'a>(&'a Key);

impl fmt::Display for Id<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let namespace = self.0.namespace.as_str();
        let (model, namespace) =
            JujuNamespace::read(namespace).map_or(("", namespace), |(juju, model)| (model, juju.as_str()));
        write!(f, "\"{model}:{}#{}#\"", Part(namespace, true), Part(self.0.name.as_str(), true))
    }
}

/// Escapes a text for use between quotes. The flag also escapes `#`, for use in an id.
struct Part<'a>(&'a str, bool);

impl fmt::Display for Part<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Part(text, in_id) = *self;
        for piece in text.split_inclusive(['"', '\\', '#']) {
            let cut = piece.len() - usize::from(piece.ends_with(['"', '\\', '#']));
            write!(f, "{}", EscapedText(&piece[..cut]))?;
            match &piece[cut..] {
                "#" if in_id => f.write_str("\\u{23}")?,
                "#" => f.write_char('#')?,
                "" => {}
                quoted => write!(f, "\\{quoted}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use lease::{Holder, Name, Namespace, Revision, Token};

    use super::*;

    fn granted(namespace: &str, name: &str, holder: &str) -> Event {
        let key = Key { namespace: Namespace::parse(namespace).unwrap(), name: Name::parse(name).unwrap() };
        let (holder, token) = (Holder::parse(holder).unwrap(), Token::from_u64(7));
        Event {
            revision: Revision(1),
            what: EventKind::Granted { key, holder, token, confirmed: true, value: None },
        }
    }

    fn at() -> Stamp {
        Stamp(OffsetDateTime::from_unix_timestamp_nanos(1_549_443_600_123_456_789).unwrap())
    }

    #[test]
    fn names_cannot_forge_lines_or_ids() {
        let model = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";
        let cases = [
            (
                granted(&format!("application-leadership:{model}"), "mysql", "mysql/0"),
                format!("claimed \"{model}:application-leadership#mysql#\" for \"mysql/0\""),
            ),
            (
                granted("default", "db/primary", "me"),
                "claimed \":default#db/primary#\" for \"me\"".to_owned(),
            ),
            (
                granted("n#x", "a\" for \"b#\\", "c\"#"),
                r##"claimed ":n\u{23}x#a\" for \"b\u{23}\\#" for "c\"#""##.to_owned(),
            ),
        ];
        for (event, expected) in cases {
            assert_eq!(line(&event, &at()), Some(format!("2019/02/06 09:00:00.123456 {expected}")));
        }
        // New names cannot contain hidden characters, but names in an older log can.
        assert_eq!(Part("a\n\u{202e}b", true).to_string(), "a\\n\\u{202e}b");
    }
}
