//! Small mutations of valid input, for property tests. Purely random input is rejected too early to
//! test much.

#![allow(clippy::unwrap_used, reason = "a failing test should stop and show where")]

use allocation_counter::measure;
use proptest::prelude::*;
use proptest::sample::Index;

/// One mutation: replaces a few bytes with a few others.
#[derive(Clone, Debug)]
pub struct Edit {
    at: Index,
    gone: usize,
    put: Vec<u8>,
}

/// Generates mutations of binary input.
pub fn edits() -> impl Strategy<Value = Vec<Edit>> {
    of(proptest::collection::vec(prop_oneof![any::<u8>(), Just(0xff), 0..4_u8], 0..3))
}

/// Generates mutations of text, which often insert one of the parser's keywords.
pub fn edits_of_text(words: &'static [&'static str]) -> impl Strategy<Value = Vec<Edit>> {
    let word = proptest::sample::select(words).prop_map(str::to_owned);
    let put = prop_oneof![3 => word, 2 => "[ -~]{0,3}", 1 => "\\PC{0,2}", 1 => "[\u{0}-\u{1f}]{0,2}"];
    of(put.prop_map(String::into_bytes))
}

fn of(put: impl Strategy<Value = Vec<u8>>) -> impl Strategy<Value = Vec<Edit>> {
    let edit = (any::<Index>(), 0..4_usize, put).prop_map(|(at, gone, put)| Edit { at, gone, put });
    proptest::collection::vec(edit, 0..4)
}

/// Applies the mutations in order.
pub fn edited(bytes: &[u8], edits: &[Edit]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    for Edit { at, gone, put } in edits {
        let from = at.index(bytes.len() + 1);
        let to = (from + gone).min(bytes.len());
        bytes.splice(from..to, put.iter().copied());
    }
    bytes
}

/// Like [`edited`], for text.
pub fn edited_text(text: &str, edits: &[Edit]) -> String {
    String::from_utf8_lossy(&edited(text.as_bytes(), edits)).into_owned()
}

/// The memory allowed per input byte: the parsed value, its round trip, and their encodings.
const MEMORY_PER_BYTE: u64 = 32;
/// The fixed memory allowance, for messages and lookup tables.
const MEMORY: u64 = 64 * 1024;

/// Runs `read`, and panics if it used more memory than `length` bytes of input justify.
pub fn within_bounds<T>(length: usize, read: impl FnOnce() -> T) -> T {
    let mut result = None;
    let taken = measure(|| result = Some(read())).bytes_max;
    let most = MEMORY_PER_BYTE * length as u64 + MEMORY;
    assert!(taken <= most, "{length} bytes took {taken} bytes of memory");
    result.unwrap()
}

#[test]
#[should_panic = "1 bytes took"]
fn excessive_allocation_is_detected() {
    within_bounds(1, || vec![0_u8; 1 << 20].len());
}
