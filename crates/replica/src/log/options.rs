//! The log's options and their limits.

use std::time::Duration;

use super::format::{BATCH_ALIGN, BODY_BYTES_MAX};

/// The default segment size.
pub const SEGMENT_BYTES_DEFAULT: u64 = 64 * 1024 * 1024;
/// The size of a log's first segment, unless [`Options::segment_bytes`] is smaller.
const FIRST_SEGMENT_BYTES: u64 = 2 * 1024 * 1024;
/// The minimum segment size, which tests use.
pub const SEGMENT_BYTES_MIN: u64 = 4096;
/// The maximum segment size.
pub const SEGMENT_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// The most bytes of a segment that a start reads at once, unless a batch is larger.
const WINDOW_BYTES_MAX: u64 = 1024 * 1024;
/// Once a batch has this many bytes, the remaining jobs wait for the next batch.
pub(super) const BATCH_BYTES_TARGET: u64 = 8 * 1024 * 1024;

const _: () =
    assert!(SEGMENT_BYTES_DEFAULT <= SEGMENT_BYTES_MAX && SEGMENT_BYTES_MIN <= SEGMENT_BYTES_DEFAULT);
const _: () = assert!(SEGMENT_BYTES_MIN.is_multiple_of(BATCH_ALIGN));
const _: () = assert!(
    BATCH_BYTES_TARGET as usize + BODY_BYTES_MAX < u32::MAX as usize,
    "a nearly full batch plus the largest entry must fit in 32 bits"
);

/// What to do with damage in the last batch, which may or may not have been acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnprovableTail {
    /// Refuse to open. For a single voter, which has the only copy of the log.
    Refuse,
    /// Cut off the batch and report it in `LogContents::cut`. Use this if other voters have the
    /// entries, or with `--accept-torn-tail`.
    Cut,
}

/// Whether a log must already exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedContents {
    /// The folder may be empty.
    Any,
    /// A log must exist. This member has run before, and could vote twice without it.
    Log,
}

/// The log's options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The size that segments grow to. An entry that does not fit gets a segment of its own size.
    pub segment_bytes: u64,
    /// What to do with damage in the last batch.
    pub unprovable_tail: UnprovableTail,
    /// Whether a log must already exist.
    pub expect: ExpectedContents,
    /// The retry interval on a full disk.
    pub disk_full_retry: Duration,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            segment_bytes: SEGMENT_BYTES_DEFAULT,
            unprovable_tail: UnprovableTail::Refuse,
            expect: ExpectedContents::Any,
            disk_full_retry: Duration::from_millis(500),
        }
    }
}

impl Options {
    pub(super) fn check(&self) -> Result<(), String> {
        let bytes = self.segment_bytes;
        if !(SEGMENT_BYTES_MIN..=SEGMENT_BYTES_MAX).contains(&bytes) {
            return Err(format!(
                "segment_bytes is {bytes}, but must be between {SEGMENT_BYTES_MIN} and \
                 {SEGMENT_BYTES_MAX}"
            ));
        }
        if !bytes.is_multiple_of(BATCH_ALIGN) {
            return Err(format!("segment_bytes is {bytes}, but must be a multiple of {BATCH_ALIGN}"));
        }
        Ok(())
    }

    /// The size of segment `number`, counted from 1. Sizes double up to `segment_bytes`, so that a
    /// new member does not keep its disk busy with zeros while it serves its first requests.
    pub(super) fn segment_size(&self, number: u64) -> u64 {
        let doublings = number.saturating_sub(1).min(SEGMENT_BYTES_MAX.ilog2().into());
        (FIRST_SEGMENT_BYTES << doublings).min(self.segment_bytes)
    }

    /// How many bytes of a segment a start reads at once. Even a test's segment has several windows.
    pub(super) fn window_bytes(&self) -> u64 {
        (self.segment_bytes / 8).next_multiple_of(BATCH_ALIGN).min(WINDOW_BYTES_MAX)
    }

    /// The size at which a batch accepts no more jobs.
    pub(super) fn batch_bytes_target(&self) -> usize {
        (self.segment_bytes / 4).min(BATCH_BYTES_TARGET) as usize
    }
}
