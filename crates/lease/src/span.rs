//! The position of a record's name and holder in a text buffer, packed into four bytes.

use std::ops::Range;

use crate::NAME_BYTES_MAX;

const LENGTH_BITS: u32 = 9;
const LENGTH_MAX: usize = (1 << LENGTH_BITS) - 1;

const _: () = assert!(NAME_BYTES_MAX <= LENGTH_MAX);

/// From the highest bits down: the name's offset, its length, and the holder's length. The holder
/// directly follows the name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span(u32);

impl Span {
    /// The highest offset of a name.
    pub(crate) const START_MAX: usize = (u32::MAX >> (2 * LENGTH_BITS)) as usize;

    pub(crate) fn new(start: usize, name_bytes: usize, holder_bytes: usize) -> Span {
        assert!(start <= Span::START_MAX && name_bytes.max(holder_bytes) <= LENGTH_MAX, "a span overflows");
        Span((start << (2 * LENGTH_BITS) | name_bytes << LENGTH_BITS | holder_bytes) as u32)
    }

    pub(crate) fn name(self) -> Range<usize> {
        let start = self.0 as usize >> (2 * LENGTH_BITS);
        start..start + (self.0 as usize >> LENGTH_BITS & LENGTH_MAX)
    }

    pub(crate) fn holder(self) -> Range<usize> {
        let start = self.name().end;
        start..start + (self.0 as usize & LENGTH_MAX)
    }
}
