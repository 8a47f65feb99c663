//! The basic domain types. They are validated when parsed, and trusted afterwards.

use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

use crate::{NAME_BYTES_MAX, NAMESPACE_BYTES_MAX, VALUE_BYTES_MAX, WHY_BYTES_MAX, is_hidden};

/// A fencing token, which identifies one grant: a 32-bit epoch above a 32-bit counter. Each new
/// grant in the cluster has a higher token. Extends keep the token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(u64);

impl Token {
    /// The token with these halves.
    pub const fn new(epoch: u32, counter: u32) -> Token {
        Token((epoch as u64) << 32 | counter as u64)
    }

    /// The token of `raw`.
    pub const fn from_u64(raw: u64) -> Token {
        Token(raw)
    }

    /// The upper half: raised by every recovery.
    pub const fn epoch(self) -> u32 {
        (self.0 >> 32) as u32
    }

    /// The token as a number, for the wire and for fencing.
    pub const fn as_u64(self) -> u64 {
        self.0
    }
}

/// An incarnation of a holder: a random number chosen once per session. Zero marks a *forced*
/// grant, which the holder's first claim takes over.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instance(pub u64);

/// An instance proves that a call comes from the holder, so it is secret. This prints a 16-bit hash
/// of it.
impl fmt::Debug for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Instance(#{:04x})", self.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48)
    }
}

/// A claim's number within its instance, raised for each claim that is not a retry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Seq(pub u64);

/// The number of events so far; watches resume from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision(pub u64);

/// Why a string cannot be a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InvalidName {
    /// Nothing, or only white space.
    Empty,
    /// More bytes than the limit.
    TooLong {
        /// Its length in bytes.
        bytes: usize,
        /// The maximum length in bytes.
        limit: usize,
    },
    /// A control character, or one that reorders or hides text: see [`is_hidden`].
    Forbidden {
        /// The byte offset.
        offset: usize,
        /// The character.
        character: char,
    },
    /// White space at its start or end, which a reader would not see.
    Surrounded {
        /// The byte offset.
        offset: usize,
    },
    /// A path segment `.` or `..`. HTTP clients resolve these before sending, so the name would be
    /// unreachable.
    Dots {
        /// The byte offset.
        offset: usize,
        /// The segment.
        segment: &'static str,
    },
}

impl fmt::Display for InvalidName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InvalidName::Empty => f.write_str("it is empty"),
            InvalidName::TooLong { bytes, limit } => {
                write!(f, "it has {bytes} bytes, and the limit is {limit}")
            }
            InvalidName::Forbidden { offset, character } => {
                write!(f, "it has the character {} at byte {offset}", character.escape_unicode())
            }
            InvalidName::Surrounded { offset } => write!(f, "it has white space around it, at byte {offset}"),
            InvalidName::Dots { offset, segment } => {
                write!(f, "it has the path segment \"{segment}\" at byte {offset}")
            }
        }
    }
}

impl std::error::Error for InvalidName {}

fn check_name(text: &str, limit: usize) -> Result<(), InvalidName> {
    if text.trim().is_empty() {
        return Err(InvalidName::Empty);
    }
    check_text(text, limit)?;
    if text.starts_with(char::is_whitespace) {
        return Err(InvalidName::Surrounded { offset: 0 });
    }
    if text.ends_with(char::is_whitespace) {
        return Err(InvalidName::Surrounded { offset: text.trim_end().len() });
    }
    if !text.as_bytes().contains(&b'.') {
        return Ok(());
    }
    let mut offset = 0;
    for segment in text.split('/') {
        if let Some(segment) = [".", ".."].into_iter().find(|dots| *dots == segment) {
            return Err(InvalidName::Dots { offset, segment });
        }
        offset += segment.len() + 1;
    }
    Ok(())
}

fn check_text(text: &str, limit: usize) -> Result<(), InvalidName> {
    check_length(text, limit)?;
    // Most texts are printable ASCII, which needs no decoding.
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return Ok(());
    }
    match text.char_indices().find(|(_, character)| is_hidden(*character)) {
        Some((offset, character)) => Err(InvalidName::Forbidden { offset, character }),
        None => Ok(()),
    }
}

macro_rules! text_type {
    ($(#[$doc:meta])* $type:ident, $check:ident, $limit:expr) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $type(Arc<str>);

        impl $type {
            /// Validates `text`.
            ///
            /// # Errors
            /// [`InvalidName`] names the offending byte or the limit.
            pub fn parse(text: &str) -> Result<$type, InvalidName> {
                $check(text, $limit)?;
                Ok($type(text.into()))
            }

            /// Accepts text from the log or a snapshot. Checks only the length, so that stricter
            /// rules for characters cannot make an old log unreadable.
            pub(crate) fn stored(text: &str) -> Option<$type> {
                (text.len() <= $limit).then(|| $type(text.into()))
            }

            /// The text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl Borrow<str> for $type {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Debug for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

text_type!(
    /// A namespace: 1 to 64 bytes of UTF-8.
    Namespace,
    check_name,
    NAMESPACE_BYTES_MAX
);
text_type!(
    /// A lease's name within its namespace: 1 to 256 bytes of UTF-8.
    Name,
    check_name,
    NAME_BYTES_MAX
);
text_type!(
    /// The name of a holder or claimant: an opaque string of 1 to 256 bytes of UTF-8, such as
    /// `mysql/0`.
    Holder,
    check_name,
    NAME_BYTES_MAX
);
text_type!(
    /// The owner of a pin: 1 to 256 bytes of UTF-8.
    Entity,
    check_name,
    NAME_BYTES_MAX
);
text_type!(
    /// A value that a holder publishes with its grant, such as its address: up to 1 KiB of UTF-8.
    Value,
    check_length,
    VALUE_BYTES_MAX
);
text_type!(
    /// The reason for a pin or a revoke: 0 to 256 bytes of UTF-8.
    Reason,
    check_text,
    WHY_BYTES_MAX
);

impl Name {
    /// Wraps an already validated name from a record.
    pub(crate) fn unchecked(text: &str) -> Name {
        Name(text.into())
    }
}

impl Holder {
    /// Wraps an already validated holder from a record.
    pub(crate) fn unchecked(text: &str) -> Holder {
        Holder(text.into())
    }
}

impl Entity {
    /// Wraps a text that is valid as a holder.
    pub(crate) fn unchecked(text: &str) -> Entity {
        Entity(text.into())
    }
}

impl Reason {
    /// Wraps a reason of our own.
    pub(crate) fn unchecked(text: &'static str) -> Reason {
        Reason(text.into())
    }
}

fn check_length(text: &str, limit: usize) -> Result<(), InvalidName> {
    if text.len() > limit { Err(InvalidName::TooLong { bytes: text.len(), limit }) } else { Ok(()) }
}

/// Identifies a lease.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// Its namespace.
    pub namespace: Namespace,
    /// Its name within the namespace.
    pub name: Name,
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.namespace, self.name)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.namespace, self.name)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
