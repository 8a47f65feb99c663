//! Decoding errors, and the panic for a violated invariant.

use std::fmt;

/// Malformed bytes, or an unsupported format version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError {
    /// The structure being decoded.
    pub what: &'static str,
    /// The byte offset within that structure.
    pub offset: usize,
    /// If the format is too new: the version found, and the newest supported version.
    pub newer: Option<(u8, u8)>,
}

impl DecodeError {
    /// The error for malformed bytes.
    pub const fn damaged(what: &'static str, offset: usize) -> DecodeError {
        DecodeError { what, offset, newer: None }
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.newer {
            Some((found, known)) => write!(
                f,
                "{} is in version {found}, and this program reads up to {known}: upgrade this program",
                self.what
            ),
            None => write!(f, "{} is damaged, or of a newer version, at byte {}", self.what, self.offset),
        }
    }
}

impl std::error::Error for DecodeError {}

/// Panics on a violated invariant. A member with a corrupt table must stop instead of guessing.
#[cold]
#[track_caller]
pub(crate) fn broken(what: &str) -> ! {
    panic!("the lease table is broken: {what}")
}
